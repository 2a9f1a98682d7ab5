/**
 * Tests that a member survives unknown clients and invalid data on its port. It must also report why it closed each
 * connection.
 */
import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { decodeHandshakeResponse, HandshakeReader } from '../../src/tcp/handshake.js';
import type { TcpNetworkOptions } from '../../src/tcp/network.js';
import { WireError } from '../../src/wire/error.js';
import { platform } from '../wire/platform.js';
import { CLUSTER_ID, frameOf, helloBytes, knock, QUICK, TestMember } from './support.js';

let member: TestMember;
const others: TestMember[] = [];

async function other(id: number, options: Partial<TcpNetworkOptions> = {}): Promise<TestMember> {
  const started = await TestMember.start(id, options);
  others.push(started);
  return started;
}

/** Sends bytes from an unknown client and waits until the member has closed the connection. */
async function sendsAndIsClosed(bytes: Uint8Array): Promise<Buffer> {
  const visitor = await knock(member.port);
  visitor.socket.write(bytes);
  await waitUntil(visitor.closed, 'the member closes the connection');
  return visitor.bytes();
}

/** Completes the handshake as member 50, then sends the given bytes. */
async function joinsAndSends(bytes: Uint8Array): ReturnType<typeof knock> {
  const visitor = await knock(member.port);
  visitor.socket.write(helloBytes({ to: 1 }));
  await waitUntil(() => visitor.bytes().length > 0, 'it is answered');
  visitor.socket.write(bytes);
  return visitor;
}

function refusalOf(bytes: Uint8Array): string | undefined {
  const complete = new HandshakeReader(platform, 'answer').push(bytes);
  assert.ok(complete !== undefined);
  return decodeHandshakeResponse(complete.body).refusal;
}

/** Waits until the member has closed a connection for this reason. */
async function closesBecause(reason: string | RegExp): Promise<void> {
  const matches = (event: Readonly<Record<string, unknown>>): boolean => {
    if (event['name'] !== 'network.inbound-closed') return false;
    const actual = String(event['reason']);
    return typeof reason === 'string' ? actual === reason : reason.test(actual);
  };
  await waitUntil(() => member.log.events.some(matches), `a connection is closed: ${reason}`);
}

/** Waits until the member has closed the given number of connections for sending invalid data. */
async function countsBad(connections: number): Promise<void> {
  await waitUntil(
    () => member.network.stats().badConnections === connections,
    `${connections} bad connections are counted`,
  );
}

/** Connects two members, `host` and `leaving`. Then makes `host` treat `leaving` as removed from the cluster. */
async function removedWhileConnected(): Promise<{ readonly host: TestMember; readonly leaving: TestMember }> {
  const removed = new Set<number>();
  const host = await other(2, { isRemoved: (id) => removed.has(id), limits: QUICK });
  const leaving = await other(5);
  leaving.network.setPeers([host]);
  host.network.setPeers([leaving]);
  await waitUntil(() => host.log.introduced.length >= 2, 'it is connected');
  removed.add(5);
  return { host, leaving };
}

async function stillServes(): Promise<void> {
  const visitor = await joinsAndSends(frameOf('still there?'));
  await waitUntil(() => member.texts('control').includes('still there?'), 'the member serves');
  visitor.socket.destroy();
}

describe('incoming peer connections', () => {
  beforeEach(async () => {
    member = await TestMember.start(1, { isRemoved: (id) => id === 13, limits: QUICK });
  });

  afterEach(async () => {
    await Promise.all([member, ...others.splice(0)].map(({ network }) => network.close()));
  });

  test('a member keeps working after receiving random bytes, HTTP, TLS or an oversized length field', async () => {
    const visits = [
      Buffer.from(Array.from({ length: 5000 }, (_, position) => (position * 2_654_435_761) >>> 24)),
      Buffer.from('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'),
      Buffer.from('160301020001000001fc0303', 'hex'),
      Buffer.from('51525431ffffffff00000000', 'hex'),
      Buffer.concat([helloBytes({ to: 1 }).subarray(0, 20), Buffer.alloc(600)]),
    ];
    for (const bytes of visits) assert.equal((await sendsAndIsClosed(bytes)).length, 0);
    await countsBad(visits.length);
    await stillServes();
  });

  test('a member closes a connection whose handshake takes too long, even if data is still arriving', async () => {
    await member.network.close();
    member = await TestMember.start(1, { limits: { ...QUICK, handshakeTimeoutMs: 150 } });
    const silent = await knock(member.port);
    const slow = await knock(member.port);
    const bytes = helloBytes({ to: 1 });
    let sent = 0;
    const timer = setInterval(() => {
      if (sent < bytes.length - 1) slow.socket.write(bytes.subarray(sent, (sent += 1)));
    }, 10);
    await waitUntil(() => silent.closed() && slow.closed(), 'both are closed');
    clearInterval(timer);
    await closesBecause('handshake timed out');
    // A member dials again if a stall makes its own hello late.
    const peer = await other(2);
    peer.network.setPeers([member]);
    await waitUntil(() => member.log.introduced.length > 0, 'the member serves');
  });

  test('[N4] a member tells a rejected peer the reason for the rejection', async () => {
    const refusals = [
      [{ to: 1, clusterId: CLUSTER_ID + 1 }, 'other-cluster'],
      [{ to: 2 }, 'other-member'],
      [{ to: 1, from: 13 }, 'removed'],
    ] as const;
    for (const [fields, reason] of refusals) {
      const bytes = Buffer.concat([helloBytes(fields), frameOf('let me in')]);
      assert.equal(refusalOf(await sendsAndIsClosed(bytes)), reason);
      await closesBecause(`refused: ${reason}`);
    }
    assert.deepEqual(member.log.received, []);
    assert.deepEqual(member.log.introduced, []);
  });

  test('a member rejects a handshake with an unknown protocol version', async () => {
    const bytes = Buffer.from(helloBytes({ to: 1 }));
    const body = Buffer.concat([Buffer.from([101, 100]), Buffer.from('and fields that only version 100 knows')]);
    bytes.writeUInt32LE(body.length, 4);
    bytes.writeUInt32LE(platform.crc32(body, 0), 8);
    assert.equal(refusalOf(await sendsAndIsClosed(Buffer.concat([bytes.subarray(0, 12), body]))), 'version');
  });

  test('a member accepts a connection from a peer that it does not know yet', async () => {
    await stillServes();
    assert.deepEqual(member.log.introduced, [{ id: 50, address: 'elsewhere:1' }]);
  });

  test('a member closes a connection after a frame with a wrong checksum, and does not deliver the frame', async () => {
    const damaged = frameOf('something');
    damaged[12] = 0;
    const visitor = await joinsAndSends(Buffer.concat([frameOf('good'), damaged, frameOf('after')]));
    await waitUntil(visitor.closed, 'the connection is closed');
    assert.deepEqual(member.texts('control'), ['good']);
    await closesBecause(/checksum/u);
    await countsBad(1);
  });

  test('a member closes a connection that announces an oversized frame, without waiting for the frame', async () => {
    const visitor = await joinsAndSends(Buffer.from('ffffffff00000000', 'hex'));
    await waitUntil(visitor.closed, 'the connection is closed');
    await closesBecause(/4294967295 bytes, maximum/u);
  });

  test('a member closes a connection that sends an undecodable frame', async () => {
    member.log.onFrame = () => {
      throw new WireError('unknown message code 99');
    };
    const visitor = await joinsAndSends(Buffer.concat([frameOf('nonsense'), frameOf('more')]));
    await waitUntil(visitor.closed, 'the connection is closed');
    await closesBecause('unknown message code 99');
    assert.deepEqual(member.texts('control'), ['nonsense']);
  });

  test('a member closes a silent connection', async () => {
    const visitor = await joinsAndSends(frameOf('hello'));
    await waitUntil(visitor.closed, 'the connection is closed');
    await closesBecause(/silent/u);
  });

  test('a member closes the older connection when a peer connects twice on the same channel', async () => {
    const older = await joinsAndSends(frameOf('older'));
    await waitUntil(() => member.texts('control').includes('older'), 'the older one was heard');
    const newer = await joinsAndSends(frameOf('newer'));
    await waitUntil(older.closed, 'the older one is closed');
    await waitUntil(() => member.texts('control').includes('newer'), 'the newer one is heard');
    newer.socket.destroy();
  });
});

describe('rejected members', () => {
  beforeEach(async () => {
    member = await TestMember.start(1, { isRemoved: (id) => id === 13 });
  });

  afterEach(async () => {
    await Promise.all([member, ...others.splice(0)].map(({ network }) => network.close()));
  });

  test('a removed member learns of its removal when it tries to connect', async () => {
    const removed = await other(13);
    removed.network.setPeers([member]);
    await waitUntil(() => removed.log.refused.length > 0, 'it is told');
    assert.deepEqual(removed.log.refused[0], { peer: 1, reason: 'removed' });
  });

  test('a removed member learns of its removal even if it is already connected', async () => {
    const { host, leaving } = await removedWhileConnected();
    host.network.setPeers([]);
    await waitUntil(() => leaving.log.refused.length > 0, 'it is told');
    assert.deepEqual(leaving.log.refused[0], { peer: 2, reason: 'removed' });
  });

  test('a removed member keeps receiving responses until the sender drops it from the peer list', async () => {
    const { host, leaving } = await removedWhileConnected();
    host.network.setPeers([leaving]);
    for (const text of ['its last response', 'and another one']) {
      host.send(leaving.id, 'control', text);
      await waitUntil(() => leaving.texts('control').includes(text), 'it has come');
    }
    assert.deepEqual([leaving.log.unreachable, leaving.log.refused], [[], []]);
    host.network.setPeers([]);
    await waitUntil(() => leaving.log.refused.length > 0, 'it is told');
  });

  test('a rejected member learns that the peer belongs to a different cluster', async () => {
    const stranger = await other(2, { clusterId: CLUSTER_ID + 1 });
    stranger.network.setPeers([member]);
    await waitUntil(() => stranger.log.refused.length > 0, 'it is told');
    assert.deepEqual(stranger.log.refused[0], { peer: 1, reason: 'other-cluster' });
  });

  test('a peer is reported as unreachable if a different member has taken over its address', async () => {
    const misled = await other(2);
    misled.network.setPeers([{ id: 3, address: member.address }]);
    await waitUntil(() => misled.log.unreachable.length > 0, 'it finds out');
    assert.deepEqual(misled.log.refused, []);
  });
});

/**
 * Tests how members of different releases agree on a protocol version, and which errors they report if they cannot
 * agree.
 */
import assert from 'node:assert/strict';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { afterEach, describe, test } from 'node:test';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { HandshakeReader } from '../../src/tcp/handshake.js';
import { commonVersion, VERSIONS, type VersionRange } from '../../src/wire/versions.js';
import { platform } from '../wire/platform.js';
import { helloBytes, knock, TestMember } from './support.js';

/** The protocol versions that the next release would support. */
const later: VersionRange = { lowest: VERSIONS.highest, highest: VERSIONS.highest + 1 };

const closing: (() => void)[] = [];

async function member(...[id, options]: Parameters<typeof TestMember.start>): Promise<TestMember> {
  const started = await TestMember.start(id, options);
  closing.push(() => void started.network.close());
  return started;
}

/** Encodes a handshake response in the format of release 0.1.0. */
function answerOfFirstRelease(id: number, outcome: number): Buffer {
  const body = Buffer.from([1, id, outcome]);
  const bytes = Buffer.alloc(12 + body.length);
  bytes.write('QRT2', 'latin1');
  bytes.writeUInt32LE(body.length, 4);
  bytes.writeUInt32LE(platform.crc32(body, 0), 8);
  body.copy(bytes, 12);
  return bytes;
}

interface FirstRelease {
  readonly address: string;
  readonly port: number;
  accepted: number;
  readonly stop: () => void;
}

/**
 * Starts a server that acts like release 0.1.0: it accepts only version 1 hellos, and encodes its refusals in
 * version 1.
 */
async function firstRelease(id: number): Promise<FirstRelease> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    socket.once('data', (bytes) => {
      const hello = new HandshakeReader(platform, 'hello').push(bytes);
      const isKnown = hello?.body[0] === 1;
      socket.write(answerOfFirstRelease(id, isKnown ? 0 : 1));
      if (isKnown) old.accepted += 1;
      else socket.end();
      socket.resume();
    });
  });
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  const { port } = server.address() as AddressInfo;
  const stop = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  closing.push(stop);
  const old = { address: `127.0.0.1:${port}`, port, accepted: 0, stop };
  return old;
}

describe('protocol version negotiation', () => {
  afterEach(() => {
    for (const close of closing.splice(0)) close();
  });

  test('two members use the highest protocol version that both support', () => {
    assert.equal(commonVersion({ lowest: 1, highest: 2 }, { lowest: 2, highest: 3 }), 2);
    assert.equal(commonVersion({ lowest: 1, highest: 3 }, { lowest: 1, highest: 2 }), 2);
    assert.equal(commonVersion({ lowest: 1, highest: 1 }, { lowest: 2, highest: 3 }), undefined);
    assert.equal(commonVersion({ lowest: 3, highest: 4 }, { lowest: 1, highest: 2 }), undefined);
  });

  test('a member connects on the first attempt to a peer that runs the oldest release', async () => {
    const old = await firstRelease(2);
    const newer = await member(1);
    newer.network.setPeers([{ id: 2, address: old.address }]);
    await waitUntil(() => old.accepted === 2, 'both channels are open');
    assert.deepEqual([newer.log.unreachable, newer.log.refused], [[], []]);
    assert.equal(newer.network.stats().peers[0]?.dialFailures, 0);
  });

  test('two members switch to the newer protocol version once both have been upgraded', async () => {
    const old = await firstRelease(2);
    const newer = await member(1);
    newer.network.setPeers([{ id: 2, address: old.address }]);
    await waitUntil(() => old.accepted === 2, 'it is connected');
    old.stop();
    const upgraded = await member(2, { listenPort: old.port });
    await waitUntil(() => upgraded.log.versions.length > 0, 'it is dialled');
    assert.equal(upgraded.log.versions[0], VERSIONS.highest);
  });

  test('a handshake from the oldest release is answered with protocol version 1', async () => {
    const newer = await member(1);
    const visitor = await knock(newer.port);
    visitor.socket.write(helloBytes({ to: 1, speaks: { lowest: 1, highest: 1 } }));
    await waitUntil(() => visitor.bytes().length > 0, 'it is answered');
    assert.deepEqual(visitor.bytes(), answerOfFirstRelease(1, 0));
    assert.deepEqual(newer.log.versions, [1]);
    visitor.socket.destroy();
  });

  test('a handshake with extra fields from a newer protocol version is accepted', async () => {
    const present = await member(1);
    const hello = Buffer.from(helloBytes({ to: 1, speaks: later }));
    const body = Buffer.concat([hello.subarray(12), Buffer.from('more')]);
    hello.writeUInt32LE(body.length, 4);
    hello.writeUInt32LE(platform.crc32(body, 0), 8);
    const visitor = await knock(present.port);
    visitor.socket.write(Buffer.concat([hello.subarray(0, 12), body]));
    await waitUntil(() => present.log.versions.length > 0, 'it is accepted');
    visitor.socket.destroy();
  });

  test('members that run consecutive releases can connect to each other', async () => {
    const present = await member(1);
    const next = await member(2, { versions: later });
    next.network.setPeers([present]);
    present.network.setPeers([next]);
    await waitUntil(() => present.log.versions.length > 0 && next.log.versions.length > 0, 'both have met');
    assert.deepEqual([present.log.versions[0], next.log.versions[0]], [later.highest, VERSIONS.highest]);
    assert.deepEqual([present.log.refused, next.log.refused], [[], []]);
  });

  test('the error for incompatible protocol versions shows both version ranges and suggests a fix', async () => {
    const present = await member(1);
    const distant = await member(2, { versions: { lowest: 98, highest: 99 } });
    distant.network.setPeers([present]);
    present.network.setPeers([distant]);
    await waitUntil(() => present.log.refused.length > 0 && distant.log.refused.length > 0, 'both are refused');
    const speaks = `versions ${VERSIONS.lowest} to ${VERSIONS.highest}`;
    assert.equal(
      present.log.refused[0]?.why,
      `this member supports protocol ${speaks}, but the other member supports versions 98 to 99: ` +
        'start this member with the same release as the other member',
    );
    assert.equal(
      distant.log.refused[0]?.why,
      `this member supports protocol versions 98 to 99, but the other member supports ${speaks}: upgrade the other member`,
    );
  });
});

/** Tests the TCP network between well-behaved members: delivery and order of frames, reconnection and limits. */
import assert from 'node:assert/strict';
import { afterEach, describe, test } from 'node:test';
import { CHANNELS } from '@quorate/io';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { networkContract } from '@quorate/testkit/contracts/network';
import { TCP_LIMITS } from '../../src/tcp/limits.js';
import type { TcpNetworkOptions } from '../../src/tcp/network.js';
import { QUICK, stalledMember, TestMember } from './support.js';

const started: TestMember[] = [];

async function start(id: number, options: Partial<TcpNetworkOptions> = {}): Promise<TestMember> {
  const member = await TestMember.start(id, options);
  started.push(member);
  return member;
}

async function pair(options: Partial<TcpNetworkOptions> = {}): Promise<readonly [TestMember, TestMember]> {
  const one = await start(1, options);
  const two = await start(2, options);
  one.network.setPeers([one, two]);
  two.network.setPeers([one, two]);
  await waitUntil(
    () => one.log.introduced.length >= 2 && two.log.introduced.length >= 2,
    'both have met on both channels',
  );
  await waitUntil(() => [one, two].every((member) => connected(member, 3 - member.id)), 'both are connected');
  return [one, two];
}

function connected(member: TestMember, peer: number): boolean {
  return member.network.stats().peers.some(({ id, connected }) => id === peer && connected);
}

function statsOf(member: TestMember, peer: number) {
  const stats = member.network.stats().peers.find(({ id }) => id === peer);
  assert.ok(stats !== undefined);
  return stats;
}

afterEach(async () => {
  await Promise.all(started.splice(0).map((member) => member.network.close()));
});

networkContract('TcpNetwork', async () => {
  const queueFrames = 50;
  const queue = { bytes: 1_000_000, frames: queueFrames };
  // Lower the queue limit only for the `append` channel, which the contract tests use to test full queues.
  const limits = { queues: { ...TCP_LIMITS.queues, append: queue } };
  const ports = new Map<number, number>();
  const members: TestMember[] = [];
  return {
    queueFrames,
    member: async (id) => {
      const member = await TestMember.start(id, { listenPort: ports.get(id) ?? 0, limits });
      ports.set(id, member.port);
      members.push(member);
      const { received, introduced, unreachable } = member.log;
      const { address, network } = member;
      return { id, address, network, received, introduced, unreachable, stop: () => network.close() };
    },
    until: async (condition, what) => void (await waitUntil(condition, what)),
    close: async () => {
      await Promise.all(members.map((member) => member.network.close()));
    },
  };
});

describe('TcpNetwork', () => {
  test('[N1] delivers frames of all allowed sizes in order on every channel', async () => {
    const [one, two] = await pair();
    const large = 'x'.repeat(TCP_LIMITS.frameBytesMax);
    for (const channel of CHANNELS) for (let number = 0; number < 100; number += 1) one.send(2, channel, `${number}`);
    one.send(2, 'append', large);
    await waitUntil(() => two.log.received.length === 301, 'all frames have arrived');
    for (const channel of CHANNELS) {
      const texts = two.texts(channel).filter((text) => text.length < 4);
      assert.deepEqual(
        texts,
        Array.from({ length: 100 }, (_, number) => `${number}`),
      );
    }
    assert.equal(two.texts('append').at(-1), large);
    assert.equal(statsOf(one, 2).sentFrames, 301);
    assert.equal(statsOf(two, 1).receivedFrames, 301);
    assert.equal(statsOf(one, 2).sentBytes, statsOf(two, 1).receivedBytes);
  });

  test('drops an oversized frame without closing the connection', async () => {
    const [one, two] = await pair({ limits: { frameBytesMax: 1000 } });
    one.send(2, 'control', 'x'.repeat(1001));
    one.send(2, 'control', '');
    one.send(2, 'control', 'x'.repeat(1000));
    await waitUntil(() => two.log.received.length > 0, 'the other frame has arrived');
    assert.equal(two.log.received[0]?.text.length, 1000);
    assert.equal(one.network.stats().undeliverableFrames, 2);
  });

  test('skips the reconnect backoff when a peer comes online and connects', async () => {
    const two = await start(2);
    const { port, address } = two;
    await two.network.close();
    // Make the reconnect backoff longer than the test's timeout. Member 1 can then reconnect in time only if the
    // restarted peer's handshake prompts it to.
    const one = await start(1, { limits: { backoffFirstMs: 600_000, backoffMaxMs: 600_000 } });
    one.network.setPeers([{ id: 2, address }]);
    await waitUntil(() => statsOf(one, 2).dialFailures >= 2, 'dialling has failed on both channels');
    const again = await start(2, { listenPort: port });
    again.network.setPeers([one]);
    await waitUntil(() => connected(one, 2) && connected(again, 1), 'both are connected');
  });

  test('reconnects to a restarted peer and discards the frames queued during the outage', async () => {
    const [one, two] = await pair();
    await two.network.close();
    await waitUntil(() => one.log.unreachable.includes(2), 'the loss is noticed');
    await waitUntil(() => !connected(one, 2), 'the connection is gone');
    one.send(2, 'control', 'stale');
    await waitUntil(() => statsOf(one, 2).droppedFrames > 0, 'the stale frame is dropped');
    const again = await start(2, { listenPort: two.port });
    await waitUntil(() => connected(one, 2), 'connected again');
    one.send(2, 'control', 'fresh');
    await waitUntil(() => again.texts('control').includes('fresh'), 'the fresh frame has arrived');
    assert.deepEqual(again.texts('control'), ['fresh']);
    assert.ok(statsOf(one, 2).disconnects >= 1);
    assert.ok(statsOf(one, 2).dialFailures >= 1);
  });

  test('opens the snapshot connection on demand and closes it when idle', async () => {
    const [one, two] = await pair({ limits: QUICK });
    assert.equal(two.network.stats().inboundConnections, 2);
    one.send(2, 'snapshot', 'chunk');
    await waitUntil(() => two.texts('snapshot').length === 1, 'the chunk has arrived');
    assert.equal(two.network.stats().inboundConnections, 3);
    await waitUntil(() => two.network.stats().inboundConnections === 2, 'it is closed');
    one.send(2, 'snapshot', 'another');
    await waitUntil(() => two.texts('snapshot').length === 2, 'the next chunk has arrived');
    assert.deepEqual(one.log.unreachable, []);
  });

  test('keeps idle connections open with keepalives', async () => {
    const [one, two] = await pair({ limits: QUICK });
    let ticks = 0;
    const timer = setInterval(() => {
      ticks += 1;
    }, 10);
    await waitUntil(() => ticks >= 40, 'several times the longest silence has passed');
    clearInterval(timer);
    assert.equal(statsOf(one, 2).disconnects + statsOf(two, 1).disconnects, 0);
    assert.deepEqual(one.log.unreachable, []);
  });

  test('[N3] drops frames to keep the send queue bounded when a peer stops reading', async () => {
    const stalled = await stalledMember(3);
    const queue = { bytes: 1_000_000, frames: 1000 };
    const limits = { queues: { control: queue, append: queue, snapshot: queue }, handoverBytes: 100_000 };
    const [one, two] = await pair({ limits });
    one.network.setPeers([two, { id: 3, address: stalled.address }]);
    await waitUntil(() => connected(one, 3), 'connected to the stalled one');
    const frame = Buffer.alloc(100_000, 'x');
    for (let number = 0; number < 400; number += 1) {
      one.network.send(3, 'append', [frame]);
      if (number % 10 === 0) {
        one.send(2, 'append', `${number}`);
        await waitUntil(() => two.texts('append').at(-1) === `${number}`, 'the other peer is served');
      }
      assert.ok(statsOf(one, 3).queuedBytes <= queue.bytes);
    }
    assert.ok(statsOf(one, 3).droppedFrames > 100);
    for (const socket of stalled.sockets) socket.destroy();
    stalled.server.close();
  });

  test('[N6] drops the entries that were queued for a lost connection', async (t) => {
    const stalled = await stalledMember(2);
    t.after(() => void stalled.server.close());
    const one = await start(1, { limits: { backoffFirstMs: 600_000, backoffMaxMs: 600_000 } });
    one.network.setPeers([{ id: 2, address: stalled.address }]);
    const frame = Buffer.alloc(1_000_000);
    for (let left = 50; left > 0; left -= 1) one.network.send(2, 'append', [frame]);
    await waitUntil(() => connected(one, 2) && statsOf(one, 2).sentFrames > 0, 'both channels are open');
    for (const socket of stalled.sockets) socket.destroy();
    await waitUntil(() => statsOf(one, 2).disconnects >= 2, 'both losses are noticed');
    const { queuedBytes } = statsOf(one, 2);
    await one.network.close();
    for (const socket of stalled.sockets) socket.destroy();
    assert.equal(queuedBytes, 0);
  });

  test('closes and reopens the connection to a peer that has stopped reading', async () => {
    const stalled = await stalledMember(2);
    const one = await start(1, { limits: QUICK });
    one.network.setPeers([{ id: 2, address: stalled.address }]);
    await waitUntil(() => connected(one, 2), 'connected');
    await waitUntil(() => one.log.unreachable.includes(2), 'the silence is noticed');
    await waitUntil(() => stalled.sockets.length >= 3, 'dialled again');
    for (const socket of stalled.sockets) socket.destroy();
    stalled.server.close();
  });

  test('[N2] lets control frames overtake a 64 MiB backlog of append frames', async () => {
    const [one, two] = await pair();
    const frame = Buffer.alloc(1024 * 1024, 'x');
    for (let number = 0; number < 63; number += 1) one.network.send(2, 'append', [frame]);
    let bulkBefore = -1;
    two.log.onFrame = (_from, channel) => {
      if (channel === 'control') bulkBefore = two.texts('append').length;
    };
    one.send(2, 'control', 'heartbeat');
    await waitUntil(() => two.texts('append').length === 63, 'all of it has arrived');
    assert.ok(bulkBefore >= 0 && bulkBefore < 16, `${bulkBefore} MiB came before the heartbeat`);
  });

  test('follows changes to the peer list, such as a new address or a removed peer', async () => {
    const [one, two] = await pair();
    const moved = await start(2);
    one.network.setPeers([moved]);
    await waitUntil(() => connected(one, 2), 'connected to the new address');
    one.send(2, 'control', 'moved');
    await waitUntil(() => moved.texts('control').includes('moved'), 'the frame has arrived');
    assert.deepEqual(two.texts('control'), []);
    one.network.setPeers([]);
    one.send(2, 'control', 'gone');
    assert.equal(one.network.stats().undeliverableFrames, 1);
    assert.deepEqual(one.log.unreachable, []);
  });

  test('delivers frames that were sent before close()', async () => {
    const [one, two] = await pair();
    one.send(2, 'control', 'last words');
    await one.network.close();
    await waitUntil(() => two.texts('control').includes('last words'), 'they have arrived');
    await one.network.close();
  });

  test('reports a clear error when its port is already in use', async () => {
    const one = await start(1);
    await assert.rejects(TestMember.start(2, { listenPort: one.port }), {
      message: `cannot listen for members on 127.0.0.1:${one.port}: address already in use`,
    });
  });

  test('connects members over localhost, and over IPv6 where available', async (context) => {
    const one = await start(1, { listenHost: 'localhost' });
    assert.equal(one.address, `localhost:${one.port}`);
    const two = await start(2, { listenHost: '::1' }).catch(() => undefined);
    if (two === undefined) {
      context.skip('no IPv6 here');
      return;
    }
    assert.equal(two.address, `[::1]:${two.port}`);
    one.network.setPeers([two]);
    two.network.setPeers([one]);
    await waitUntil(() => connected(one, 2) && connected(two, 1), 'both are connected');
  });
});

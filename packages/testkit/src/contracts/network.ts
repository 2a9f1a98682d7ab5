/** A shared test suite that every implementation of Network must pass. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Network, PeerAddress, PeerChannel } from '@quorate/io';

export interface ReceivedFrame {
  readonly from: number;
  readonly channel: PeerChannel;
  readonly text: string;
}

/** A test member that records every frame and event that it gets from the network. */
export interface ContractMember extends PeerAddress {
  readonly network: Network;
  readonly received: ReceivedFrame[];
  readonly introduced: PeerAddress[];
  readonly unreachable: number[];
  stop(): Promise<void>;
}

export interface ContractCluster {
  /** Largest number of frames in the queue of each peer and channel. */
  readonly queueFrames: number;
  /** Starts a member. After stop(), the same id starts again at the same address. */
  member(id: number): Promise<ContractMember>;
  /** Lets time pass until the condition is true. Rejects if the condition never becomes true. */
  until(condition: () => boolean, what: string): Promise<void>;
  close(): Promise<void>;
}

const CHANNELS_MIXED: readonly PeerChannel[] = ['control', 'append', 'snapshot'];

type Case = (cluster: ContractCluster) => Promise<void>;

const CASES: Readonly<Record<string, Case>> = {
  'frames arrive intact and in order per channel, regardless of chunking': async (cluster) => {
    const [one, two] = await startConnectedPair(cluster);
    const expected = new Map<PeerChannel, string[]>(CHANNELS_MIXED.map((channel) => [channel, []]));
    for (let number = 0; number < 300; number += 1) {
      // Wait for earlier frames to arrive, so that the send queue never overflows and drops a frame.
      const sent = number;
      if (sent % cluster.queueFrames === 0) {
        await cluster.until(() => two.received.length === sent, 'those before have arrived');
      }

      const channel = CHANNELS_MIXED[number % 3] as PeerChannel;
      const text = `${number}:${'x'.repeat((number * 97) % 7000)}`;
      expected.get(channel)?.push(text);
      const bytes = bytesOf(text);
      const middle = bytes.length >> 1;
      one.network.send(2, channel, [bytes.subarray(0, middle), new Uint8Array(0), bytes.subarray(middle)]);
    }

    await cluster.until(() => two.received.length >= 300, 'all frames have arrived');
    for (const [channel, texts] of expected) assert.deepEqual(textsOf(two, 1, channel), texts);
  },

  'two members can send to each other at the same time': async (cluster) => {
    const [one, two] = await startConnectedPair(cluster);
    one.network.send(2, 'control', [bytesOf('to two')]);
    two.network.send(1, 'control', [bytesOf('to one')]);
    await cluster.until(() => one.received.length + two.received.length === 2, 'both have heard');
    assert.deepEqual(textsOf(two, 1, 'control'), ['to two']);
    assert.deepEqual(textsOf(one, 2, 'control'), ['to one']);
  },

  'a member learns the id and address of an unknown member that connects': async (cluster) => {
    const one = await cluster.member(1);
    const two = await cluster.member(2);
    one.network.setPeers([two]);
    await cluster.until(() => two.introduced.length > 0, 'two has met one');
    assert.deepEqual(two.introduced[0], { id: 1, address: one.address });
  },

  'a frame to an unknown member is dropped': async (cluster) => {
    const [one, two] = await startConnectedPair(cluster);
    one.network.send(9, 'control', [bytesOf('nobody')]);
    one.network.send(2, 'control', [bytesOf('somebody')]);
    await cluster.until(() => two.received.length > 0, 'the other frame has arrived');
    assert.deepEqual(textsOf(two, 1, 'control'), ['somebody']);
  },

  'a full send queue drops its oldest frames and keeps the rest in order': async (cluster) => {
    const [one, two] = await startConnectedPair(cluster);
    const count = cluster.queueFrames * 3;
    for (let number = 0; number < count; number += 1) one.network.send(2, 'append', [bytesOf(`${number}`)]);
    await cluster.until(() => two.received.at(-1)?.text === `${count - 1}`, 'the newest frame has arrived');
    const newest = Array.from(
      { length: cluster.queueFrames },
      (_, position) => `${count - cluster.queueFrames + position}`,
    );
    assert.deepEqual(textsOf(two, 1, 'append'), newest);
  },

  'a stopped peer is reported as unreachable, and reached again after its restart': async (cluster) => {
    const [one, two] = await startConnectedPair(cluster);
    await two.stop();
    await cluster.until(() => {
      one.network.send(2, 'control', [bytesOf('into the void')]);
      return one.unreachable.includes(2);
    }, 'the loss is reported');
    const again = await cluster.member(2);
    await cluster.until(() => {
      one.network.send(2, 'control', [bytesOf('back again')]);
      return again.received.some((frame) => frame.text === 'back again');
    }, 'the restarted member is reached');
  },

  'setPeers() disconnects members that are no longer listed': async (cluster) => {
    const [one, two] = await startConnectedPair(cluster);
    one.network.send(2, 'control', [bytesOf('before')]);
    await cluster.until(() => two.received.length > 0, 'the first frame has arrived');
    one.network.setPeers([]);
    one.network.send(2, 'control', [bytesOf('meanwhile')]);
    one.network.setPeers([two]);
    await cluster.until(() => {
      one.network.send(2, 'control', [bytesOf('after')]);
      return two.received.some((frame) => frame.text === 'after');
    }, 'two is reached again');
    assert.ok(!two.received.some((frame) => frame.text === 'meanwhile'));
  },
};

/** Registers the tests that every implementation of Network must pass. */
export function networkContract(name: string, make: () => Promise<ContractCluster>): void {
  describe(`${name} satisfies the Network contract`, () => {
    for (const [title, run] of Object.entries(CASES)) {
      test(title, async () => {
        const cluster = await make();
        try {
          await run(cluster);
        } finally {
          await cluster.close();
        }
      });
    }
  });
}

/** Starts members 1 and 2, and waits until each can send to the other. */
async function startConnectedPair(cluster: ContractCluster): Promise<readonly [ContractMember, ContractMember]> {
  const one = await cluster.member(1);
  const two = await cluster.member(2);
  one.network.setPeers([one, two]);
  two.network.setPeers([one, two]);
  await cluster.until(() => one.introduced.length > 0 && two.introduced.length > 0, 'both have met');

  // A received handshake (introduced()) proves only that the inbound connection works. Exchange frames to confirm that
  // each member can also send.
  await cluster.until(() => {
    if (one.received.length === 0) two.network.send(1, 'control', [bytesOf('hello')]);
    if (two.received.length === 0) one.network.send(2, 'control', [bytesOf('hello')]);
    return one.received.length > 0 && two.received.length > 0;
  }, 'both hear each other');

  await drainControlChannel(cluster, [one, two]);
  one.received.length = 0;
  two.received.length = 0;
  return [one, two];
}

/** Waits for the `control` channel to drain, by sending a marker frame and waiting for it to arrive. */
async function drainControlChannel(
  cluster: ContractCluster,
  [one, two]: readonly [ContractMember, ContractMember],
): Promise<void> {
  one.network.send(2, 'control', [bytesOf('end')]);
  two.network.send(1, 'control', [bytesOf('end')]);
  const ended = (member: ContractMember): boolean => member.received.at(-1)?.text === 'end';
  await cluster.until(() => ended(one) && ended(two), 'both have heard the end');
}

function textsOf(member: ContractMember, from: number, channel: PeerChannel): readonly string[] {
  return member.received.filter((frame) => frame.from === from && frame.channel === channel).map(({ text }) => text);
}

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

/** Tests sending snapshots between members, including lost messages, restarts and rate limits. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { noTrace } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { MemoryDisk } from '@quorate/io/virtual';
import { NO_MEMBER } from '@quorate/raft';
import { encodeCommand, putOf } from '@quorate/state-machine';
import type { PeerMessage } from '@quorate/transport/wire';
import { listSnapshots } from '@quorate/wal';
import { Scheduler, seededRandom } from '@quorate/wal/test-support';
import { SNAPSHOT_WINDOW_CHUNKS } from '../../src/common/limits.js';
import { type ArrivedSnapshot, SnapshotReceiver } from '../../src/snapshots/snapshot-receiver.js';
import { SnapshotSender } from '../../src/snapshots/snapshot-sender.js';
import { ReplicatedState } from '../../src/state/replicated-state.js';

const SENDER = 1;
const RECEIVER = 2;
const KEYS = 50;
const CHUNK_BYTES = 1_000;
const RESEND_TICKS = 5;
const GIVE_UP_TICKS = 50;

function machine(): ReplicatedState {
  const state = new ReplicatedState(nodePlatform);
  for (let index = 1; index <= KEYS; index++) {
    const operation = putOf(`key${index}`, new Uint8Array(500).fill(index));
    const data = encodeCommand(nodePlatform, { operation, limits: undefined });
    state.apply({ index, term: 1, type: 'normal', data });
  }
  return state;
}

function chunksOf(state: ReplicatedState): number {
  const source = state.freeze().chunks();
  let chunks = 0;
  while (source.next(CHUNK_BYTES) !== undefined) chunks += 1;
  return chunks;
}

/**
 * A snapshot sender and a receiver. Their messages pass through two arrays, one per direction, which a test can modify.
 */
class Pair {
  readonly state = machine();
  readonly toReceiver: PeerMessage[] = [];
  readonly toSender: PeerMessage[] = [];
  readonly outcomes: string[] = [];
  readonly arrived: ArrivedSnapshot[] = [];
  readonly scheduler = new Scheduler(seededRandom(1));
  readonly disk = new MemoryDisk({ schedule: this.scheduler.schedule, random: seededRandom(2) });
  readonly sender: SnapshotSender;
  receiver: SnapshotReceiver;
  turnRequested = false;
  /** Whether the receiver is still comparing the snapshot with its own state. */
  isComparing = false;
  /** Whether the receiver responds to heartbeats. */
  isActive = false;
  /** Whether the receiver's log is reset as soon as the snapshot has arrived. */
  installsAtOnce = true;

  constructor(bytesPerTickMax = 1_000_000) {
    this.sender = new SnapshotSender({
      bytesPerTickMax,
      chunkBytes: CHUNK_BYTES,
      firstTransferId: 7,
      resendTicks: RESEND_TICKS,
      window: { appendedBytes: 0, bytesMax: 0 },
      giveUpTicks: GIVE_UP_TICKS,
      trace: noTrace,
      isActive: () => this.isActive,
      send: (_to, message) => void this.toReceiver.push(message),
      finished: (to, outcome) => void this.outcomes.push(`${to} ${outcome}`),
    });
    this.receiver = this.restartedReceiver();
  }

  restartedReceiver(): SnapshotReceiver {
    return new SnapshotReceiver({
      disk: this.disk,
      platform: nodePlatform,
      ids: { clusterId: 1, memberId: RECEIVER },
      giveUpTicks: GIVE_UP_TICKS,
      trace: noTrace,
      clock: { nowMs: () => 0 },
      took: () => {},
      send: (_to, message) => void this.toSender.push(message),
      prepareToReplaceState: () => ({ next: () => ({ done: !this.isComparing, value: undefined }) }),
      arrived: (snapshot) => {
        this.arrived.push(snapshot);
        if (this.installsAtOnce) snapshot.done('installed');
      },
      failed: (error) => assert.fail(error),
      requestTurn: () => {
        this.turnRequested = true;
      },
    });
  }

  /**
   * Delivers messages in both directions until none is left. A message is dropped if the `deliver` callback returns
   * false.
   */
  run(deliver: (message: PeerMessage) => boolean = () => true): void {
    for (;;) {
      this.scheduler.drain();
      while (this.sender.hasChunk) this.sender.pump();
      while (this.turnRequested) {
        this.turnRequested = false;
        this.receiver.turn();
      }
      const toReceiver = this.toReceiver.splice(0);
      const toSender = this.toSender.splice(0);
      if (toReceiver.length + toSender.length === 0) return;
      for (const message of toReceiver) {
        if (!deliver(message)) continue;
        if (message.kind === 'snapshot-begin') this.receiver.begin(SENDER, message);
        else if (message.kind === 'snapshot-chunk') this.receiver.chunk(SENDER, message);
      }
      for (const message of toSender) {
        if (message.kind === 'snapshot-ack' && deliver(message)) this.sender.acknowledge(RECEIVER, message);
      }
    }
  }

  ticks(count: number): void {
    for (let i = 0; i < count; i++) this.sender.tick();
  }

  /** Runs for that many ticks, and returns the number of chunks with data that reach the receiver. */
  chunksDuring(ticks: number): number {
    let chunks = 0;
    for (let left = ticks; left > 0; left--) {
      this.ticks(1);
      this.run((message) => {
        if (message.kind === 'snapshot-chunk' && message.bytes.length > 0) chunks += 1;
        return true;
      });
    }
    return chunks;
  }

  /** Checks that exactly one snapshot arrived, and that it contains the sender's state. */
  checkArrived(): void {
    assert.deepEqual(this.outcomes, [`${RECEIVER} finished`]);
    assert.equal(this.arrived.length, 1);
    const [snapshot] = this.arrived as [ArrivedSnapshot];
    assert.deepEqual(snapshot.metadata, this.state.position);
    assert.deepEqual(snapshot.state.store.hash(), this.state.store.hash());
    assert.equal(this.sender.active, 0);
  }
}

describe('snapshot transfer', () => {
  it('the receiver gets the complete snapshot', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    assert.equal(pair.sender.floorIndex, KEYS);
    pair.run();
    pair.checkArrived();
    assert.equal(pair.sender.floorIndex, Number.POSITIVE_INFINITY);
  });

  it('a transfer fails when the store aborts all reads in progress', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    pair.state.store.readers.abortAll();
    assert.deepEqual([pair.outcomes, pair.sender.active, pair.state.store.viewCount], [[`${RECEIVER} failed`], 0, 0]);
  });

  it('abortAll() does not abort two consecutive transfers to the same follower', () => {
    const pair = new Pair();
    const activeAfterAbort = (...receivers: readonly number[]): number => {
      for (const to of receivers) pair.sender.start(to, 3, pair.state.freeze());
      pair.state.store.readers.abortAll();
      return pair.sender.active;
    };
    assert.equal(activeAfterAbort(RECEIVER, RECEIVER + 1), 0);
    // Only one transfer at a time is spared, which bounds the memory.
    assert.equal(activeAfterAbort(RECEIVER, RECEIVER + 1), 1);
    assert.deepEqual(pair.outcomes.slice(2), [`${RECEIVER + 1} failed`]);
    pair.sender.stop();
    assert.equal(activeAfterAbort(RECEIVER + 1, RECEIVER), 1);
    assert.deepEqual(pair.outcomes.slice(3), [`${RECEIVER} failed`]);
  });

  it('the snapshot does not include writes made after the transfer began', () => {
    const pair = new Pair(CHUNK_BYTES);
    const hash = pair.state.store.hash();
    const position = pair.state.position;
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    const operation = { kind: 'delete', key: 'key3', rangeEnd: undefined, returnPrevious: false } as const;
    const data = encodeCommand(nodePlatform, { operation, limits: undefined });
    pair.state.apply({ index: KEYS + 1, term: 1, type: 'normal', data });
    for (let i = 0; i < 100; i++) {
      pair.ticks(1);
      pair.run();
    }
    assert.deepEqual(pair.arrived[0]?.state.store.hash(), hash);
    assert.deepEqual(pair.arrived[0]?.metadata, position);
  });

  it('a transfer resumes after message loss without resending acknowledged chunks', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    let chunks = 0;
    // Simulate a temporary outage: deliver the first ten chunks and drop the rest.
    pair.run((message) => message.kind !== 'snapshot-chunk' || ++chunks <= 10);
    assert.deepEqual(pair.outcomes, []);
    assert.equal(pair.chunksDuring(2 * RESEND_TICKS), chunksOf(pair.state) - 10);
    pair.checkArrived();
  });

  it('high network latency causes no retransmissions', () => {
    const pair = new Pair();
    pair.isActive = true;
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    for (let tick = 0; tick < 2 * GIVE_UP_TICKS; tick++) {
      pair.sender.pump();
      pair.ticks(1);
    }
    assert.equal(pair.chunksDuring(1), chunksOf(pair.state));
    pair.checkArrived();
  });

  it('a transfer does not time out while it is throttled by the rate limit', () => {
    const ticksPerChunk = 2 * GIVE_UP_TICKS;
    const pair = new Pair(CHUNK_BYTES / ticksPerChunk);
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    pair.chunksDuring(2 * ticksPerChunk * chunksOf(pair.state));
    pair.checkArrived();
  });

  it('chunks are not resent when only their acknowledgements are lost', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    pair.run(({ kind }) => kind !== 'snapshot-ack');
    assert.equal(pair.chunksDuring(2 * RESEND_TICKS), chunksOf(pair.state) - SNAPSHOT_WINDOW_CHUNKS);
    pair.checkArrived();
  });

  it('chunks are not resent while the receiver waits for its disk', () => {
    const pair = new Pair();
    pair.installsAtOnce = false;
    pair.disk.hang();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    const before = pair.chunksDuring(2 * GIVE_UP_TICKS);
    pair.disk.resume();
    assert.equal(before + pair.chunksDuring(2 * GIVE_UP_TICKS), chunksOf(pair.state));
    pair.arrived[0]?.done('installed');
    pair.run();
    pair.checkArrived();
  });

  it('when a message is lost, the transfer either completes correctly or reports a failure', () => {
    let total = 0;
    const count = new Pair();
    count.sender.start(RECEIVER, 3, count.state.freeze());
    count.run(() => {
      total += 1;
      return true;
    });
    for (let lost = 0; lost < total - 1; lost++) {
      const pair = new Pair();
      pair.sender.start(RECEIVER, 3, pair.state.freeze());
      let at = 0;
      for (let round = 0; round < 4 && pair.outcomes.length === 0; round++) {
        pair.run(() => at++ !== lost);
        pair.ticks(RESEND_TICKS);
      }
      pair.run();
      if (pair.outcomes[0]?.endsWith('failed') === true) continue;
      pair.checkArrived();
    }
  });

  it('a transfer is aborted when the receiver loses the partial snapshot', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    let chunks = 0;
    pair.run((message) => message.kind !== 'snapshot-chunk' || ++chunks <= 10);
    pair.receiver.abort();
    pair.receiver = pair.restartedReceiver();
    pair.ticks(RESEND_TICKS);
    pair.run();
    assert.deepEqual(pair.outcomes, [`${RECEIVER} failed`]);
    assert.equal(pair.arrived.length, 0);
  });

  it('a transfer fails when the receiver does not respond for too long', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    pair.ticks(GIVE_UP_TICKS - 1);
    assert.deepEqual(pair.outcomes, []);
    pair.ticks(1);
    assert.deepEqual(pair.outcomes, [`${RECEIVER} failed`]);
  });

  it('each call to pump() sends at most two chunks', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    const chunksPerTurn: number[] = [];
    while (pair.sender.hasChunk) {
      pair.sender.pump();
      chunksPerTurn.push(pair.toReceiver.splice(0).filter(({ kind }) => kind === 'snapshot-chunk').length);
    }
    assert.deepEqual(chunksPerTurn, [2, 2, 2, 2, 2, 2, 2, 2]);
  });

  it('a transfer stays within its per-tick byte limit', () => {
    const pair = new Pair(CHUNK_BYTES);
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    pair.run();
    const sentPerTick: number[] = [];
    for (let tick = 0; tick < 10; tick++) {
      let bytes = 0;
      pair.ticks(1);
      pair.run((message) => {
        if (message.kind === 'snapshot-chunk') bytes += message.bytes.length;
        return true;
      });
      sentPerTick.push(bytes);
    }
    assert.ok(Math.max(...sentPerTick) <= 2 * CHUNK_BYTES, `bytes per tick: ${sentPerTick.join(' ')}`);
    assert.ok(sentPerTick.reduce((sum, bytes) => sum + bytes) >= 8 * CHUNK_BYTES);
  });

  for (const [reason, overtaken] of [
    ['has already committed up to the snapshot index', { term: 3, commit: KEYS, leader: SENDER }],
    ['is in a later term', { term: 4, commit: 0, leader: SENDER }],
  ] as const) {
    it(`a receiver that ${reason} discards its partial snapshot`, () => {
      const pair = new Pair();
      pair.sender.start(RECEIVER, 3, pair.state.freeze());
      let chunks = 0;
      pair.run((message) => message.kind !== 'snapshot-chunk' || ++chunks <= 10);
      for (let tick = 0; tick < 2 * GIVE_UP_TICKS; tick++) {
        pair.receiver.tick({ term: 3, commit: KEYS - 1, leader: SENDER });
      }
      assert.equal(pair.receiver.active, true);
      pair.receiver.tick(overtaken);
      assert.equal(pair.receiver.active, false);
      pair.scheduler.drain();
      assert.deepEqual(pair.disk.list('snapshots'), []);
      // The receiver refuses the chunks that arrive later, and does not start a new transfer for them.
      pair.ticks(RESEND_TICKS);
      pair.run();
      assert.deepEqual(pair.outcomes, [`${RECEIVER} failed`]);
      assert.equal(pair.receiver.active, false);
      assert.deepEqual(pair.disk.list('snapshots'), []);
    });
  }

  it('the receiver discards a partial snapshot after a long time without a leader', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    let chunks = 0;
    pair.run((message) => message.kind !== 'snapshot-chunk' || ++chunks <= 10);
    const ticks = (count: number, leader: number): void => {
      for (let i = 0; i < count; i++) pair.receiver.tick({ term: 3, commit: 0, leader });
    };
    ticks(GIVE_UP_TICKS - 1, NO_MEMBER);
    // Contact with the sender is restored for one tick, which resets the receiver's timeout.
    ticks(1, SENDER);
    ticks(GIVE_UP_TICKS - 1, NO_MEMBER);
    assert.equal(pair.receiver.active, true);
    ticks(1, NO_MEMBER);
    assert.equal(pair.receiver.active, false);
    pair.scheduler.drain();
    assert.deepEqual(pair.disk.list('snapshots'), []);
  });

  it('the receiver keeps a fully received snapshot when the term changes', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    pair.run((message) => {
      if (message.kind !== 'snapshot-chunk' || !message.last) return true;
      pair.receiver.chunk(SENDER, message);
      pair.receiver.tick({ term: 4, commit: KEYS, leader: RECEIVER });
      return false;
    });
    pair.checkArrived();
  });

  it('the receiver compares the snapshot with its own state before finalizing the file [V7]', () => {
    const pair = new Pair();
    pair.isComparing = true;
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    for (let tick = 0; tick < 2 * GIVE_UP_TICKS; tick++) {
      pair.run();
      pair.ticks(1);
    }
    assert.deepEqual(listSnapshots(pair.disk), []);
    pair.isComparing = false;
    pair.turnRequested = true;
    pair.run();
    pair.run();
    pair.checkArrived();
  });

  it('an aborted transfer leaves no file behind', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    pair.run((message) => {
      if (message.kind === 'snapshot-chunk' && message.offset > CHUNK_BYTES) Object.assign(message, { last: true });
      return message.kind !== 'snapshot-chunk' || message.offset <= 2 * CHUNK_BYTES;
    });
    assert.deepEqual(pair.outcomes, [`${RECEIVER} failed`]);
    assert.deepEqual(pair.disk.list('snapshots'), []);
  });

  it('the receiver rejects a corrupt snapshot', () => {
    const pair = new Pair();
    pair.sender.start(RECEIVER, 3, pair.state.freeze());
    let chunks = 0;
    pair.run((message) => {
      if (message.kind === 'snapshot-chunk' && ++chunks === 5) message.bytes.fill(0xff);
      return true;
    });
    assert.deepEqual(pair.outcomes, [`${RECEIVER} failed`]);
    assert.equal(pair.arrived.length, 0);
  });

  it('a transfer is not blocked by another transfer to an unresponsive member', () => {
    const silent = 3;
    const outcomes: string[] = [];
    const sent: [number, PeerMessage][] = [];
    const sender = new SnapshotSender({
      // Set the rate so low that sending one chunk takes longer than the resend interval (RESEND_TICKS). At this rate,
      // one unresponsive member could make a naive sender spend all its bandwidth on resends.
      bytesPerTickMax: CHUNK_BYTES / 40,
      chunkBytes: CHUNK_BYTES,
      firstTransferId: 7,
      resendTicks: RESEND_TICKS,
      window: { appendedBytes: 0, bytesMax: 0 },
      giveUpTicks: GIVE_UP_TICKS,
      trace: noTrace,
      isActive: () => false,
      send: (to, message) => void sent.push([to, message]),
      finished: (to, outcome) => void outcomes.push(`${to} ${outcome}`),
    });
    const tickAndTurn = (): void => {
      sender.tick();
      sender.pump();
    };
    const state = machine();
    sender.start(silent, 1, state.freeze());
    for (let tick = 0; tick < GIVE_UP_TICKS / 2; tick++) tickAndTurn();
    sender.start(RECEIVER, 1, state.freeze());
    let isFinished = false;
    for (let tick = 0; tick < 60 * GIVE_UP_TICKS && !isFinished; tick++) {
      tickAndTurn();
      for (const [to, message] of sent.splice(0)) {
        if (to !== RECEIVER || message.kind !== 'snapshot-chunk') continue;
        isFinished = message.last;
        const status = isFinished ? 'installed' : 'receiving';
        const offset = message.offset + message.bytes.length;
        sender.acknowledge(RECEIVER, { kind: 'snapshot-ack', transferId: message.transferId, offset, status });
      }
    }
    assert.ok(isFinished);
    for (let tick = 0; tick < GIVE_UP_TICKS; tick++) tickAndTurn();
    assert.deepEqual(outcomes.toSorted(), [`${RECEIVER} finished`, `${silent} failed`]);
  });

  it('a transfer is aborted when its receiver is removed', () => {
    const pair = new Pair(CHUNK_BYTES);
    pair.sender.start(RECEIVER, 1, pair.state.freeze());
    pair.sender.dropAllBut(new Set([SENDER]));
    assert.equal(pair.sender.active, 0);
    assert.deepEqual(pair.outcomes, []);
  });
});

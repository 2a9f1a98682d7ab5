/** Latency histograms of a running member. If etcd has the same metric, the histogram uses etcd's buckets. */

import type { CommandKind, Work, WorkListener } from '@quorate/replica';
import { exponentialBuckets, Histogram } from './histogram.js';
import type { AppliedMetrics, MemberMetrics, WorkMetrics } from './interface/metrics.js';

/**
 * Histogram buckets for one iteration of the replica's main loop, from 50 µs to 1.6 s. Under load, an iteration takes a
 * few hundred microseconds.
 */
const TURN_BOUNDS_SECONDS = exponentialBuckets(0.00005, 16);
const APPLY_BOUNDS_SECONDS = exponentialBuckets(0.0001, 20);
/** A command counts as slow if applying it takes longer than this. */
const SLOW_APPLY_MS = 100;

interface AppliedTimes {
  readonly done: Histogram;
  readonly refused: Histogram;
}

type WorkTimes = Pick<
  WorkMetrics,
  | 'applied'
  | 'slowApplies'
  | 'batchSeconds'
  | 'watchSeconds'
  | 'watchEventSeconds'
  | 'walWriteSeconds'
  | 'lastCompactionMs'
  | 'sweepSliceSeconds'
  | 'sweepSeconds'
  | 'snapshotEncodeSeconds'
  | 'snapshotSyncSeconds'
  | 'snapshotSeconds'
  | 'receivedSyncSeconds'
  | 'receivedSeconds'
>;

/**
 * A disk is slow if each of its last SLOW_SYNCS syncs of the log has taken SLOW_SYNC_MS. One long sync is common on a
 * healthy disk.
 */
const SLOW_SYNCS = 3;
const SLOW_SYNC_MS = 250;

export class MemberTimes implements WorkListener {
  readonly #syncSeconds = new Histogram();
  readonly #writeSeconds = new Histogram();
  readonly #turnSeconds = new Histogram(TURN_BOUNDS_SECONDS);
  readonly #applied = new Map<CommandKind, AppliedTimes>();
  readonly #work: Readonly<Record<Work, Histogram>> = {
    'batch-applied': new Histogram(),
    'events-published': new Histogram(),
    'event-published': new Histogram(),
    'slice-swept': new Histogram(exponentialBuckets(0.0005, 14)),
    swept: new Histogram(exponentialBuckets(0.1, 14)),
    'snapshot-encoded': new Histogram(),
    'snapshot-synced': new Histogram(),
    'snapshot-taken': new Histogram(),
    'received-synced': new Histogram(),
    'snapshot-received': new Histogram(exponentialBuckets(0.1, 10)),
  };
  #slowApplies = 0;
  #lastCompactionMs: number | undefined;
  /** Number of slow syncs in a row. */
  #slowSyncs = 0;
  /** Milliseconds of the last sync of the log, while the disk counts as slow. */
  slowSyncMs: number | undefined;

  readonly synced = (milliseconds: number): void => {
    this.#syncSeconds.observe(milliseconds / 1000);
    this.#slowSyncs = milliseconds < SLOW_SYNC_MS ? 0 : this.#slowSyncs + 1;
    this.slowSyncMs = this.#slowSyncs < SLOW_SYNCS ? undefined : Math.round(milliseconds);
  };

  readonly written = (milliseconds: number): void => this.#writeSeconds.observe(milliseconds / 1000);

  readonly turnEnded = (milliseconds: number): void => this.#turnSeconds.observe(milliseconds / 1000);

  took(work: Work, milliseconds: number): void {
    this.#work[work].observe(milliseconds / 1000);
  }

  applied(kind: CommandKind, isDone: boolean, milliseconds: number, count: number): void {
    let times = this.#applied.get(kind);
    if (times === undefined) {
      times = { done: new Histogram(APPLY_BOUNDS_SECONDS), refused: new Histogram(APPLY_BOUNDS_SECONDS) };
      this.#applied.set(kind, times);
    }
    (isDone ? times.done : times.refused).observe(milliseconds / 1000 / count, count);
    if (milliseconds > SLOW_APPLY_MS * count) this.#slowApplies += count;
    if (kind === 'compact' && isDone) this.#lastCompactionMs = Date.now();
  }

  snapshot(): Pick<MemberMetrics, 'turnSeconds' | 'walSyncSeconds'> {
    return { walSyncSeconds: this.#syncSeconds.snapshot(), turnSeconds: this.#turnSeconds.snapshot() };
  }

  work(): WorkTimes {
    const work = this.#work;
    return {
      applied: [...this.#applied].flatMap(([kind, times]) => appliedMetrics(kind, times)),
      slowApplies: this.#slowApplies,
      batchSeconds: work['batch-applied'].snapshot(),
      watchSeconds: work['events-published'].snapshot(),
      watchEventSeconds: work['event-published'].snapshot(),
      walWriteSeconds: this.#writeSeconds.snapshot(),
      lastCompactionMs: this.#lastCompactionMs,
      sweepSliceSeconds: work['slice-swept'].snapshot(),
      sweepSeconds: work.swept.snapshot(),
      snapshotEncodeSeconds: work['snapshot-encoded'].snapshot(),
      snapshotSyncSeconds: work['snapshot-synced'].snapshot(),
      snapshotSeconds: work['snapshot-taken'].snapshot(),
      receivedSyncSeconds: work['received-synced'].snapshot(),
      receivedSeconds: work['snapshot-received'].snapshot(),
    };
  }
}

function appliedMetrics(kind: CommandKind, { done, refused }: AppliedTimes): readonly AppliedMetrics[] {
  return [
    { kind, isDone: true, seconds: done.snapshot() },
    { kind, isDone: false, seconds: refused.snapshot() },
  ];
}

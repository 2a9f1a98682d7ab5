/**
 * Linearizable reads (Raft thesis 6.4, ReadIndex).
 *
 * All reads that arrive in one turn share one request for a read index, named by a context. The leader responds with
 * its commit index once a quorum has confirmed that it still leads; a read of that batch may be served as soon as the
 * state machine has applied that index.
 *
 * Safety. The context of a batch is issued after all its reads arrived, so the confirmation is later than the beginning
 * of each of them: every write acknowledged before is at or below the index. A batch that got no response is issued
 * again under a NEW context, because confirmations of the old one that are still under way would be older than reads
 * that joined meanwhile [B7]. A read never joins a batch that has been issued.
 */
import type { ReadState } from '@quorate/raft';
import { type Failure, failure, noLeader, type Result, success } from '../common/failure.js';
import { WAITING_READS_MAX } from '../common/limits.js';
import { NumberWindow } from '../common/number-window.js';

const timedOut: Failure = failure('timeout', 'rejected', 'the read could not be confirmed in time');

export type ReadDone = (result: Result<undefined>) => void;

interface Read {
  readonly done: ReadDone;
  readonly deadlineTick: number;
}

interface Batch {
  reads: readonly Read[];
  readonly issuedTick: number;
}

interface ConfirmedBatch {
  readonly index: number;
  readonly reads: readonly Read[];
}

export interface ReadsDependencies {
  /** Reports an error that a read's `done` has thrown. The other reads are still served. */
  faulted(error: unknown): void;
}

export interface ReadIndexSource {
  /** False if no leader is known. */
  readIndex(context: number): boolean;
}

export class Reads {
  /** Reads for which no read index has been requested yet. */
  #waiting: Read[] = [];
  /** Batches that wait for their read index, by request context. */
  readonly #issued = new NumberWindow<Batch>();
  /** Batches whose read index is not applied yet, in the order of the responses. */
  #confirmed: ConfirmedBatch[] = [];
  readonly #deps: ReadsDependencies;
  #context: number;
  #count = 0;
  /** Whether a read has been served since the start, which proves that this member has caught up once. */
  hasServed = false;
  failedTotal = 0;
  /** Number of read index requests that were repeated because no response came. */
  reissuedTotal = 0;
  /** Number of serializable reads. They bypass this class, so the code that serves them increments the counter. */
  serializableTotal = 0;

  /**
   * `firstContext` is the first id for read index requests. It is random at each start, so that a response from before
   * a restart confirms nothing.
   */
  constructor(firstContext: number, deps: ReadsDependencies) {
    this.#context = firstContext;
    this.#deps = deps;
  }

  get pending(): number {
    return this.#count;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(done: ReadDone, deadlineTick: number): void {
    if (this.#count >= WAITING_READS_MAX) {
      this.failedTotal += 1;
      done(failure('busy', 'rejected', `more than ${WAITING_READS_MAX} reads are waiting`));
      return;
    }
    this.#count += 1;
    this.#waiting.push({ done, deadlineTick });
  }

  /** Requests one read index for all waiting reads. */
  issue(source: ReadIndexSource, nowTick: number): void {
    if (this.#waiting.length === 0) return;
    const context = this.#context + 1;
    this.#context = context;
    if (!source.readIndex(context)) return;
    this.#issued.set(context, { reads: this.#waiting, issuedTick: nowTick });
    this.#waiting = [];
  }

  confirm(state: ReadState): void {
    const batch = this.#issued.take(state.context);
    if (batch === undefined) return;
    this.#confirmed.push({ index: state.index, reads: batch.reads });
  }

  /** Serves every confirmed batch that the state machine has reached, or ends it with `refusal`. */
  release(appliedIndex: number, refusal?: Failure): void {
    if (this.#confirmed.length === 0) return;
    const due: ConfirmedBatch[] = [];
    const kept: ConfirmedBatch[] = [];
    for (const batch of this.#confirmed) (batch.index <= appliedIndex ? due : kept).push(batch);
    if (due.length === 0) return;
    this.hasServed = true;
    this.#confirmed = kept;
    for (const batch of due) {
      this.#count -= batch.reads.length;
      for (const read of batch.reads) this.#respond(read, refusal ?? success(undefined));
    }
  }

  /** Requeues the batches issued before `beforeTick`, so that they request a read index again under a new context. */
  reissue(beforeTick: number): void {
    for (const { reads } of this.#issued.takeIf(({ issuedTick }) => issuedTick < beforeTick)) {
      this.#waiting.push(...reads);
      this.reissuedTotal += 1;
    }
  }

  /**
   * Fails the timed-out reads in every stage: with an unresponsive leader, reads are in `#waiting` only from reissue()
   * to the next issue(). An emptied batch is removed by its response, or by reissue().
   */
  expire(nowTick: number): void {
    if (this.#count === 0) return;
    this.#waiting = this.#failTimedOut(this.#waiting, nowTick);
    this.#issued.forEach((batch) => {
      batch.reads = this.#failTimedOut(batch.reads, nowTick);
    });
    const kept: ConfirmedBatch[] = [];
    for (const { index, reads } of this.#confirmed) {
      const left = this.#failTimedOut(reads, nowTick);
      if (left.length > 0) kept.push({ index, reads: left });
    }
    this.#confirmed = kept;
  }

  /** Fails every read that waits for a leader. */
  failWaiting(): void {
    this.#failWaitingWith(noLeader);
  }

  failAll(reason: Failure): void {
    for (const { reads } of this.#issued.takeIf(() => true)) this.#waiting.push(...reads);
    for (const batch of this.#confirmed) this.#waiting.push(...batch.reads);
    this.#confirmed = [];
    this.#failWaitingWith(reason);
  }

  #failWaitingWith(reason: Failure): void {
    const reads = this.#waiting;
    this.#waiting = [];
    for (const read of reads) this.#fail(read, reason);
  }

  /** Fails the timed-out reads, and returns the others. */
  #failTimedOut(reads: readonly Read[], nowTick: number): Read[] {
    const kept: Read[] = [];
    for (const read of reads) {
      if (read.deadlineTick > nowTick) kept.push(read);
      else this.#fail(read, timedOut);
    }
    return kept;
  }

  #fail(read: Read, reason: Failure): void {
    this.#count -= 1;
    this.failedTotal += 1;
    this.#respond(read, reason);
  }

  #respond(read: Read, result: Result<undefined>): void {
    try {
      read.done(result);
    } catch (error) {
      this.#deps.faulted(error);
    }
  }
}

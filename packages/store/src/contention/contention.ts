/**
 * Retries an optimistic write, which reads first and commits only if nothing that it read has changed.
 *
 * If n callers change one key and all retry at once, each round has one winner, which makes n² attempts. So after a
 * conflict, the callers of one store queue for in-process locks on their keys (local-locks.ts). Only one caller of each
 * process then competes, and processes avoid each other by random backoff. Locks and backoff only save attempts: the
 * commit's conditions alone make a write correct.
 */
import { type Bounds, bounded } from '../common/bounds.js';
import { type Clock, pause } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { cancelledError } from '../common/signals.js';
import { LocalLocks, type LocalLockWaiter, type LocalWaitQueue } from './local-locks.js';

export const CONFLICT: unique symbol = Symbol('conflict');

export interface OptimisticWrite<Result> {
  readonly remaining: () => Bounds;
  /**
   * Makes one attempt, which must fail on timeout or abort. Just before its commit, it gives `mayCommit` the keys that
   * it has both read and changed. If that returns false, the attempt ends as a conflict.
   */
  attempt(mayCommit: (names: readonly string[]) => boolean): Promise<Result | typeof CONFLICT>;
  /**
   * Returns the error for a write that ran out of time because of conflicts. `hotKey` is the key for which it had to
   * wait, if any.
   */
  contentionError(hotKey: string | undefined): Error;
}

/**
 * Milliseconds after which a local lock is released by force. Its holder may hang, always conflict, or wait for the
 * next caller.
 */
const LOCK_HOLD_MS_MAX = 1_000;
const PAUSE_MS_MAX = 100;
/** The longest pause after a conflict, as a multiple of the attempt's duration. */
const PAUSE_FACTOR = 2;
/**
 * The probability of an idle gap after a commit, and the gap's length as a multiple of the attempt's duration. A
 * process whose callers commit without a gap would starve a slower process, and would never notice.
 */
const GAP_CHANCE = 1 / 16;
const GAP_FACTOR = 4;

/** Whether the error is the timeout of this deadline, and not of another call's. Timers may fire a moment early. */
export function isOutOfTime(error: unknown, { deadlineMs = Infinity }: Bounds): boolean {
  return error instanceof StoreError && error.code === 'timeout' && deadlineMs <= 5;
}

export class ConflictRetrier {
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #locks = new LocalLocks();

  constructor(clock: Clock, random: () => number) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Makes attempts until one has no conflict. */
  async run<Result>(write: OptimisticWrite<Result>): Promise<Result> {
    let names: readonly string[] = [];
    const first = await write.attempt((contended) => {
      names = contended;
      return !names.some((name) => this.#locks.isLocked(name));
    });
    if (first !== CONFLICT) return first;

    const { deadlineMs: timeoutMs = Infinity, signal } = write.remaining();
    const earlier = timeoutMs === Infinity ? this.#locks.earlierWithDeadline(names) : [];
    if (earlier.length > 0) await bounded(this.#clock, write.remaining(), 'rejected', () => Promise.all(earlier));

    let queue = this.#locks.queueFor(names, timeoutMs);
    const hotKey = queue.name !== undefined && this.#locks.isLocked(queue.name) ? queue.name : undefined;
    if (!queue.mayJoin(timeoutMs)) {
      const delayMs = queue.recheckDelayMs(timeoutMs);
      await pause(this.#clock, delayMs, signal);
      if (signal?.aborted === true) throw cancelledError(signal);
      queue = this.#locks.queueFor(names, timeoutMs);
      if (!queue.mayJoin(timeoutMs - delayMs)) throw write.contentionError(hotKey);
    }

    const result = await this.#retryUnderLock(write, queue, names);
    if (result === CONFLICT) throw write.contentionError(hotKey);
    return result;
  }

  /** Waits for the local locks, and makes attempts while holding them. Returns CONFLICT if too little time remains. */
  async #retryUnderLock<Result>(
    write: OptimisticWrite<Result>,
    queue: LocalWaitQueue<LocalLockWaiter>,
    names: readonly string[],
  ): Promise<Result | typeof CONFLICT> {
    const clock = this.#clock;
    const leftMs = (): number => write.remaining().deadlineMs ?? Infinity;
    const timeoutMs = leftMs();
    const lock = this.#locks.join(queue, names, timeoutMs);

    let gapMs = 0;
    let lockedAtMs: number | undefined;
    let stopTimer: (() => void) | undefined;
    try {
      await bounded(clock, write.remaining(), 'rejected', () => lock.acquired);
      stopTimer = clock.after(LOCK_HOLD_MS_MAX, lock.release);
      for (let hasTime = queue.mayBegin(timeoutMs, leftMs()); hasTime; hasTime = queue.mayCommit(timeoutMs, leftMs())) {
        const begunMs = clock.nowMs();
        lockedAtMs ??= begunMs;
        let sentMs: number | undefined;
        const result = await write.attempt(() => {
          if (queue.mayCommit(timeoutMs, leftMs())) sentMs = clock.nowMs();
          return sentMs !== undefined;
        });

        if (sentMs !== undefined) queue.recordCommitTime(Math.min(clock.nowMs() - sentMs, LOCK_HOLD_MS_MAX));
        const tookMs = clock.nowMs() - begunMs;
        if (result !== CONFLICT) {
          if (this.#random() < GAP_CHANCE) gapMs = Math.min(GAP_FACTOR * tookMs, PAUSE_MS_MAX);
          return result;
        }

        await this.#pause(Math.min(this.#random() * PAUSE_FACTOR * tookMs, leftMs()), write.remaining().signal);
      }
      queue.recordTimeout(timeoutMs);
    } catch (error) {
      if (!isOutOfTime(error, write.remaining())) throw error;
      queue.recordTimeout(timeoutMs);
      if ((error as StoreError).outcome === 'unknown') throw error;
    } finally {
      stopTimer?.();
      if (lockedAtMs !== undefined) {
        queue.recordHoldTime(Math.min(clock.nowMs() - lockedAtMs + gapMs, LOCK_HOLD_MS_MAX));
      }
      void this.#pause(gapMs).then(lock.release);
    }
    return CONFLICT;
  }

  /** Skips pauses below a millisecond, which a timer would round up. */
  async #pause(delayMs: number, signal?: AbortSignal): Promise<void> {
    if (delayMs >= 1) await pause(this.#clock, Math.min(delayMs, PAUSE_MS_MAX), signal);
  }
}

/**
 * A fake clock that tests advance manually. Short timers fire automatically, so that retries work without the test's
 * help.
 */
import type { Clock } from '@quorate/api';
import { nextIteration } from '@quorate/io/node';

interface Timer {
  readonly atMs: number;
  readonly callback: () => void;
  /** Whether the timer renews a lease, or checks it for expiry. */
  readonly isForLease: boolean;
}

/** The store whose time the clock keeps. */
export interface TimedStore {
  /** Returns the next lease deadline. */
  nextExpiryMs(): number;
  /** Ends the overdue leases. */
  expire(): void;
  /** Returns whether a watch is still reading the history. */
  isCatchingUp(): boolean;
  /** Whether the handler of a job or a schedule is running. */
  hasHandler(): boolean;
}

/**
 * Longest delay, in milliseconds, of a timer that fires automatically. The clock advances by itself to fire such a
 * timer.
 */
const AUTO_FIRE_MS_MAX = 100;
/**
 * The clock assumes that all pending work is done once the event loop has been idle for this many iterations in a row.
 */
const IDLE_ITERATIONS = 4;
/**
 * Maximum event loop iterations for which one advance waits for large reads. Each iteration reads a slice or more.
 * Without a limit, a program that reads a large range in a loop would stop the clock for ever.
 */
const HELD_ITERATIONS_MAX = 2_000;
/**
 * Milliseconds of one advance after which a lease's renewal gets only one event loop iteration. Until then, and while a
 * handler runs, the further iterations may let the program's real I/O finish.
 */
const LONG_ADVANCE_MS = 600_000;

/**
 * Lets at least a millisecond of real time pass. A timer would not do, because the test may have installed fake timers.
 */
function blockForMillisecond(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
}

export class TestClock implements Clock {
  readonly #startDateMs: number;
  readonly #store: TimedStore;
  readonly #isBusy: () => boolean;
  readonly #timers = new Set<Timer>();
  #nowMs = 0;
  /**
   * Counter that the clock uses to detect idleness. Every event that may trigger further asynchronous work increments
   * the counter.
   */
  #activity = 0;
  /** Number of unsettled promises that were given to holdFor(). */
  #holds = 0;
  /** Event loop iterations for which the current advance has waited for large reads. */
  #heldIterations = 0;
  /** Number of timers that were set for leases. Each also counts as activity. */
  #leaseTimers = 0;
  #advancing: Promise<void>;

  /**
   * The clock does not advance until the `ready` promise resolves. `isBusy` returns whether a handler runs that the
   * clock must wait for.
   */
  constructor(startDateMs: number, ready: Promise<unknown>, store: TimedStore, isBusy: () => boolean) {
    this.#isBusy = isBusy;
    this.#startDateMs = startDateMs;
    this.#advancing = ready.then(() => {});
    this.#store = store;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  dateMs(): number {
    return this.#startDateMs + this.#nowMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    return this.#set(delayMs, callback, false);
  }

  afterForLease(delayMs: number, callback: () => void): () => void {
    this.#leaseTimers += 1;
    return this.#set(delayMs, callback, true);
  }

  #set(delayMs: number, callback: () => void, isForLease: boolean): () => void {
    const timer = { atMs: this.#nowMs + Math.max(0, delayMs), callback, isForLease };
    this.#timers.add(timer);
    this.noteActivity();
    if (delayMs <= AUTO_FIRE_MS_MAX) {
      this.#advancing = this.#advancing.then(() => (this.#timers.has(timer) ? this.#advance(timer.atMs) : undefined));
    }
    return () => this.#timers.delete(timer);
  }

  noteActivity(): void {
    this.#activity += 1;
  }

  holdFor(work: Promise<unknown>): void {
    const release = (): void => void (this.#holds -= 1);
    this.#holds += 1;
    work.then(release, release);
  }

  /** Advances the clock. Resolves after all timers and lease expiries due by then have run. */
  advance(byMs: number): Promise<void> {
    if (!(byMs >= 0)) throw new RangeError(`the clock must advance by 0 ms or more, got ${byMs}`);
    // Queue this call behind earlier advance() calls, so that they never overlap, even if the test does not await them.
    this.#advancing = this.#advancing.then(() => this.#advance(this.#nowMs + byMs));
    return this.#advancing;
  }

  async #advance(endMs: number): Promise<void> {
    const longFromMs = this.#nowMs + LONG_ADVANCE_MS;
    this.#heldIterations = 0;
    await this.#drain();

    for (let waitedMs = 0; ; ) {
      const next = this.#next();
      const leaseMs = this.#store.nextExpiryMs();
      const atMs = Math.min(next?.atMs ?? Infinity, leaseMs);
      const isBusy = this.#isBusy();

      // The clock cannot just stand still: the handler may itself wait for a timer, or hang until its time limit.
      if (isBusy && this.#nowMs + waitedMs < atMs) {
        blockForMillisecond();
        await this.#drain();
        waitedMs += 1;
        continue;
      }
      if (!isBusy && atMs > endMs) break;

      waitedMs = 0;
      this.#nowMs = Math.max(this.#nowMs, atMs);
      if (leaseMs <= this.#nowMs) this.#store.expire();
      else if (next !== undefined) {
        this.#timers.delete(next);
        if (!next.isForLease || atMs < longFromMs || this.#store.hasHandler()) next.callback();
        else if (await this.#onlyRearms(next)) continue;
      }
      this.noteActivity();
      await this.#drain();
    }

    this.#nowMs = Math.max(this.#nowMs, endMs);
  }

  /**
   * Fires a lease's timer, and returns whether it did nothing but set the next one. The lease then goes on, so no code
   * of the application has woken up. An idle worker has 40,000 such timers a day, and #drain() would double their cost.
   */
  async #onlyRearms({ callback }: Timer): Promise<boolean> {
    const [activity, leaseTimers] = [this.#activity, this.#leaseTimers];
    callback();
    await nextIteration();
    return this.#activity === activity + 1 && this.#leaseTimers === leaseTimers + 1;
  }

  /** Returns the timer that is due first. Ties go to the oldest timer. */
  #next(): Timer | undefined {
    let first: Timer | undefined;
    for (const timer of this.#timers) if (first === undefined || timer.atMs < first.atMs) first = timer;
    return first;
  }

  async #drain(): Promise<void> {
    for (let quiet = 0, seen = this.#activity; quiet < IDLE_ITERATIONS; quiet += 1) {
      await nextIteration();
      const isReading = this.#holds > 0 || this.#store.isCatchingUp();
      if (seen !== this.#activity || (isReading && ++this.#heldIterations <= HELD_ITERATIONS_MAX)) {
        seen = this.#activity;
        quiet = 0;
      }
    }
  }
}

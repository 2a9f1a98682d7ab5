/**
 * Lets one job have its process to itself. When a process dies, any of its jobs may be the cause. A job that has
 * crashed repeatedly therefore runs alone, and only such a crash makes a job with several attempts fail for good.
 *
 * All workers of one store share an Isolation, whatever their queues. It goes through these phases:
 *
 *     open -- request() --> clearing -- the running jobs end --> cleared
 *     cleared -- hold() --> held -- release() --> yielding --> open
 */

import type { BasicStore } from '@quorate/store/basic-store';
import type { Clock } from '@quorate/store/common/clock';

/**
 * Longest time in milliseconds that a job waits for the others to end, and that the others wait for it. Without a
 * limit, a job that waits for another job's result would stop its process for ever.
 */
const WAIT_MS_MAX = 300_000;
/**
 * Longest time in milliseconds that a drained process waits for the offer of its job, beyond the period of a rate
 * limit.
 */
const OFFER_WAIT_MS = 10_000;
/** Milliseconds between checks whether other jobs still use the time that they get after an isolated job. */
const YIELD_CHECK_MS = 250;

type Phase = 'open' | 'clearing' | 'cleared' | 'held' | 'yielding';

/** A worker, as its Isolation sees it. */
export interface IsolationWorker {
  readonly parallel: number;
  /** The `perMs` of the queue's rate limit, or 0. An offer may take that long, because it needs a permit. */
  readonly periodMs: number;
  /** Starts as many jobs as may run now. */
  fill(): void;
}

const isolations = new WeakMap<BasicStore, Isolation>();

export class Isolation {
  readonly #clock: Clock;
  readonly #workers = new Set<IsolationWorker>();
  /** Number of jobs that all workers together may run at a time. */
  #slots = 0;
  #busySlots = 0;
  /** The worker that waits to run a job alone. */
  #waiter: IsolationWorker | undefined;
  /** The job that runs alone. */
  #holder: object | undefined;
  #phase: Phase = 'open';
  #closedSinceMs = 0;
  #stopTimer: () => void = () => {};

  static of(store: BasicStore): Isolation {
    const isolation = isolations.get(store) ?? new Isolation(store.clock);
    isolations.set(store, isolation);
    return isolation;
  }

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True if the process runs only one job at a time anyway. */
  get isSingle(): boolean {
    return this.#slots === 1;
  }

  join(worker: IsolationWorker): void {
    this.#workers.add(worker);
    this.#slots += worker.parallel;
  }

  leave(worker: IsolationWorker): void {
    this.withdraw(worker);
    this.#workers.delete(worker);
    this.#slots -= worker.parallel;
  }

  /** Counts a slot as busy from its first claim until its last result is recorded. */
  enter(): void {
    this.#busySlots += 1;
  }

  exit(): void {
    this.#busySlots -= 1;
    if (this.isIdle && this.#phase === 'clearing') this.#onDrained();
  }

  /** Whether a job may start beside others. */
  get isOpen(): boolean {
    return this.#phase === 'open' || this.#phase === 'yielding';
  }

  get isIdle(): boolean {
    return this.#busySlots === 0;
  }

  get mayRequest(): boolean {
    return this.#phase === 'open';
  }

  /** Whether the process is being drained, or has been, so that this worker can run a job alone. */
  isRequestedBy(worker: IsolationWorker): boolean {
    return this.#waiter === worker;
  }

  isDrainedFor(worker: IsolationWorker): boolean {
    return this.#phase === 'cleared' && this.#waiter === worker;
  }

  /** Lets no further job start, and calls the worker once the process is drained. Call it only if `mayRequest`. */
  request(worker: IsolationWorker): void {
    this.#waiter = worker;
    this.#closedSinceMs = this.#clock.nowMs();
    if (this.isIdle) this.#onDrained();
    else this.#enterPhase('clearing', WAIT_MS_MAX, () => this.#onDrained());
  }

  /** Takes back a worker's request, if it has made one. */
  withdraw(worker: IsolationWorker): void {
    if (this.#waiter === worker) this.#yield();
  }

  /** Lets `job` run alone in the drained process. */
  hold(job: object): void {
    this.#waiter = undefined;
    this.#holder = job;
    this.#enterPhase('held', WAIT_MS_MAX, () => this.#yield());
  }

  /** Lets other jobs start again, if `job` has run alone. */
  release(job: object): void {
    if (this.#holder === job) this.#yield();
  }

  #onDrained(): void {
    const waitMs = OFFER_WAIT_MS + (this.#waiter?.periodMs ?? 0);
    // A rate limit with a longer period would probably outlast the wait, and the process would be idle for nothing.
    this.#enterPhase('cleared', waitMs > WAIT_MS_MAX ? OFFER_WAIT_MS : waitMs, () => this.#yield());
  }

  /**
   * Gives the other jobs as much time as they have waited. Twenty long jobs that crashed together would otherwise stop
   * all others.
   */
  #yield(untilMs = 2 * this.#clock.nowMs() - this.#closedSinceMs): void {
    this.#waiter = undefined;
    this.#holder = undefined;
    this.#enterPhase('yielding', Math.min(untilMs - this.#clock.nowMs(), YIELD_CHECK_MS), () => {
      if (!this.isIdle && this.#clock.nowMs() + 1 < untilMs) return this.#yield(untilMs);
      this.#phase = 'open';
      this.#callWorkers();
    });
  }

  #enterPhase(phase: Phase, forMs: number, then: () => void): void {
    this.#stopTimer();
    this.#stopTimer = this.#clock.after(Math.max(0, forMs), then, phase === 'yielding');
    this.#phase = phase;
    this.#callWorkers();
  }

  /** A worker may be choosing a job at this moment, so none is called before that choice is over. */
  #callWorkers(): void {
    void Promise.resolve().then(() => {
      for (const worker of this.#workers) worker.fill();
    });
  }
}

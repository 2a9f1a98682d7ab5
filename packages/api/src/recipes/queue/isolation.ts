/**
 * Lets one job have its process to itself. When a process dies, any of its jobs may be the cause. A job that has crashed repeatedly
 * therefore runs alone, and only such a crash makes a job with several attempts fail for good.
 *
 * All workers of one store share an Isolation, whatever their queues.
 */
import type { Clock } from '../../common/clock.js';
import type { BasicStore } from '../../store/basic-store.js';

/**
 * Longest time in milliseconds that a job waits for the others to end, and that the others wait for it. Without a limit, a job that waits
 * for another job's result would stop its process for ever.
 */
const WAIT_MS_MAX = 300_000;

/** A worker, as its Isolation sees it. */
export interface Neighbour {
  readonly parallel: number;
  /** Starts as many jobs as may run now. */
  fill(): void;
}

const isolations = new WeakMap<BasicStore, Isolation>();

export class Isolation {
  readonly #clock: Clock;
  readonly #workers = new Set<Neighbour>();
  /** Number of jobs that all workers together may run at a time. */
  #slots = 0;
  #busySlots = 0;
  /** The worker that waits to run a job alone. */
  #waiter: Neighbour | undefined;
  #isOverdue = false;
  /** The job that runs alone. */
  #holder: object | undefined;
  #heldSinceMs = 0;
  /** Whether it is the other jobs' turn, after one has run alone. */
  #isYielding = false;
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

  join(worker: Neighbour): void {
    this.#workers.add(worker);
    this.#slots += worker.parallel;
  }

  leave(worker: Neighbour): void {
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
    if (this.#busySlots === 0) this.#waiter?.fill();
  }

  /** Whether a job may start beside others. */
  get isOpen(): boolean {
    return this.#waiter === undefined && this.#holder === undefined;
  }

  /** Asks to run `job` alone. If the result is false, no further job starts, and the worker is called once the process is idle. */
  request(worker: Neighbour, job: object): boolean {
    if (this.#isYielding || this.#holder !== undefined || (this.#waiter ?? worker) !== worker) return false;
    if (this.#busySlots === 0 || this.#isOverdue) {
      this.#become(undefined, job, () => this.release(job));
      this.#heldSinceMs = this.#clock.nowMs();
      return true;
    }
    if (this.#waiter === undefined) {
      this.#become(worker, undefined, () => {
        this.#isOverdue = true;
        worker.fill();
      });
    }
    return false;
  }

  /** Takes back a worker's request, if it has made one. */
  withdraw(worker: Neighbour): void {
    if (this.#waiter === worker) this.#open();
  }

  /**
   * Lets other jobs start again, if `job` has run alone. If any were waiting, they get as much time as `job` took before the next job may
   * run alone. Twenty long jobs that crashed together would otherwise stop all other queues until the last had run.
   */
  release(job: object): void {
    if (this.#holder !== job) return;
    this.#become(undefined, undefined, undefined);
    this.#isYielding = true;
    const resume = (): void => {
      this.#isYielding = false;
      this.#open();
    };
    void Promise.resolve().then(() => {
      const busyBefore = this.#busySlots;
      for (const worker of this.#workers) worker.fill();
      if (this.#busySlots === busyBefore) resume();
      else this.#clock.after(this.#clock.nowMs() - this.#heldSinceMs, resume, true);
    });
  }

  #open(): void {
    this.#become(undefined, undefined, undefined);
    // A worker may be choosing a job at this moment, so none is called before that choice is over.
    void Promise.resolve().then(() => {
      for (const worker of this.#workers) worker.fill();
    });
  }

  #become(waiter: Neighbour | undefined, holder: object | undefined, onOverdue: (() => void) | undefined): void {
    this.#stopTimer();
    this.#stopTimer = onOverdue === undefined ? () => {} : this.#clock.after(WAIT_MS_MAX, onOverdue);
    this.#waiter = waiter;
    this.#holder = holder;
    this.#isOverdue = false;
  }
}

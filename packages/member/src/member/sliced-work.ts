/**
 * Runs long tasks in short time slices, so that they do not hold up other requests. All members in this process share
 * one scheduler.
 *
 * Each event loop iteration runs slices until its time budget is used up. Clients take turns, one slice at a time. If a
 * client has several tasks, those tasks take turns too.
 */
import { nextIteration, systemClock } from '@quorate/io/node';

/**
 * Bounds for the milliseconds that long-running tasks may use per event loop iteration. Within the bounds, the tasks
 * get as much time as the rest of the iteration took. A lone write takes several short iterations, and so waits little.
 * Under load, the tasks still advance.
 */
const BUDGET_MS_MIN = 0.1;
const BUDGET_MS_MAX = 0.5;
/**
 * Maximum number of requests that may start their work immediately in one event loop iteration. Each of them runs one
 * time slice without queueing.
 */
const FIRST_SLICES_MAX = 4;

/** The client id under which all in-process calls are scheduled. */
const IN_PROCESS_CLIENT = 'own program';

/** Runs one slice of work, for at most a millisecond. Returns true if more work is ready. */
export type SlicedTask = () => boolean;

export class SlicedWork {
  /** The waiting tasks of each client. Clients are served round-robin, starting with the first one in the map. */
  readonly #tasks: Map<unknown, SlicedTask[]> = new Map();
  #firstSlices = 0;
  #isScheduled = false;
  /** When the tasks last stopped for other work. */
  #pausedMs = 0;

  /** Whether the task queue is empty. */
  get isIdle(): boolean {
    return this.#tasks.size === 0;
  }

  /**
   * Counts a new request, and returns true if the request may run a full time slice right away. One slice is enough for
   * most requests.
   *
   * During a burst of requests, the result is false. The caller should then do only a little work and queue the rest.
   */
  mayBegin(): boolean {
    this.#firstSlices++;
    this.#schedule();
    return this.#firstSlices <= FIRST_SLICES_MAX;
  }

  /**
   * Calls `task` repeatedly, from the next event loop iteration, until it returns false. `client` is any value that
   * identifies the task's owner.
   */
  add(task: SlicedTask, client: unknown): void {
    const tasks = this.#tasks.get(client);
    if (tasks === undefined) this.#tasks.set(client, [task]);
    else tasks.push(task);
    this.#schedule();
  }

  /** Like add(), but returns a promise that resolves when the task finishes and rejects if it throws. */
  run(task: SlicedTask, client: unknown = IN_PROCESS_CLIENT): Promise<void> {
    return new Promise((resolve, reject) => {
      this.add(() => {
        try {
          if (task()) return true;
          resolve();
        } catch (error) {
          reject(error);
        }
        return false;
      }, client);
    });
  }

  #schedule(): void {
    if (this.#isScheduled || (this.#firstSlices === 0 && this.#tasks.size === 0)) return;
    this.#isScheduled = true;
    void nextIteration().then(this.#runSlices);
  }

  readonly #runSlices = (): void => {
    this.#isScheduled = false;
    this.#firstSlices = 0;
    const begunMs = systemClock.nowMs();
    const endMs = begunMs + Math.min(BUDGET_MS_MAX, Math.max(BUDGET_MS_MIN, begunMs - this.#pausedMs));

    try {
      // Round-robin: deleting and re-inserting a client moves it to the end of the map.
      for (const [client, tasks] of this.#tasks) {
        this.#tasks.delete(client);
        const task = tasks.shift();
        if (tasks.length > 0) this.#tasks.set(client, tasks);
        if (task?.() === true) this.add(task, client);
        this.#pausedMs = systemClock.nowMs();
        if (this.#pausedMs >= endMs) break;
      }
    } finally {
      this.#schedule();
    }
  };
}

export const slicedWork: SlicedWork = new SlicedWork();

/**
 * Runs long tasks in short time slices, so that they do not hold up other requests. All members in this process share
 * one scheduler.
 *
 * Each event loop iteration runs slices until its time budget is used up. Clients take turns, one slice at a time. If a
 * client has several tasks, those tasks take turns too.
 *
 * Turns alone would finish nothing under overload: thousands of tasks would all be half done at their deadlines. So
 * every second slice goes to one task until that task has finished. It is the newest one, which has the most time left.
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
 * Maximum number of slices that an iteration runs beyond its time budget: one for each request that was queued without
 * its first slice. Otherwise a member would spend nearly all its time on taking in a flood, and hardly any on serving
 * it.
 */
const OWED_SLICES_MAX = 64;
/**
 * Maximum number of requests that may start their work immediately in one event loop iteration. Each of them runs one
 * time slice without queueing.
 */
const FIRST_SLICES_MAX = 4;

/** The client id under which all in-process calls are scheduled. */
const IN_PROCESS_CLIENT = 'own program';

/** Runs one slice of work, for at most a millisecond. Returns true if more work is ready. */
export type SlicedTask = () => boolean;

/** A task, until it has finished. */
interface Entry {
  readonly client: unknown;
  task: SlicedTask | undefined;
}

export class SlicedWork {
  /** The waiting tasks of each client. Clients are served round-robin, starting with the first one in the map. */
  readonly #tasks: Map<unknown, Entry[]> = new Map();
  /** The waiting tasks of all clients, with the newest last. A finished task may stay until add() drops it. */
  #byAge: Entry[] = [];
  #unfinished = 0;
  readonly #unfinishedByClient = new Map<unknown, number>();
  /** Number of tasks that were added since the last slices. */
  #added = 0;
  /** The task that gets every second slice. */
  #preferred: Entry | undefined;
  #isTurnNext = false;
  #firstSlices = 0;
  #isScheduled = false;
  /** When the tasks last stopped for other work. */
  #pausedMs = 0;

  /** Whether the task queue is empty. */
  get isIdle(): boolean {
    return this.#unfinished === 0;
  }

  /** Number of the client's tasks that wait for their turn. */
  waitingOf(client: unknown): number {
    return this.#unfinishedByClient.get(client) ?? 0;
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
    const entry = { client, task };
    if (this.#byAge.length > 2 * this.#unfinished) this.#byAge = this.#byAge.filter((one) => one.task !== undefined);
    this.#byAge.push(entry);
    this.#added += 1;
    this.#count(entry, 1);
    this.#enqueue(entry);
    this.#schedule();
  }

  #count({ client }: Entry, change: 1 | -1): void {
    this.#unfinished += change;
    const count = this.waitingOf(client) + change;
    if (count === 0) this.#unfinishedByClient.delete(client);
    else this.#unfinishedByClient.set(client, count);
  }

  #enqueue(entry: Entry): void {
    const tasks = this.#tasks.get(entry.client);
    if (tasks === undefined) this.#tasks.set(entry.client, [entry]);
    else tasks.push(entry);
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
    let owedSlices = Math.min(OWED_SLICES_MAX, this.#added, this.#firstSlices - FIRST_SLICES_MAX);
    this.#firstSlices = this.#added = 0;
    const begunMs = systemClock.nowMs();
    const endMs = begunMs + Math.min(BUDGET_MS_MAX, Math.max(BUDGET_MS_MIN, begunMs - this.#pausedMs));

    try {
      while (this.#tasks.size > 0) {
        this.#isTurnNext = !this.#isTurnNext;
        if (this.#isTurnNext) this.#runNextInTurn();
        else this.#runPreferred();
        this.#pausedMs = systemClock.nowMs();
        owedSlices -= 1;
        if (this.#pausedMs >= endMs && owedSlices <= 0) break;
      }
    } finally {
      this.#schedule();
    }
  };

  #runNextInTurn(): void {
    // Round-robin: deleting and re-inserting a client moves it to the end of the map.
    const [client, tasks] = this.#tasks.entries().next().value as [unknown, Entry[]];
    this.#tasks.delete(client);
    const entry = tasks.shift() as Entry;
    if (tasks.length > 0) this.#tasks.set(client, tasks);
    if (this.#runSlice(entry)) this.#enqueue(entry);
  }

  #runPreferred(): void {
    while (this.#preferred?.task === undefined && this.#byAge.length > 0) this.#preferred = this.#byAge.pop();
    if (this.#preferred !== undefined) this.#runSlice(this.#preferred);
  }

  /** Returns whether the task has more work. A task that throws has finished. */
  #runSlice(entry: Entry): boolean {
    const { task } = entry;
    if (task === undefined) return false;
    entry.task = undefined;
    this.#count(entry, -1);
    if (!task()) return false;
    entry.task = task;
    this.#count(entry, 1);
    return true;
  }
}

export const slicedWork: SlicedWork = new SlicedWork();

/** The jobs that are ready to run, as a binary heap: the highest priority first, and the oldest job within a priority. */

export interface Rank {
  readonly priority: number;
  /** Revision at which the job was added. */
  readonly rankRevision: number;
}

export interface Ranked extends Rank {
  /** Orders the jobs that one transaction has added. */
  readonly id: string;
  /** Index in the heap, or NOT_READY. */
  heapIndex: number;
}

export const NOT_READY = -1;

export function byPriorityAndAge(one: Rank, other: Rank): number {
  return other.priority - one.priority || one.rankRevision - other.rankRevision;
}

export function byRank(one: Ranked, other: Ranked): number {
  return byPriorityAndAge(one, other) || (one.id < other.id ? -1 : 1);
}

export class ReadyJobs<Job extends Ranked> {
  readonly #heap: Job[] = [];

  get size(): number {
    return this.#heap.length;
  }

  /** Returns the first job for index 0. Other small indexes have jobs near the front. */
  at(index: number): Job | undefined {
    return this.#heap[index];
  }

  sorted(): readonly Job[] {
    return this.#heap.toSorted(byRank);
  }

  /** Adds a job unless it is there. Its rank must not change until it is deleted. */
  add(job: Job): void {
    if (job.heapIndex === NOT_READY) this.#settle(job, this.#heap.push(job) - 1);
  }

  delete(job: Job): void {
    const { heapIndex } = job;
    if (heapIndex === NOT_READY) return;
    job.heapIndex = NOT_READY;
    const last = this.#heap.pop() as Job;
    if (last !== job) this.#settle(last, heapIndex);
  }

  /** Puts a job at the index `from`, and moves it up or down until the heap is in order. */
  #settle(job: Job, from: number): void {
    let heapIndex = from;
    for (let next = this.#toward(job, heapIndex); next !== undefined; next = this.#toward(job, heapIndex)) {
      const free = next.heapIndex;
      this.#put(next, heapIndex);
      heapIndex = free;
    }
    this.#put(job, heapIndex);
  }

  /** Returns the parent or child with which a job at `heapIndex` must change places, if any. */
  #toward(job: Job, heapIndex: number): Job | undefined {
    const heap = this.#heap;
    const parent = heapIndex === 0 ? undefined : heap[(heapIndex - 1) >> 1];
    if (parent !== undefined && byRank(job, parent) < 0) return parent;
    const left = heap[2 * heapIndex + 1];
    const right = heap[2 * heapIndex + 2];
    const child = left !== undefined && right !== undefined && byRank(right, left) < 0 ? right : left;
    return child !== undefined && byRank(child, job) < 0 ? child : undefined;
  }

  #put(job: Job, heapIndex: number): void {
    this.#heap[heapIndex] = job;
    job.heapIndex = heapIndex;
  }
}

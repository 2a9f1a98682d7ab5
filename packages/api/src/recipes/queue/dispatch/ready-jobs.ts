/** The jobs that are ready to run, as a binary heap: the highest priority first, and the oldest job within a priority. */

export interface Rank {
  readonly priority: number;
  /** Revision at which the job was added. */
  readonly turn: number;
}

export interface Ranked extends Rank {
  /** Orders the jobs that one transaction has added. */
  readonly id: string;
  /** Index in the heap, or NOT_READY. */
  place: number;
}

export const NOT_READY = -1;

export function byTurn(one: Rank, other: Rank): number {
  return other.priority - one.priority || one.turn - other.turn;
}

export function byRank(one: Ranked, other: Ranked): number {
  return byTurn(one, other) || (one.id < other.id ? -1 : 1);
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
    if (job.place === NOT_READY) this.#settle(job, this.#heap.push(job) - 1);
  }

  delete(job: Job): void {
    const { place } = job;
    if (place === NOT_READY) return;
    job.place = NOT_READY;
    const last = this.#heap.pop() as Job;
    if (last !== job) this.#settle(last, place);
  }

  /** Puts a job at the index `from`, and moves it up or down until the heap is in order. */
  #settle(job: Job, from: number): void {
    let place = from;
    for (let next = this.#toward(job, place); next !== undefined; next = this.#toward(job, place)) {
      const free = next.place;
      this.#put(next, place);
      place = free;
    }
    this.#put(job, place);
  }

  /** Returns the parent or child with which a job at `place` must change places, if any. */
  #toward(job: Job, place: number): Job | undefined {
    const heap = this.#heap;
    const parent = place === 0 ? undefined : heap[(place - 1) >> 1];
    if (parent !== undefined && byRank(job, parent) < 0) return parent;
    const left = heap[2 * place + 1];
    const right = heap[2 * place + 2];
    const child = left !== undefined && right !== undefined && byRank(right, left) < 0 ? right : left;
    return child !== undefined && byRank(child, job) < 0 ? child : undefined;
  }

  #put(job: Job, place: number): void {
    this.#heap[place] = job;
    job.place = place;
  }
}

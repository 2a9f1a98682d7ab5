/** The jobs that are ready to run, as a binary heap: the highest priority first, and the oldest job within a priority. */
import { Heap } from '@quorate/common/heap';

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
/** Most jobs that first() passes over, so that a worker that declines every job cannot keep a member busy. */
const PASSED_MAX = 1_024;

export function byPriorityAndAge(one: Rank, other: Rank): number {
  return other.priority - one.priority || one.rankRevision - other.rankRevision;
}

export function byRank(one: Ranked, other: Ranked): number {
  return byPriorityAndAge(one, other) || (one.id < other.id ? -1 : 1);
}

const isBefore = (one: Ranked, other: Ranked): boolean => byRank(one, other) < 0;

export class ReadyJobs<Job extends Ranked> {
  readonly #heap = new Heap<Job>(isBefore);

  get size(): number {
    return this.#heap.size;
  }

  /** Returns the first job for index 0. Other small indexes have jobs near the front. */
  at(index: number): Job | undefined {
    return this.#heap.items[index];
  }

  /** Returns the first job that suits. After PASSED_MAX others, it settles for a later job or none. */
  first(suits: (job: Job) => boolean): Job | undefined {
    const { items } = this.#heap;
    const indexes = [0];
    let best: Job | undefined;
    let passed = 0;
    for (const index of indexes) {
      const job = items[index];
      if (job === undefined || (best !== undefined && isBefore(best, job))) continue;
      if (suits(job)) best = job;
      else if (++passed < PASSED_MAX) indexes.push(2 * index + 1, 2 * index + 2);
      else if (passed === PASSED_MAX) indexes.push(items.length - 1);
    }
    return best;
  }

  sorted(): readonly Job[] {
    return this.#heap.items.toSorted(byRank);
  }

  /** Adds a job unless it is there. Its rank must not change until it is deleted. */
  add(job: Job): void {
    if (job.heapIndex === NOT_READY) this.#heap.add(job);
  }

  delete(job: Job): void {
    if (job.heapIndex === NOT_READY) return;
    this.#heap.remove(job);
    job.heapIndex = NOT_READY;
  }
}

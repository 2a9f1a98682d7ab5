/** The setup that the tests of parts share. */
import type { Queue } from '@quorate/api';

export const QUIET = { onFailure() {} };
export const HOUR_MS = 3_600_000;

/** Starts a worker, and returns the list to which it adds the parts of each job. */
export function recordParts(queue: Queue<unknown>): unknown[] {
  const runs: unknown[] = [];
  void queue.work((job) => void runs.push(job.parts), { allowFailedParts: true });
  return runs;
}

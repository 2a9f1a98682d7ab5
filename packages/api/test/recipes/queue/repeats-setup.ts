/** The setup that the tests of repeats share. */
import type { Queue } from '@quorate/api';

export const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];
export const START_MS = Date.UTC(2030, 0, 1);
export const EACH_MINUTE = { pattern: '* * * * *', value: 'a' };

/** Starts a worker, and returns the list to which it adds each run's value and planned minute. */
export function recordRuns(queue: Queue<unknown>): string[] {
  const runs: string[] = [];
  void queue.work(
    ({ value, plannedAt = NaN }) => void runs.push(`${String(value)}${(plannedAt - START_MS) / MINUTE_MS}`),
  );
  return runs;
}

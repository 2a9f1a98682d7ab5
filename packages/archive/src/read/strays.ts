/**
 * Finds the fulls that may come from a copy of the cluster's disks. Where two writers' logs overlap, forks.ts compares them. But a writer
 * whose log is missing leaves only a full, which nothing can be compared with.
 */
import type { Full } from './fulls.js';
import type { Run } from './runs.js';

/** Whether another writer's log went on from where the full's leader had found the log, or had left it. */
export function isStray({ index, record }: Full, runs: readonly Run[]): boolean {
  if (record?.leadership === undefined) return false;
  const { writer, foundIndex } = record.leadership;
  const before = runs.filter(({ first }) => first <= index);
  const known = Math.max(foundIndex, ...before.filter((run) => run.writer === writer).map(({ last }) => last));
  return known < index && before.some(({ last }) => last > known);
}

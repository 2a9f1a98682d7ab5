/**
 * Finds the fulls that may come from a copy of the cluster's disks. Where two writers' logs overlap, forks.ts compares them. But a writer
 * that had a gap leaves only a full, which nothing can be compared with.
 */
import type { Notes } from '../format/notes.js';
import type { Full } from './fulls.js';
import type { Run } from './runs.js';

/** Whether another writer's log went on from where the full's writer had left the log, or had found its end. */
export function isStray({ writer, index }: Full, runs: readonly Run[], { unproven }: Notes): boolean {
  const before = runs.filter(({ first }) => first <= index);
  const own = before.filter((run) => run.writer === writer).map(({ last }) => last);
  const known = Math.max(unproven.get(writer) ?? 0, ...own);
  return known > 0 && known < index && before.some(({ last }) => last > known);
}

/**
 * Finds the fulls that may come from a copy of the cluster's disks. Where two writers' logs overlap, forks.ts compares them. But a writer
 * whose log is missing leaves only a full, which nothing can be compared with.
 */
import { type Full, isUsable } from './fulls.js';
import type { Run } from './runs.js';

/** Whether another leader went on from where the full's leader had found the timeline, or had left its log. */
export function isStray(full: Full, runs: readonly Run[], fulls: readonly Full[]): boolean {
  const { index, record } = full;
  const writer = leaderOf(full);
  const before = runs.filter(({ first }) => first <= index);
  const own = before.filter((run) => run.writer === writer).map(({ last }) => last);
  const earlier = fulls.filter((other) => isUsable(other) && other.index <= index && leaderOf(other) !== writer);
  if (record?.leadership === undefined) {
    // Release 0.6.0 does not say what it found. After a later release's full, it is a rollback or an old image of the disks.
    const isOutdated = earlier.some((other) => other.record?.leadership !== undefined);
    const known = Math.max(0, ...own);
    return known < index && (known === 0 ? isOutdated : before.some(({ last }) => last > known));
  }
  const known = Math.max(record.leadership.foundIndex, ...own);
  return known < index && (before.some(({ last }) => last > known) || earlier.some((other) => other.index > known));
}

function leaderOf({ writer, record }: Full): string {
  return record?.leadership?.writer ?? writer;
}

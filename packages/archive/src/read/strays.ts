/**
 * Finds the fulls that may come from a copy of the cluster's disks. Where two writers' logs overlap, forks.ts compares them. But a writer
 * whose log is missing leaves only a full, which nothing can be compared with.
 */
import { type Full, isUsable } from './fulls.js';
import type { Run } from './runs.js';

/** Whether another leader went on from where the full's leader had found the timeline, or had left its log. */
export function isStray(full: Full, runs: readonly Run[], fulls: readonly Full[]): boolean {
  const { index } = full;
  const known = knownTo(full, runs);
  const others = fulls.filter((other) => isUsable(other) && leaderOf(other) !== leaderOf(full));
  // After a later release's full, one of release 0.6.0 comes from a rollback or from an old image of the disks.
  if (known === undefined)
    return others.some((other) => other.index <= index && other.record?.leadership !== undefined);
  if (known >= index) return false;
  const isRival = (other: Full): boolean =>
    other.index > known && (other.index <= index || (knownTo(other, runs) ?? index) < index);
  return runs.some(({ first, last }) => first <= index && last > known) || others.some(isRival);
}

/** The last index that the full's leader had found or uploaded. Release 0.6.0 does not say what it found. */
function knownTo(full: Full, runs: readonly Run[]): number | undefined {
  const own = runs.filter(({ writer, first }) => writer === leaderOf(full) && first <= full.index);
  const indexes = [...own.map(({ last }) => last), full.record?.leadership?.foundIndex ?? []].flat();
  return indexes.length === 0 ? undefined : Math.max(...indexes);
}

/** The writer of the log files of the full's leader. */
export function leaderOf({ writer, record }: Full): string {
  return record?.leadership?.writer ?? writer;
}

/** Advice for a lost majority: which member to keep, and what its backup lacks (docs/operating/lost-majority.md). */
import type { MemberStatus, SnapshotSummary } from '@quorate/replica';

type LogEnd = Pick<MemberStatus, 'name' | 'lastTerm' | 'lastIndex' | 'appliedIndex'>;

/**
 * Returns the member whose log has every acknowledged write that any of them has, or undefined if that cannot be told. Terms come first, as
 * in an election: a deposed leader may have the longest log, full of entries that were never committed.
 */
export function bestSurvivor<View extends LogEnd>(views: readonly View[]): View | undefined {
  if (views.length > 1 && views.some(({ lastTerm }) => lastTerm === undefined)) return undefined;
  return views.toSorted(
    (left, right) =>
      (right.lastTerm ?? 0) - (left.lastTerm ?? 0) ||
      right.lastIndex - left.lastIndex ||
      right.appliedIndex - left.appliedIndex,
  )[0];
}

/** `refusing` names a member that responded with an error. */
export function survivorRemark(best: LogEnd | undefined, refusing: string | undefined): string {
  if (refusing !== undefined) {
    return `the member to keep cannot be named, because ${refusing} runs but does not report its log, which may be the newest (docs/operating/lost-majority.md)`;
  }
  if (best === undefined) {
    return 'the member to keep cannot be named, because a release before 0.4.0 does not report the last term of its log';
  }
  return `if the unreachable members are lost for good, keep ${best.name}: it has the newest log of those that answer`;
}

/** Returns a warning if the member's log may have writes that its backup lacks. `view` is undefined if the member did not report it. */
export function backupWarning(backup: Pick<SnapshotSummary, 'index'>, view: LogEnd | undefined): string | undefined {
  if (view !== undefined && view.lastIndex <= backup.index) return undefined;
  const lack =
    view === undefined
      ? "the backup may lack the last entries of the member's log"
      : `the backup lacks the last ${view.lastIndex - backup.index} entries of the log of ${view.name}`;
  return `${lack}, which may be acknowledged writes. Keep the member's data directory: --force-new-cluster applies them (docs/operating/lost-majority.md)`;
}

/** Says what the backup of a surviving member lacks (docs/operating/emergencies/lost-majority.md). */
import { pluralize } from '@quorate/common/plural';
import type { SnapshotSummary } from '@quorate/member';
import type { MemberLogEnd } from '@quorate/server/common';

/**
 * Returns a warning if the member's log may have writes that its backup lacks. `view` is undefined if the member did
 * not report it.
 */
export function backupWarning(
  backup: Pick<SnapshotSummary, 'index'>,
  view: MemberLogEnd | undefined,
): string | undefined {
  if (view !== undefined && view.lastIndex <= backup.index) return undefined;
  const lack =
    view === undefined
      ? "the backup may be missing the last entries in the member's log"
      : `the backup is missing the last ${pluralize(view.lastIndex - backup.index, 'entry', 'entries')} in ${view.name}'s log`;
  return (
    `${lack}, which may include acknowledged writes. Keep the member's data directory: ` +
    '--force-new-cluster can recover them (docs/operating/emergencies/lost-majority.md)'
  );
}

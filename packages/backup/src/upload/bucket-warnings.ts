/**
 * Sets or clears the warnings in the backup's status after the leader has listed the bucket. None of them stops the
 * uploads.
 */
import { ArchiveError, catchArchiveError } from '../common/errors.js';
import type { TimelineRecord } from '../format/records.js';
import { type Catalog, readTimelines, type Timeline } from '../read/catalog.js';
import { type FullBackup, hasUnresolvedMismatch, isFinished, mismatchWarning } from '../read/full-backups.js';
import { inheritedSuspectBackups, missedWritesWarning, otherTimelines } from '../read/lineage.js';
import { recordedDamage } from '../read/restorable.js';
import type { LeaderContext } from './context.js';
import { futureTimestampWarning } from './log-notes.js';
import { foreignTimelineMessage } from './timeline-record.js';

const CLUSTER_DATA = "the cluster's data";
const AMBIGUITY_WARNING =
  'automatic restore at startup will fail until you delete the unwanted timeline with `quorate backup prune --timeline`';
const CHILD_WARNING = "continues this cluster's backup: a restored or copied cluster uses the same prefix";

/** `logEndMs` is the timestamp of the last uploaded entry. */
export function warnAboutOwnTimeline({ report, wallClock }: LeaderContext, timeline: Timeline, logEndMs: number): void {
  report.warn('clock', futureTimestampWarning(logEndMs, wallClock.dateMs()));
  report.warn('conflict', mismatchWarning(timeline.fulls.filter(hasUnresolvedMismatch), CLUSTER_DATA));
  report.warn('damage', recordedDamage(timeline).at(-1)?.message);
  report.warn('key', missingKeyWarning(timeline.fulls));
  report.warn('rehearsal', timeline.verificationWarning);
}

/**
 * Warns if another cluster has begun to use the same URL. Uploads go on, or any misconfigured cluster could end
 * another's backups.
 */
export async function warnAboutOtherTimelines(context: LeaderContext, own: TimelineRecord): Promise<void> {
  const { archive, requests, report } = context;
  const records = await requests.retry((signal) => catchArchiveError(readTimelines(archive, signal)));
  if (records instanceof ArchiveError) return report.warn('neighbours', records.message);
  const { unrelated, children } = otherTimelines(records, own);
  const warnings = [
    ...unrelated.map(foreignTimelineMessage),
    ...children.map((id) => `timeline ${id} ${CHILD_WARNING}`),
  ];
  report.warn('neighbours', warnings[0]);
}

/** Warns of problems that a restore would meet in the timelines from which `own` descends. */
export function warnAboutAncestors(
  { report }: LeaderContext,
  catalog: Catalog,
  own: TimelineRecord,
  parent: Timeline | undefined,
  restoreError: ArchiveError | undefined,
): void {
  const others = catalog.timelines.filter(({ id }) => id !== own.id);
  const isAmbiguous = restoreError?.kind === 'ambiguous';
  report.warn(
    'choice',
    isAmbiguous ? `${AMBIGUITY_WARNING}: ${restoreError.message}` : missedWritesWarning(catalog, own),
  );

  report.warn('parent-key', missingKeyWarning(parent?.fulls.filter(isFinished).slice(-1) ?? []));
  report.warn('parent-damage', others.flatMap(recordedDamage).at(-1)?.message);
  report.warn('parent-conflict', mismatchWarning(inheritedSuspectBackups(catalog, own), CLUSTER_DATA));
}

/** Returns a warning if the member's keys cannot decrypt one of the full backups. */
function missingKeyWarning(fulls: readonly FullBackup[]): string | undefined {
  const problem = fulls.findLast((full) => full.problem?.kind === 'wrong-key')?.problem;
  return (
    problem &&
    `${problem.message}: newer files need this member's key, so keep both keys safe, and list both in the key file`
  );
}

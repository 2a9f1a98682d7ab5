/**
 * A new leader's first steps: it finds the timeline's last files in the bucket, checks that its own cluster wrote them,
 * and resumes after them.
 *
 * - If the timeline or its ancestor is encrypted, a leader without a key is `refused`, because its next full backup
 *   would be plain text.
 * - If the leader has only other keys, it warns, uploads the last entries again, and takes a full backup. A reader with
 *   both keys then sees whether the logs agree.
 * - If a timeline that is not new has left no trace, the disk may not be mounted. The leader begins the timeline anew,
 *   and warns until it restarts or the older files are back.
 * - If the bucket has less than a member knows to be uploaded, the URL leads to an older directory or another S3
 *   server. The leader goes on from there, and warns until it restarts.
 */

import type { Entry } from '@quorate/raft';
import { decodeDateEntry } from '@quorate/replica';
import { ArchiveError } from '../common/errors.js';
import { recordAutoBranch, recordUnprovenOrigin } from '../format/notes.js';
import type { TimelineRecord } from '../format/records.js';
import { readTimelines, type Timeline } from '../read/catalog.js';
import { isUsable } from '../read/full-backups.js';
import { otherTimelines } from '../read/lineage.js';
import { type LocalHistory, ownerOf, readTail, type TimelineTail } from '../read/ownership.js';
import type { LeaderContext } from './context.js';
import { checkForOlderBackup, destinationWarning } from './destination.js';
import { gapMessage, isInMemory, LogUpload, reuploadLastEntries } from './log-upload.js';
import { savedUpload } from './progress-file.js';
import { ensureTimelineRecord, findTail, MISSING_KEY_PROBLEM, type NoTimelineRecord } from './timeline-record.js';

const STORAGE_NOT_SHARED_WARNING =
  "the previous leader's files are missing: check that all members use the same backup storage";

/** A timeline that the leader may continue. */
export interface AcceptedTimeline {
  readonly kind: 'accepted';
  readonly record: TimelineRecord;
  readonly tail: TimelineTail;
  /** False if a cluster on cloned disks could have written the same files. */
  readonly isOriginProven: boolean;
}

/** `shared`: the timeline has files that a clone of this cluster has written. */
type TakeoverResult =
  | AcceptedTimeline
  | NoTimelineRecord
  | { readonly kind: 'shared'; readonly record: TimelineRecord };

/**
 * How a new leader resumes: by continuing the log, or with a full backup. `gap` says why some revisions cannot be
 * restored, if that is so.
 */
export type ResumePlan = { readonly gap?: string | undefined } & (
  | { readonly kind: 'continue'; readonly log: LogUpload; readonly writer: string }
  | { readonly kind: 'full-first'; readonly log?: LogUpload | undefined; readonly timeMsMin: number }
);

/**
 * Decides whether this leader may continue the timeline. It writes nothing if the timeline's record exists, so it needs
 * no free space.
 */
export async function takeOver(context: LeaderContext): Promise<TakeoverResult> {
  const { replica, archive, requests, report } = context;
  await checkForOlderBackup(context);
  const found = await requests.retry((signal) => ensureTimelineRecord(context, signal));
  // The warning is logged now, because the first uploads make an empty or older backup look current.
  report.warn('destination', destinationWarning(context));
  context.changed();
  if (found.kind !== 'recorded') return found;

  const { record } = found;
  const tail = await requests.retry((signal) => findTail(archive, record.id, replica.state.appliedIndex, signal));
  if (tail.file instanceof ArchiveError && tail.file.kind === 'wrong-key' && archive.keyId === undefined) {
    return { kind: 'refused', problem: MISSING_KEY_PROBLEM };
  }

  const own = { ...localHistory(context), heardWriter: report.writer, saved: savedUpload(context.lastSeen?.seen) };
  const owner = await requests.retry((signal) => ownerOf(archive, tail, own, signal));
  return owner === 'copy'
    ? { kind: 'shared', record }
    : { kind: 'accepted', record, tail, isOriginProven: owner === 'own' };
}

/** Whether a clone of this cluster, and not an earlier leader, wrote the newest files that are not this leader's. */
export async function hasFilesOfClone(context: LeaderContext, { id, runs, fulls }: Timeline): Promise<boolean> {
  const { archive, requests, leadership } = context;
  const isByOtherWriter = ({ writer }: { readonly writer: string }): boolean => !leadership.writers.includes(writer);
  const [newestRun] = runs.filter(isByOtherWriter).toSorted((one, other) => other.last - one.last);
  return await requests.retry(async (signal) => {
    const tail = await readTail(archive, newestRun?.lastFile, fulls.filter(isByOtherWriter), signal);
    const owner = await ownerOf(archive, tail, localHistory(context), signal);
    if (owner === 'unproven') await recordUnprovenOrigin(archive, id, tail.lastIndex, signal);
    return owner === 'copy';
  });
}

function localHistory({ replica, wallClock }: LeaderContext): LocalHistory {
  const entryAt = (index: number): Entry | undefined =>
    isInMemory(replica, index) ? replica.raft.core.log.entry(index) : undefined;
  return {
    appliedIndex: () => replica.state.appliedIndex,
    termAt: (index) => replica.raft.entryTerm(index),
    dataAt: (index) => entryAt(index)?.data,
    dateAt: (index) => {
      const entry = entryAt(index);
      const second = entry?.type === 'normal' ? decodeDateEntry(entry.data) : undefined;
      return second === undefined ? undefined : second * 1000;
    },
    nowMs: () => wallClock.dateMs(),
  };
}

/** Writes the marker files that must precede this leader's uploads, and returns where the uploads resume. */
export async function resume(
  context: LeaderContext,
  { record, tail, isOriginProven }: AcceptedTimeline,
): Promise<ResumePlan> {
  const { archive, requests, report } = context;
  // A clone of the cluster may have written the earlier files. Unless that is recorded, the next leader would recognise
  // this leader's files, and trust all before them.
  if (!isOriginProven) {
    await requests.retry((signal) => recordUnprovenOrigin(archive, record.id, tail.lastIndex, signal));
  }

  if (tail.lastIndex === 0) {
    report.dates = {};
    // A cluster may start again after its timeline was replaced and pruned. A restore must not assume that the child
    // timelines supersede its new writes.
    await requests.retry(async (signal) => {
      const { children } = otherTimelines(await readTimelines(archive, signal), record);
      for (const child of children) await recordAutoBranch(archive, record.id, child, signal);
    });
  }

  return await planResume(context, record.id, tail);
}

/** Continues the last log file, or else the last full backup, if the entries that follow are still in memory. */
async function planResume(context: LeaderContext, id: string, tail: TimelineTail): Promise<ResumePlan> {
  const { replica, report } = context;
  const file = tail.file instanceof ArchiveError ? undefined : tail.file;
  const full = tail.fulls.findLast(isUsable)?.record;
  const index = tail.log?.last ?? 0;
  const timeMs = file?.marks.at(-1)?.timeMs ?? 0;

  if (file !== undefined && isInMemory(replica, index + 1)) {
    const { name, sha256, writer } = file;
    return { kind: 'continue', log: new LogUpload(context, id, { index, timeMs, file: { name, sha256 } }), writer };
  }

  if (tail.file instanceof ArchiveError && (full?.index ?? 0) < index) {
    if (tail.file.kind === 'wrong-key' && isInMemory(replica, index)) {
      return { kind: 'full-first', log: await reuploadLastEntries(context, id, index), timeMsMin: 0 };
    }
    return { kind: 'full-first', gap: tail.file.message, timeMsMin: 0 };
  }

  if (full !== undefined && isInMemory(replica, full.index + 1)) {
    const logged = tail.log?.last ?? tail.fulls.find(isUsable)?.index ?? full.index;
    const gap = logged < full.index ? gapMessage(logged) : undefined;
    return { kind: 'continue', log: new LogUpload(context, id, full), writer: full.writer, gap };
  }

  const last = Math.max(index, full?.index ?? 0);
  if (last > 0) return { kind: 'full-first', gap: gapMessage(last), timeMsMin: Math.max(timeMs, full?.timeMs ?? 0) };
  // If uploads were reported but no file is here, each member probably has its own local directory instead of a shared
  // one.
  return { kind: 'full-first', gap: report.uploadedIndex > 0 ? STORAGE_NOT_SHARED_WARNING : undefined, timeMsMin: 0 };
}

/**
 * Reads what the backup knows about a cluster's history and the cluster itself does not: wrong clocks, lost writes and
 * other clusters.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Archive,
  type Catalog,
  type ClockSkewNote,
  containsUpload,
  hasUnprovenOrigin,
  isPlausibleClockSkew,
  openArchive,
  REVISION_GAP,
  readCatalog,
  readNotes,
  readTimelines,
  type Timeline,
  type TimelineRecord,
} from '@quorate/backup';
import type { MemberStatus } from '@quorate/member';
import { backupOptions } from '@quorate/server/config';
import { type BucketFlags, bucketSettings, warn } from '../backup/bucket.js';
import type { CommandContext } from '../connection/client-command.js';
import { statusOf, UNVERIFIED_BACKUP_WARNING } from './from-backup.js';

/** Timeout for listing the bucket, so that it cannot stall an undo that only needs the cluster's history. */
const LISTING_TIMEOUT_MS = 5000;
/**
 * Timeout for the full listing, needed if the backup has several timelines, or files that no leader has checked against
 * its log.
 */
const CATALOG_TIMEOUT_MS = 60_000;
/** Milliseconds between status polls of a leader that is about to compare the backup with its log. */
const STATUS_POLL_MS = 100;

/** A restore or rollback at which the cluster lost log entries. They remain only in the backup's earlier timeline. */
export interface LostWrites {
  readonly timeMs: number;
  /** The highest revision that both timelines may have. Undefined if the earlier one is gone or unreadable. */
  readonly highestReusedRevision: number | undefined;
}

/**
 * Another cluster's history in the same backup: a timeline that is not an ancestor of this cluster's, or that grew
 * after this one branched off. Clients may have used that cluster instead.
 */
export interface CompetingTimeline extends Pick<TimelineRecord, 'id' | 'timeMs' | 'revision'> {
  readonly latestMs: number;
  readonly highestRevision: number;
}

export interface HistoryAnomalies {
  readonly forcedRestarts?: MemberStatus['forces'];
  readonly clockFaults?: readonly ClockSkewNote[];
  /** Restores and rollbacks that lost writes, newest first. */
  readonly losses?: readonly LostWrites[];
  readonly competingTimelines?: readonly CompetingTimeline[];
  /**
   * The point up to which no leader has checked the backup against its log. An earlier rollback would go undetected.
   */
  readonly unverifiedUntil?: Pick<TimelineRecord, 'timeMs' | 'revision'> | undefined;
  /** The reason why the backup cannot show a rollback. */
  readonly caveat?: string | undefined;
}

/**
 * Reads the backup's records of wrong clocks and lost writes. A bucket that is down must not stop an undo from the
 * history, so a failure is a warning.
 */
export async function findAnomalies(context: CommandContext, flags: BucketFlags): Promise<HistoryAnomalies> {
  const { io } = context;
  const signal = AbortSignal.timeout(LISTING_TIMEOUT_MS);
  let status = await statusOf(context).catch(() => undefined);
  const { forces } = status ?? {};

  try {
    const options = backupOptions(bucketSettings(io, flags));
    if (options === undefined) {
      const problem = status?.backup?.problem ?? status?.backup?.warning;
      if (problem !== undefined) {
        warn(io, [`cannot check the history for lost writes without the backup settings: ${problem}`]);
      }
      return { forcedRestarts: forces };
    }

    const archive = await openArchive(options, { mustExist: true, env: io.env });
    for (
      let polls = 0;
      status?.backup?.state === 'starting' && polls < LISTING_TIMEOUT_MS / STATUS_POLL_MS / 2;
      polls++
    ) {
      await sleep(STATUS_POLL_MS);
      status = await statusOf(context);
    }

    const { timeline, writer, uploadedIndex = 0 } = status?.backup ?? {};
    if (timeline === undefined) throw new Error('the member did not report a backup timeline');
    const own = await archive.readTimeline(timeline, signal);
    if (own === undefined) {
      return {
        forcedRestarts: forces,
        caveat: `cannot check the history for lost writes: ${archive.bucket.url} does not contain this cluster's timeline ${timeline}`,
      };
    }

    // The leader may be writing to another location, such as the mount point of an unmounted volume.
    const upload = { timeline, index: uploadedIndex, writer };
    const isCompared = uploadedIndex > 0 && (writer === undefined || (await containsUpload(archive, upload, signal)));
    return {
      forcedRestarts: forces,
      caveat: isCompared ? undefined : UNVERIFIED_BACKUP_WARNING,
      ...(await readAnomalies(archive, own, signal)),
    };
  } catch (error) {
    warn(io, [`cannot read the backup's records of clock errors and lost writes: ${(error as Error).message}`]);
    return {
      forcedRestarts: forces,
      caveat: status?.backup?.uploadedIndex === 0 ? UNVERIFIED_BACKUP_WARNING : undefined,
    };
  }
}

async function readAnomalies(archive: Archive, own: TimelineRecord, signal: AbortSignal): Promise<HistoryAnomalies> {
  const records = await readTimelines(archive, signal);
  // Collect the timeline's ancestors. A Set ends the loop even if forged records form a cycle.
  const lineage = new Set([own]);
  for (const one of lineage) lineage.add(records.find(({ id }) => id === one.parent?.timeline) ?? one);
  const ids = new Set([...lineage].flatMap(({ id, parent }) => [id, parent?.timeline ?? id]));

  const notes = await Promise.all([...ids].map((id) => readNotes(archive, id, signal)));
  const clocks = notes[0]?.clocks.filter((note) => isPlausibleClockSkew(note, own.timeMs)) ?? [];
  if (own.parent === undefined && records.length <= 1 && notes[0]?.unprovenIndex === 0) return { clockFaults: clocks };

  const unchosen = notes.flatMap((one) => one.autoBranches);
  try {
    const catalog = await readCatalog(archive, AbortSignal.timeout(CATALOG_TIMEOUT_MS), {});
    const others = catalog.timelines.filter(({ id }) => !ids.has(id));
    return {
      clockFaults: clocks,
      ...branchesOf(catalog, [...lineage], unchosen, others),
      unverifiedUntil: findUnverifiedEnd(catalog, ids),
    };
  } catch (error) {
    return {
      clockFaults: clocks,
      caveat: `cannot read the backup to check for lost writes: ${(error as Error).message}`,
    };
  }
}

function toCompetingTimeline(
  { id, latest, highestRevision }: Timeline,
  { timeMs, revision }: TimelineRecord,
): CompetingTimeline {
  return { id, timeMs, revision, latestMs: latest?.timeMs ?? timeMs, highestRevision };
}

function branchesOf(
  { timelines }: Catalog,
  lineage: readonly TimelineRecord[],
  unchosen: readonly string[],
  others: readonly Timeline[],
): Pick<HistoryAnomalies, 'losses' | 'competingTimelines'> {
  const losses: LostWrites[] = [];
  const competingTimelines = others.flatMap((other) =>
    other.record === undefined ? [] : [toCompetingTimeline(other, other.record)],
  );

  for (const record of lineage) {
    const { id, timeMs, revision, clusterId, parent: branch } = record;
    if (branch === undefined) continue;
    const parent = timelines.find((timeline) => timeline.id === branch.timeline);
    if (parent !== undefined && parent.lastIndex > branch.lastIndex) {
      competingTimelines.push(toCompetingTimeline(parent, record));
    }

    // A cluster on copied disks may branch only after writes of its own, so the indexes hide its loss. Only a note in
    // the backup shows it.
    if (branch.index >= branch.lastIndex && !unchosen.includes(id)) continue;
    const isRestored = !unchosen.includes(id) && parent?.record?.clusterId !== clusterId;
    const isRaised = isRestored && revision - (parent?.highestRevision ?? 0) > REVISION_GAP / 2;
    losses.push({ timeMs, highestReusedRevision: isRaised ? 0 : parent?.latest && parent.highestRevision });
  }

  return { losses, competingTimelines };
}

/** Returns the first full backup after the last files that a leader could not compare with its log. */
function findUnverifiedEnd({ timelines }: Catalog, ids: ReadonlySet<string>): HistoryAnomalies['unverifiedUntil'] {
  const timeline = timelines.findLast(({ id, notes }) => ids.has(id) && notes.unprovenIndex > 0);
  const full = timeline?.fulls.find((one) => one.record !== undefined && !hasUnprovenOrigin(one, timeline.notes));
  return timeline && (full?.record ?? { timeMs: Number.POSITIVE_INFINITY, revision: Number.POSITIVE_INFINITY });
}

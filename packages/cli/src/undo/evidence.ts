/** Reads what the backup knows about a cluster's history and the cluster itself does not: wrong clocks, lost writes and other clusters. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Archive, openArchive, readCatalog, readTimelines, type TimelineRecord } from '@quorate/archive';
import { type ClockNote, isEvidence, readNotes } from '@quorate/archive/format/notes';
import type { MemberStatus } from '@quorate/replica';
import { REVISION_GAP } from '@quorate/replica/rebuild/revision-gap';
import { backupOptions } from '@quorate/server/config/backup-settings';
import { type BucketFlags, bucketSettings, warn } from '../backup/bucket.js';
import type { Context } from '../connection/client-command.js';
import { statusOf, UNCOMPARED } from './from-backup.js';

/** Milliseconds for which the bucket may hold up an undo that has no other need of it. */
const LISTING_MS_MAX = 5000;
/** Milliseconds between looks at a leader that is about to compare the backup with its log. */
const STARTING_MS = 100;

/** A place where the cluster has left entries behind in an earlier timeline. */
export interface Loss {
  readonly timeMs: number;
  /** The highest revision that both timelines may have. */
  readonly reusedMax: number;
}

/** A timeline that is neither the cluster's own nor an ancestor. Clients may have used its cluster instead of this one. */
export interface Rival extends Pick<TimelineRecord, 'id' | 'timeMs' | 'revision'> {
  readonly latestMs: number;
  readonly highestRevision: number;
}

export interface Evidence {
  readonly forces?: MemberStatus['forces'];
  readonly clocks?: readonly ClockNote[];
  /** Newest first. */
  readonly losses?: readonly Loss[];
  readonly rivals?: readonly Rival[];
  /** The reason why a bucket that responds cannot show a rollback. */
  readonly doubt?: string | undefined;
}

/** A bucket that is down must not stop an undo from the history, so a failure is a warning. */
export async function evidenceOf(context: Context, flags: BucketFlags): Promise<Evidence> {
  const { io } = context;
  const signal = AbortSignal.timeout(LISTING_MS_MAX);
  let status = await statusOf(context).catch(() => undefined);
  const { forces } = status ?? {};
  try {
    const options = backupOptions(bucketSettings(io, flags));
    if (options === undefined) {
      const problem = status?.backup?.problem ?? status?.backup?.warning;
      if (problem !== undefined)
        warn(io, [`only the backup's settings show whether the history has lost writes: ${problem}`]);
      return { forces };
    }
    const archive = await openArchive(options, { mustExist: true, env: io.env });
    for (let looks = 0; status?.backup?.state === 'starting' && looks < LISTING_MS_MAX / STARTING_MS / 2; looks++) {
      await sleep(STARTING_MS);
      status = await statusOf(context);
    }
    const { timeline, uploadedIndex = 0 } = status?.backup ?? {};
    if (timeline === undefined) throw new Error('the member names no timeline of a backup');
    const own = await archive.readTimeline(timeline, signal);
    if (own === undefined)
      return {
        forces,
        doubt: `${archive.bucket.url} lacks timeline ${timeline}, which this cluster writes, so nothing shows whether the history has lost writes`,
      };
    return {
      forces,
      doubt: uploadedIndex === 0 ? UNCOMPARED : undefined,
      ...(await readEvidence(archive, own, signal)),
    };
  } catch (error) {
    warn(io, [`the backup's notes of wrong clocks and lost writes were not read: ${(error as Error).message}`]);
    return { forces };
  }
}

async function readEvidence(archive: Archive, own: TimelineRecord, signal: AbortSignal): Promise<Evidence> {
  const records = await readTimelines(archive, signal);
  // A set ends the loop even if forged records form a circle.
  const line = new Set([own]);
  for (const one of line) line.add(records.find(({ id }) => id === one.parent?.timeline) ?? one);
  const ids = new Set([...line].flatMap(({ id, parent }) => [id, parent?.timeline ?? id]));
  const notes = await Promise.all([...ids].map((id) => readNotes(archive, id, signal)));
  // The branch of a copy of the disks may lie after writes of its own, so only a note shows its loss.
  const lossy = [...line].filter(
    ({ id, parent }) =>
      parent !== undefined && (parent.index < parent.lastIndex || notes.some(({ unchosen }) => unchosen.includes(id))),
  );
  const others = records.filter(({ id }) => !ids.has(id));
  // The records count even if the catalog is too slow to give their extent.
  const catalog =
    lossy.length + others.length === 0 ? undefined : await readCatalog(archive, signal, {}).catch(() => undefined);
  const surveyOf = (id: string | undefined) => catalog?.timelines.find((timeline) => timeline.id === id);
  return {
    clocks: notes[0]?.clocks.filter((note) => isEvidence(note, own.timeMs)) ?? [],
    losses: lossy.map(({ timeMs, revision, parent }) => {
      const highest = surveyOf(parent?.timeline)?.highestRevision ?? revision;
      // A restore raises the revision far beyond those of its parent.
      return { timeMs, reusedMax: revision - highest > REVISION_GAP / 2 ? 0 : highest };
    }),
    rivals: others.map(({ id, timeMs, revision }) => {
      const { latest, highestRevision = Number.POSITIVE_INFINITY } = surveyOf(id) ?? {};
      return { id, timeMs, revision, latestMs: latest?.timeMs ?? (catalog ? timeMs : Date.now()), highestRevision };
    }),
  };
}

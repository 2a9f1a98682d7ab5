/**
 * Checks a moment of the history against the backup. A member forgets a wrong clock when it loads a snapshot, and a cluster that was forced or
 * rolled back does not know the writes that it has lost.
 */
import { type Archive, type Catalog, openArchive, readCatalog, type TimelineRecord } from '@quorate/archive';
import { type ClockNote, isEvidence, readNotes } from '@quorate/archive/format/notes';
import { REVISION_GAP } from '@quorate/replica/rebuild/revision-gap';
import { backupOptions } from '@quorate/server/config/backup-settings';
import { type BucketFlags, bucketSettings, warn } from '../backup/bucket.js';
import { CliFailure, EXIT } from '../common/io.js';
import { momentOf } from '../common/moment.js';
import type { Context } from '../connection/client-command.js';
import { BeforeHistory, revisionOf, WrongClock } from '../keys/past.js';
import { statusOf } from './from-backup.js';

/** Milliseconds for which the bucket may hold up an undo that has no other need of it. */
const LISTING_MS_MAX = 5000;
/** Milliseconds after a force for which somebody may still have a revision from before it in mind. */
const REMINDER_MS = 7 * 86_400_000;

/** Throws if the changes after `revision`, the history's revision at `timeMs`, may be older than that time, or if the history may lack some. */
export async function requireSoundClock(
  context: Context,
  flags: BucketFlags,
  timeMs: number,
  revision: number,
): Promise<void> {
  const quiet = { ...context, io: { ...context.io, err: () => {} } };
  // A member that refuses the note's time knows of that clock itself, and has already accepted `timeMs`.
  const revisionAt = (at: number): Promise<number | undefined> =>
    revisionOf(quiet, { at }).catch((error: unknown) => {
      if (error instanceof WrongClock) return undefined;
      throw error;
    });
  const { clocks = [], losses = [] } = await evidenceOf(context, flags);
  const lossMs = losses[0]?.timeMs ?? 0;
  if (timeMs < lossMs)
    throw new BeforeHistory(
      EXIT.failed,
      `the history lacks writes from before ${momentOf(lossMs)}, when the cluster was forced or rolled back`,
    );
  for (const { fromMs, untilMs } of clocks) {
    if (timeMs > untilMs) continue;
    // An earlier time is spoilt too, unless a change with a date outside the note comes first.
    if (timeMs <= fromMs && (await revisionAt(fromMs + 1000)) !== revision) continue;
    const note = `it showed ${momentOf(fromMs)} when changes were already dated ${momentOf(untilMs)}`;
    throw new CliFailure(
      EXIT.failed,
      `a member's clock is or was wrong: ${note}, so that time names no certain revision; use --revision`,
    );
  }
}

/** Warns if the revision may have named another state before a force or a rollback. Returns true if the backup shows that it has. */
export async function isReused(context: Context, flags: BucketFlags, revision: number): Promise<boolean> {
  const { forces = [] } = (await statusOf(context).catch(() => undefined)) ?? {};
  const { losses = [] } = await evidenceOf(context, flags);
  const loss = losses.find(({ timeMs, reusedMax }) => {
    const force = forces.findLast((one) => one.timeMs <= timeMs);
    return (force?.revision ?? 0) < revision && revision <= reusedMax;
  });
  const force = forces.findLast((one) => one.revision < revision && Date.now() - one.timeMs < REMINDER_MS);
  const sinceMs = (loss ?? force)?.timeMs;
  if (sinceMs !== undefined) {
    const cause = `the cluster was forced or rolled back at ${momentOf(sinceMs)}`;
    warn(context.io, [
      `${cause}, so revision ${revision} may have named another state before then; --at tells them apart`,
    ]);
  }
  return loss !== undefined;
}

/** A place where the cluster has left entries behind in an earlier timeline. */
interface Loss {
  readonly timeMs: number;
  /** The highest revision that both timelines may have. */
  readonly reusedMax: number;
}

interface Evidence {
  readonly clocks?: readonly ClockNote[];
  /** Newest first. */
  readonly losses?: readonly Loss[];
}

async function lossesOf(archive: Archive, own: TimelineRecord | undefined, signal: AbortSignal): Promise<Loss[]> {
  const seen = new Set<string>();
  const losses: Loss[] = [];
  let catalog: Catalog | undefined;
  for (let record = own; record?.parent !== undefined && !seen.has(record.id); ) {
    const { timeline, index, lastIndex } = record.parent;
    // The index of a copy of the disks may lie after writes of its own, so only the note shows its loss.
    if (index < lastIndex || (await readNotes(archive, timeline, signal)).unchosen.includes(record.id)) {
      // A loss counts even if the catalog is too slow to give its extent.
      catalog ??= await readCatalog(archive, signal, {}).catch(() => undefined);
      const highestRevision = catalog?.timelines.find(({ id }) => id === timeline)?.highestRevision;
      const highest = highestRevision ?? record.revision;
      // A restore raises the revision far beyond those of its parent.
      losses.push({ timeMs: record.timeMs, reusedMax: record.revision - highest > REVISION_GAP / 2 ? 0 : highest });
    }
    seen.add(record.id);
    record = await archive.readTimeline(timeline, signal).catch((error: unknown) => {
      if (losses.length === 0) throw error;
      return undefined;
    });
  }
  return losses;
}

/** A bucket that is down must not stop an undo from the history, so a failure is a warning. */
async function evidenceOf(context: Context, flags: BucketFlags): Promise<Evidence> {
  const { io } = context;
  try {
    const options = backupOptions(bucketSettings(io, flags));
    const timeline = options && (await statusOf(context))?.backup?.timeline;
    if (options !== undefined && timeline === undefined)
      warn(io, ['the member names no timeline of a backup, so nothing shows whether its history has lost writes']);
    if (options === undefined || timeline === undefined) return {};
    const archive = await openArchive(options, { mustExist: true, env: io.env });
    const signal = AbortSignal.timeout(LISTING_MS_MAX);
    const [{ clocks }, record] = await Promise.all([
      readNotes(archive, timeline, signal),
      archive.readTimeline(timeline, signal),
    ]);
    return {
      clocks: clocks.filter((note) => isEvidence(note, record?.timeMs ?? 0)),
      losses: await lossesOf(archive, record, signal),
    };
  } catch (error) {
    warn(io, [`the backup's notes of wrong clocks and lost writes were not read: ${(error as Error).message}`]);
    return {};
  }
}

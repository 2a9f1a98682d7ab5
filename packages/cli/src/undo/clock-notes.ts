/** Checks a time of the history against the backup's notes of wrong clocks. A member forgets a wrong clock when it loads a snapshot. */
import { openArchive } from '@quorate/archive';
import { type ClockNote, isEvidence, readNotes } from '@quorate/archive/format/notes';
import { backupOptions } from '@quorate/server/config/backup-settings';
import { type BucketFlags, bucketSettings, warn } from '../backup/bucket.js';
import { CliFailure, EXIT } from '../common/io.js';
import { momentOf } from '../common/moment.js';
import type { Context } from '../connection/client-command.js';
import { revisionOf, WrongClock } from '../keys/past.js';
import { statusOf } from './from-backup.js';

/** Milliseconds for which the bucket may hold up an undo that has no other need of it. */
const LISTING_MS_MAX = 5000;

/** Throws if the changes after `revision`, the history's revision at `timeMs`, may be older than that time. */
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
  for (const { fromMs, untilMs } of await notesOf(context, flags)) {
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

/** A bucket that is down must not stop an undo from the history, so a failure is a warning. */
async function notesOf(context: Context, flags: BucketFlags): Promise<readonly ClockNote[]> {
  const { io } = context;
  try {
    const options = backupOptions(bucketSettings(io, flags));
    const timeline = options && (await statusOf(context))?.backup?.timeline;
    if (options === undefined || timeline === undefined) return [];
    const archive = await openArchive(options, { mustExist: true, env: io.env });
    const signal = AbortSignal.timeout(LISTING_MS_MAX);
    const [{ clocks }, record] = await Promise.all([
      readNotes(archive, timeline, signal),
      archive.readTimeline(timeline, signal),
    ]);
    return clocks.filter((note) => isEvidence(note, record?.timeMs ?? 0));
  } catch (error) {
    warn(io, [`the backup's notes of wrong clocks were not read: ${(error as Error).message}`]);
    return [];
  }
}

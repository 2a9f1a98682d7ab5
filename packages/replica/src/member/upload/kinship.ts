/**
 * Decides whether the bucket's last files are this cluster's own, or those of a copy of its disks. Indexes, terms and the entries of an
 * election prove nothing, because two copies make the same ones.
 */
import {
  ArchiveError,
  asProblem,
  type FullRecord,
  isFinished,
  type LogFile,
  type LogRef,
  listFulls,
  noteUnproven,
  parseLogName,
  type Timeline,
  type TimelineRecord,
} from '@quorate/archive';
import { dateIn } from '../../core/state/command-version.js';
import type { LeaderContext } from './context.js';
import { contradicts, isAtHand } from './log-upload.js';
import { newestLog } from './survey.js';

const FILES_COMPARED_MAX = 100;

export type Kinship = 'own' | 'other' | 'unproven';

/** Compares the files from `last` backwards with this member's log, until one has a write. */
export async function kinshipOfLog(context: LeaderContext, last: LogFile): Promise<Kinship> {
  const { replica } = context;
  let file = last;
  for (let count = 1; !contradicts(file, replica); count += 1) {
    const hasDate = file.entries.some(
      ({ index, type, data }) => type === 'normal' && dateIn(data) !== undefined && isAtHand(replica, index),
    );
    if (hasDate) return 'own';
    const previous = parseLogName(file.previous?.name ?? '');
    if (previous === undefined || !isAtHand(replica, previous.last) || count === FILES_COMPARED_MAX) return 'unproven';
    const read = await readOrFault(context, previous);
    if (read instanceof ArchiveError) return 'unproven';
    file = read;
  }
  return 'other';
}

/** A file may be archived, which must not stop the uploads. */
export function readOrFault({ archive, attempts }: LeaderContext, log: LogRef): Promise<LogFile | ArchiveError> {
  return attempts.repeated((signal) => archive.readLog(log, signal).catch(asProblem));
}

export function isOfAnotherCopy(context: LeaderContext, full: FullRecord): boolean {
  const { raft, state } = context.replica;
  return (
    (raft.entryTerm(full.index) ?? full.term) !== full.term ||
    full.index > state.appliedIndex ||
    postdates(context, full)
  );
}

/** Whether this member's log has a write that the full would hold, but that was made after the full. Its disks were rolled back then. */
function postdates({ replica, calendar }: LeaderContext, full: FullRecord): boolean {
  const { log } = replica.raft.core;
  for (let index = Math.min(full.index, replica.state.appliedIndex); isAtHand(replica, index); index -= 1) {
    const { type, data } = log.entry(index);
    const second = type === 'normal' ? dateIn(data) : undefined;
    // A date in the future shows only that a clock was wrong.
    if (second !== undefined) return second * 1000 > full.timeMs && second * 1000 <= calendar.dateMs();
  }
  return false;
}

/**
 * Compares this member's log with the last files of other writers, as a takeover does, and notes if that proves nothing. Returns true if they
 * are those of another copy. A leader needs this when its files have vanished, because another disk may have been mounted.
 */
export async function isForeign(context: LeaderContext, timeline: Timeline, own: readonly string[]): Promise<boolean> {
  const { archive, attempts } = context;
  const run = timeline.runs
    .filter(({ writer }) => !own.includes(writer))
    .toSorted((one, other) => one.last - other.last)
    .at(-1);
  const full = timeline.fulls.findLast((one) => isFinished(one) && !own.includes(one.writer));
  const file = run && (await readOrFault(context, run.lastFile));
  const kinship = file === undefined || file instanceof ArchiveError ? 'unproven' : await kinshipOfLog(context, file);
  const last = Math.max(run?.last ?? 0, full?.index ?? 0);
  if (last === 0 || (kinship === 'own' && last === run?.last)) return false;
  if (kinship === 'other' || (full?.record !== undefined && isOfAnotherCopy(context, full.record))) return true;
  await attempts.repeated((signal) => noteUnproven(archive, timeline.id, last, signal));
  return false;
}

type Parent = NonNullable<TimelineRecord['parent']>;

/**
 * Takes a forced member's uncommitted entries out of its branch, unless the bucket has the same ones. A deposed leader may have a longer log
 * than the bucket, and the old cluster may have other writes at those indexes, now or later.
 */
export async function withoutOwnTail(context: LeaderContext, parent: Parent): Promise<Parent> {
  const { archive, attempts, replica } = context;
  const force = replica.state.directory.forces.find(({ index }) => index === parent.index);
  if (force === undefined || force.commitIndex >= parent.index) return parent;
  const log = await attempts.repeated((signal) => newestLog(archive, parent.timeline, force.commitIndex, signal));
  const full = (await attempts.repeated((signal) => listFulls(archive, parent.timeline, signal))).findLast(isFinished);
  const last = Math.max(log?.last ?? 0, full?.index ?? 0);
  if (last <= force.commitIndex && parent.lastIndex <= parent.index)
    return { ...parent, index: force.commitIndex, lastIndex: force.commitIndex };
  const file = log?.last === last ? await readOrFault(context, log) : undefined;
  const term =
    file === undefined ? full?.record?.term : file instanceof ArchiveError ? undefined : file.entries.at(-1)?.term;
  // The last term proves as much as the entry's own, because a leader's entries follow one log.
  const isShared = last <= parent.index && term === (replica.raft.entryTerm(last) ?? force.lastTerm);
  // An end that was noted at the branch prevails, because the parent may have grown or lost files since.
  const lastIndex = parent.lastIndex > parent.index ? parent.lastIndex : Math.min(last, parent.index);
  return { ...parent, index: isShared ? Math.max(last, force.commitIndex) : force.commitIndex, lastIndex };
}

/**
 * Tells two histories apart that have the same cluster id and member ids [M9].
 *
 * Members of a static cluster derive their ids from their list, so that they agree without talking to each other. The ids repeat if a
 * majority loses its disks and bootstraps again, or if one backup is restored twice. The two logs then have different entries at the same
 * index and term, which Raft cannot notice.
 *
 * Each data directory has a random instance id, which the log records. A hello lists the directories that its sender knows. Two members
 * that know different directories for one member id belong to different histories, and refuse each other. A member that learns of
 * more directories checks its open connections again (tcp/network.ts).
 */
import type { MemberId } from '@quorate/raft';
import type { Directory } from './directory.js';
import { type Traced, unappliedPublications } from './peer-view.js';

/** Start of the instance id of a restored data directory. Random hexadecimal digits follow. */
export const RESTORED_PREFIX = 'restored-';
/** Maximum number of directories in a hello, whose size is limited. */
const MARKS_MAX = 9;
const MARK_DIGITS = 8;

/** A member's id, and a number that stands for its data directory. */
export interface DirectoryMark {
  readonly id: MemberId;
  readonly mark: number;
}

interface Self {
  readonly memberId: MemberId;
  /** Random id of this member's data directory. */
  readonly instance?: string | undefined;
  /** The data directory's id, if the member's id came from a list. */
  readonly directoryOfGivenId?: string | undefined;
}

interface Knowledge {
  readonly state: { readonly directory: Directory };
  readonly raft: Traced;
}

/**
 * The directories that a member knows, beginning with its own. Unapplied entries count, because the commit index may be stale
 * after a restart.
 */
export function directoryMarks(
  { memberId, instance = '', directoryOfGivenId = '' }: Self,
  { state, raft }: Knowledge,
): readonly DirectoryMark[] {
  // A member that drew its id at a join needs no mark of its own, and its `join` callback may have registered another instance id.
  const own = instance.startsWith(RESTORED_PREFIX) ? instance : directoryOfGivenId;
  const known = [{ id: memberId, instance: own }, ...state.directory.list(), ...unappliedPublications(raft)];
  const marks = new Map<MemberId, DirectoryMark>();
  for (const { id, instance: given = '' } of known) {
    if (marks.has(id) || given === '') continue;
    marks.set(id, { id, mark: Number.parseInt(given.slice(-MARK_DIGITS), 16) || 0 });
  }
  return [...marks.values()].slice(0, MARKS_MAX);
}

/** Whether the two lists name different directories for one member. */
export function isOtherHistory(own: readonly DirectoryMark[], theirs: readonly DirectoryMark[]): boolean {
  return own.some(({ id, mark }) => theirs.some((other) => other.id === id && other.mark !== mark));
}

/** Whether `now` names a directory that `before` does not. */
export function knowsMore(now: readonly DirectoryMark[], before: readonly DirectoryMark[]): boolean {
  return now.some(({ id, mark }) => !before.some((other) => other.id === id && other.mark === mark));
}

/** Whether the two lists name different directories for the member `id`. */
export function isDisputed(id: MemberId, own: readonly DirectoryMark[], theirs: readonly DirectoryMark[]): boolean {
  return isOtherHistory(
    own,
    theirs.filter((other) => other.id === id),
  );
}

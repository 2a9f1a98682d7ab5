/**
 * Tells two restores of one backup apart [M9].
 *
 * Members that restore the same backup with the same list derive the same ids, so that they agree without talking to each other. A second
 * attempt repeats those ids for another history, and a member left from the first attempt could win an election in the second.
 *
 * Each restored data directory has a random instance id, which its member publishes in the log. A hello lists the restored directories that
 * its sender knows. Two members that know different directories for one member id belong to different attempts, and refuse each other.
 */
import type { MemberId } from '@quorate/raft';
import type { Directory } from './directory.js';
import { type Traced, unappliedPublications } from './peer-view.js';

/** Start of the instance id of a restored data directory. Random hexadecimal digits follow. */
export const RESTORED_PREFIX = 'restored-';
/** Maximum number of directories in a hello, whose size is limited. */
const RESTORED_MARKS_MAX = 9;
const MARK_DIGITS = 8;

/** A member's id, and a number that stands for its restored data directory. */
export interface RestoredMark {
  readonly id: MemberId;
  readonly mark: number;
}

interface Self {
  readonly memberId: MemberId;
  /** Random id of this member's data directory. */
  readonly instance?: string | undefined;
}

interface Knowledge {
  readonly state: { readonly directory: Directory };
  readonly raft: Traced;
}

/**
 * The restored directories that a member knows, beginning with its own. Unapplied entries count, because the commit index may be stale
 * after a restart.
 */
export function restoredMarks({ memberId, instance = '' }: Self, { state, raft }: Knowledge): readonly RestoredMark[] {
  const known = [{ id: memberId, instance }, ...state.directory.list(), ...unappliedPublications(raft)];
  const marks = new Map<MemberId, RestoredMark>();
  for (const { id, instance: given = '' } of known) {
    if (marks.has(id) || !given.startsWith(RESTORED_PREFIX)) continue;
    marks.set(id, { id, mark: Number.parseInt(given.slice(-MARK_DIGITS), 16) || 0 });
  }
  return [...marks.values()].slice(0, RESTORED_MARKS_MAX);
}

/** Whether the two lists name different directories for one member. */
export function isOtherRestore(own: readonly RestoredMark[], theirs: readonly RestoredMark[]): boolean {
  return own.some(({ id, mark }) => theirs.some((other) => other.id === id && other.mark !== mark));
}

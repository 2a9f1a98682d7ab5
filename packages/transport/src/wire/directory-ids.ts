/**
 * The ids of data directories that members exchange in the handshake, to detect a peer from another bootstrap or
 * restore [M9].
 */
import type { MemberId } from '@quorate/raft';

/** A member's id, and the 32-bit id of its data directory (`mark`). */
export interface DirectoryId {
  readonly id: MemberId;
  readonly mark: number;
  /**
   * An applied index at which the member list had this member with this data directory. Absent if the pair was not
   * learned from the member list.
   */
  readonly listedAt?: number;
}

/** Lets the network check whether a peer shares this member's cluster history. */
export interface HistoryChecker {
  /** The data directory ids that the member knows. The result is the same array until that knowledge changes. */
  readonly marks: readonly DirectoryId[];
  /** Whether the sender of `theirs` has applied a change of the member list that this member's log cannot contain. */
  isForked(theirs: readonly DirectoryId[]): boolean;
}

/** Whether the two lists name different directories for one member. */
export function isOtherHistory(own: readonly DirectoryId[], theirs: readonly DirectoryId[]): boolean {
  return own.some(({ id, mark }) => theirs.some((other) => other.id === id && other.mark !== mark));
}

/** Whether the two lists name different directories for the member `id`. */
export function hasDirectoryMismatch(
  id: MemberId,
  own: readonly DirectoryId[],
  theirs: readonly DirectoryId[],
): boolean {
  return isOtherHistory(
    own,
    theirs.filter((other) => other.id === id),
  );
}

/**
 * Thrown when acknowledged entries are missing from the disk of this member or of other members. The member that
 * notices must stop.
 */
export class LostEntriesError extends Error {
  override readonly name = 'LostEntriesError';

  /** Creates the error for a member whose log lacks an entry that it has already acknowledged to the leader. */
  static here(commit: number, lastIndex: number): LostEntriesError {
    return new LostEntriesError(
      `this member has lost a part of its log: it had acknowledged entry ${commit}, and its log ends at ${lastIndex}, as if its data ` +
        'directory had been put back from an older copy; start it with an empty directory, so that it joins again and gets everything from the others',
    );
  }

  /** Creates the error for an entry that is committed on this member but missing from the elected leader's log. */
  static elsewhere(index: number): LostEntriesError {
    return new LostEntriesError(
      `other members have lost a part of their logs: entry ${index} is committed here, and the leader has another one in its place, as if a ` +
        'data directory had been put back from an older copy; writes that only this directory still has are lost to the cluster: keep the directory if ' +
        'you need them, and start this member with an empty one, so that it joins again and gets everything from the others',
    );
  }
}

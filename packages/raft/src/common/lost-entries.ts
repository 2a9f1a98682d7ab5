/**
 * Thrown when acknowledged entries are missing from the disk of this member or of other members. The member that
 * notices must stop.
 */
export class LostEntriesError extends Error {
  override readonly name = 'LostEntriesError';

  /** Creates the error for a member whose log lacks an entry that it has already acknowledged to the leader. */
  static here(commit: number, lastIndex: number): LostEntriesError {
    return new LostEntriesError(
      `this member has lost part of its log: it acknowledged entry ${commit}, but its log ends at ${lastIndex}. ` +
        'Its data directory may have been restored from an older copy. ' +
        'Move it aside, and start the member with an empty directory, so that it rejoins and gets all data from the other members',
    );
  }

  /** Creates the error for an entry that is committed on this member but missing from the elected leader's log. */
  static elsewhere(index: number): LostEntriesError {
    return new LostEntriesError(
      `other members have lost part of their logs: entry ${index} is committed here, but the leader has a different ` +
        'entry at that index. A data directory may have been restored from an older copy. Writes that exist only in ' +
        "this member's directory are lost to the cluster, so keep the directory if you need them. Start this member " +
        'with an empty directory, so that it rejoins and gets all data from the other members',
    );
  }
}

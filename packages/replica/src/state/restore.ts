/**
 * Turns a backup into the initial state of a new cluster.
 *
 * Keys, history, leases and cluster time are preserved. The member list is replaced, and the revision may be bumped.
 * The new log begins after a snapshot at RESTORED_INDEX and RESTORED_TERM. Each new member restores the same backup
 * into its own data directory, so all members start with identical committed state and no votes in later terms.
 *
 * The cluster and its members get new ids, so that no member of the former cluster is mistaken for a new one.
 */

import type { Platform } from '@quorate/io';
import { EMPTY_CONFIG, type SnapshotMetadata } from '@quorate/raft';
import type { WalBatch } from '@quorate/wal';
import type { RecordedMember } from '../members/member-list.js';
import { ReplicatedState } from './replicated-state.js';

const RESTORED_INDEX = 1;
const RESTORED_TERM = 1;

/**
 * Builds the restored state, with all `members` as voters. `raiseRevisionBy` is passed to raiseRevision(); if it
 * is 0, revisions and history stay unchanged.
 */
export function restoredState(
  platform: Platform,
  saved: ReplicatedState,
  members: readonly RecordedMember[],
  raiseRevisionBy: number,
): ReplicatedState {
  if (raiseRevisionBy > 0) saved.store.raiseRevision(raiseRevisionBy);
  const memberList = saved.memberList.restored(members, saved.appliedIndex);
  return new ReplicatedState(platform, saved.store, memberList, restoredPosition(members));
}

/** The position of the restored state in the new log. */
export function restoredPosition(members: readonly RecordedMember[]): SnapshotMetadata {
  const voters = members.map(({ id }) => id).toSorted((a, b) => a - b);
  return { index: RESTORED_INDEX, term: RESTORED_TERM, config: { ...EMPTY_CONFIG, voters } };
}

/** The new log's initial contents. Write them only after the restored snapshot is durable. */
export function restoredBatch(): WalBatch {
  return {
    hardState: { term: RESTORED_TERM, vote: 0, commit: RESTORED_INDEX },
    entries: [],
    reset: { index: RESTORED_INDEX, term: RESTORED_TERM },
    mustSync: true,
  };
}

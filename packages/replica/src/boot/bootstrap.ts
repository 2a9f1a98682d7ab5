/**
 * Initialises an empty data directory on a member's first start. The writes happen in this order:
 *
 * 1. The identity file, with the member's name and the data directory's instance id, but without cluster id and member
 *    id.
 * 2. The log, with cluster id and member id. A bootstrap member also writes its first entry.
 * 3. The identity file again, now with cluster id and member id.
 *
 * This order makes a lost log detectable: an identity file with both ids proves that the log once existed. A member
 * that has lost its log refuses to start (WalOptions.mustExist), because it has forgotten its votes and must not vote
 * again [B35].
 *
 * The bootstrap members of a static cluster all write identical first entries in term 1, derived only from the member
 * list. No member can have different entries at those indexes, so the entries count as committed without a leader. The
 * first election, in term 2, needs a majority as usual.
 */

import type { Disk, DiskDone, Platform } from '@quorate/io';
import { type ConfigChange, encodeConfigChange, type MemberId } from '@quorate/raft';
import { type Identity, recoverWal, WAL_DIRECTORY, type Wal, type WalBatch, writeIdentity } from '@quorate/wal';
import { encodeMembers, type RecordedMember } from '../members/member-list.js';
import { dialAddress } from '../members/peer-urls.js';

export interface DirectoryIo {
  readonly disk: Disk;
  readonly platform: Platform;
}

/** The details that a cluster's creator records about itself in the member list. */
export interface InitialMemberDetails {
  readonly name: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
}

/** Builds the first log entry of a single-member cluster: a committed configuration that contains only that member. */
export function bootstrapBatch(memberId: MemberId, initialMember: InitialMemberDetails, instance: string): WalBatch {
  const member = { id: memberId, ...initialMember, instance, promoteWhenCaughtUp: false };
  const data = encodeConfigChange({
    changes: [{ type: 'add-voter', member: memberId }],
    transition: 'auto',
    context: encodeMembers([member]),
  });
  return {
    hardState: { term: 1, vote: 0, commit: 1 },
    entries: [{ index: 1, term: 1, type: 'config', data }],
    reset: undefined,
    mustSync: true,
  };
}

/** One of the bootstrap members of a static cluster. */
export interface FoundingMember {
  readonly id: MemberId;
  readonly name: string;
  /** Peer URLs in sorted order. */
  readonly peerUrls: readonly string[];
}

/** Builds a bootstrap member's initial record in the member list. The member publishes its own details later. */
export function initialMemberRecord({ id, name, peerUrls }: FoundingMember): RecordedMember {
  const peerAddress = dialAddress(peerUrls[0] ?? '') ?? '';
  return {
    id,
    name,
    peerAddress,
    clientAddress: '',
    instance: '',
    promoteWhenCaughtUp: false,
    peerUrls,
    clientUrls: [],
  };
}

/**
 * Builds the first log entries of a static cluster: one committed configuration entry per member, in term 1, ordered by
 * member id. The bytes must never change between releases, because a member that bootstraps much later, on a newer
 * release, must write the same entries.
 */
export function staticBootstrapBatch(members: readonly FoundingMember[]): WalBatch {
  const entries = members
    .toSorted((a, b) => a.id - b.id)
    .map((member, position) => {
      const change: ConfigChange = {
        changes: [{ type: 'add-voter', member: member.id }],
        transition: 'auto',
        context: encodeMembers([initialMemberRecord(member)]),
      };
      return { index: position + 1, term: 1, type: 'config' as const, data: encodeConfigChange(change) };
    });
  return { hardState: { term: 1, vote: 0, commit: entries.length }, entries, reset: undefined, mustSync: true };
}

/**
 * Initialises the data directory: creates the log, containing `batch` if given, then writes `identity`. Any log left by
 * an earlier attempt is deleted first, which is safe because none of its entries were acknowledged.
 */
export function initialiseDirectory(
  io: DirectoryIo,
  identity: Identity,
  segmentBytes: number,
  batch: WalBatch | undefined,
  done: DiskDone,
): void {
  const { disk, platform } = io;
  const leftovers = disk.list(WAL_DIRECTORY).map((file) => `${WAL_DIRECTORY}/${file}`);

  const saveIdentity = unlessFailed(done, () => writeIdentity(disk, platform, identity, done));
  const makeLog = unlessFailed(done, () => {
    const wal = emptyLog(io, identity, segmentBytes);
    const close = unlessFailed(done, () => wal.close(saveIdentity));
    const fill = batch === undefined ? close : unlessFailed(done, () => wal.append(batch, close));
    wal.whenStarted(fill);
  });

  const removeNext: DiskDone = unlessFailed(done, () => {
    const leftover = leftovers.shift();
    if (leftover === undefined) makeLog(undefined);
    else disk.remove(leftover, removeNext);
  });
  removeNext(undefined);
}

function emptyLog(io: DirectoryIo, { clusterId, memberId }: Identity, segmentBytes: number): Wal {
  const options = { clusterId, memberId, segmentBytes };
  const recovery = recoverWal(io.disk, io.platform, options, { index: 0, term: 0 });
  let step = recovery.next();
  while (step.done !== true) step = recovery.next();
  return step.value.wal;
}

function unlessFailed(done: DiskDone, next: () => void): DiskDone {
  return (error) => (error === undefined ? next() : done(error));
}

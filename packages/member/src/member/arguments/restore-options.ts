/** Validates the options of restore() and builds a restore plan, before anything is written. */

import { MemberList, type RecordedMember } from '@quorate/replica';
import { type Check, checks, isObject } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { parseAddress } from '@quorate/transport/tcp';
import { SEGMENT_BYTES_DEFAULT } from '@quorate/wal';
import { randomId } from '../interface/data-directory.js';
import { memberName, publishedAddress, publishedUrls, requireMembersFit } from './kinds.js';
import { directoryPath, segmentBytes as segmentSize } from './options.js';

/** Bytes of a snapshot: all at once, or as a stream of pieces. */
export type SavedState = AsyncIterable<Uint8Array> | Iterable<Uint8Array> | Uint8Array;

export interface RestoredMember {
  /** Id of the member. Default: a random id, which works only for a single-member cluster. */
  readonly id?: number | undefined;
  readonly name: string;
  /** host:port at which other members reach this one; '' for a single-member cluster that opens no port. */
  readonly peerAddress: string;
  readonly clientAddress?: string | undefined;
  readonly peerUrls?: readonly string[] | undefined;
  readonly clientUrls?: readonly string[] | undefined;
}

export interface RestoreOptions {
  readonly source: SavedState;
  /** Data directory to write; made if it does not exist. It must be empty. */
  readonly dir: string;
  /**
   * Name of the member that will use this data directory; it must be listed in `members`. Default 'default', as for
   * open().
   */
  readonly name?: string | undefined;
  /**
   * All members of the new cluster. Every member must be restored from the same snapshot, with the same member list and
   * ids. Default: a single member, named by the `name` option.
   */
  readonly members?: readonly RestoredMember[] | undefined;
  /**
   * Id of the new cluster. Must be the same on all members and differ from the old id. Default: random (single-member
   * clusters only).
   */
  readonly clusterId?: number | undefined;
  /**
   * Amount to add to the snapshot's revision. By default, the revision rises by at least a billion, and to at least the
   * number of microseconds since 2025, so that fencing tokens keep rising. For a file that etcd wrote, the default
   * is 0. A restore of several members has no default for other files, and needs the same amount on all members.
   *
   * A nonzero amount also marks all earlier revisions as compacted. 0 keeps the history, but gives out the
   * old cluster's later revisions again.
   */
  readonly bumpRevision?: number | undefined;
  readonly segmentBytes?: number | undefined;
  /** Whether to require the trailing SHA-256 checksum that backups have. Default false. */
  readonly requireDigest?: boolean | undefined;
}

/** Validates the snapshot argument, and returns an iterable that validates each chunk as it is read. */
export const savedState: Check<SavedState> = (name, value) => {
  if (value instanceof Uint8Array) return value;
  const { [Symbol.iterator]: pieces, [Symbol.asyncIterator]: laterPieces } = (value ?? {}) as Iterable<Uint8Array> &
    AsyncIterable<Uint8Array>;
  const isIterable = (isObject(value) || Array.isArray(value)) && typeof (laterPieces ?? pieces) === 'function';
  if (!isIterable) throw checks.invalidValue(name, value, 'an iterable of Uint8Arrays, such as a stream');
  return checkedPieces(name, value as Exclude<SavedState, Uint8Array>);
};

async function* checkedPieces(name: string, source: Exclude<SavedState, Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const piece of source) yield checks.uint8Array(`a chunk of ${name}`, piece);
}

const restoredMember = checks.record<RestoredMember>({
  id: checks.optional(checks.integer(1)),
  name: memberName,
  peerAddress: publishedAddress,
  clientAddress: checks.optional(publishedAddress),
  peerUrls: checks.optional(publishedUrls),
  clientUrls: checks.optional(publishedUrls),
});

const restoreOptions = checks.record<RestoreOptions>({
  source: savedState,
  dir: directoryPath,
  name: checks.optional(memberName),
  members: checks.optional(checks.listOf(restoredMember, 'a list of members')),
  clusterId: checks.optional(checks.integer(1)),
  bumpRevision: checks.optional(checks.integer(0)),
  segmentBytes: checks.optional(segmentSize),
  requireDigest: checks.optional(checks.flag),
});

/** The restore options, validated and with defaults filled in. */
export interface CheckedRestore {
  readonly source: SavedState;
  readonly dir: string;
  readonly name: string;
  readonly clusterId: number;
  readonly memberId: number;
  readonly members: readonly RecordedMember[];
  readonly bumpRevision: number | undefined;
  readonly segmentBytes: number;
  readonly requireDigest: boolean;
}

/**
 * Validates the options of restore() and fills in the defaults. Throws a StoreError `invalid-argument` if an option
 * or the member list is invalid.
 */
export function planRestore(given: RestoreOptions): CheckedRestore {
  const options = restoreOptions('', given);
  const { source, dir, name = 'default', bumpRevision, segmentBytes = SEGMENT_BYTES_DEFAULT } = options;
  const { members = [{ name, peerAddress: '' }], requireDigest = false } = options;

  const own = members.findIndex((one) => one.name === name);
  if (own < 0) throw invalid(`option "members" must include the member being restored, "${name}"`);
  const isComplete = options.clusterId !== undefined && members.every((one) => one.id !== undefined);
  if (members.length > 1 && !isComplete) {
    throw invalid(
      'restoring a multi-member cluster requires "clusterId" and an id for each member; use the same ids on all members',
    );
  }

  const recorded = members.map(recordOf);
  for (const { name: one, peerAddress } of recorded) requireAddress(one, peerAddress);
  for (const field of ['name', 'id'] as const) {
    if (new Set(recorded.map((one) => one[field])).size < recorded.length) {
      throw invalid(`two members have the same ${field}`);
    }
  }

  const memberId = (recorded[own] as RecordedMember).id;
  const clusterId = options.clusterId ?? randomId();
  requireMembersFit(MemberList.of(recorded).encode().length);
  return { source, dir, name, clusterId, memberId, members: recorded, bumpRevision, segmentBytes, requireDigest };
}

function recordOf({
  id: given = randomId(),
  clientAddress = '',
  peerUrls,
  clientUrls,
  ...rest
}: RestoredMember): RecordedMember {
  // Leave `instance` empty. That field is the id of the member's data directory, which does not exist yet.
  return {
    ...rest,
    ...(peerUrls && { peerUrls }),
    ...(clientUrls && { clientUrls }),
    id: given,
    clientAddress,
    instance: '',
    promoteWhenCaughtUp: false,
  };
}

function requireAddress(name: string, peerAddress: string): void {
  try {
    if (peerAddress !== '') parseAddress(peerAddress);
  } catch {
    throw checks.invalidValue(
      `the peerAddress of "${name}"`,
      peerAddress,
      "host:port, or '' for a single-member cluster",
    );
  }
}

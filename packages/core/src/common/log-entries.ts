/**
 * Reads the first byte of a log entry, which holds the minimum cluster version needed to apply the entry. The code that raises the cluster
 * version is in versions/cluster-version.ts.
 */
import { readVarint, varintBytes, writeVarint } from '@quorate/common/integers';
import { INITIAL_CLUSTER_VERSION, SINCE } from '@quorate/store/model/features';
import type { VersionRange } from '@quorate/transport/wire';
import { checkEntryKind } from '../members/check-record.js';
import { PUBLICATION_TAG } from '../members/directory.js';
import { type Failure, failure } from './failure.js';

/** Returns the cluster version required to apply a normal entry. Address updates and a new leader's empty entry need only the initial one. */
export function versionOf(data: Uint8Array): number {
  const first = data[0] ?? INITIAL_CLUSTER_VERSION;
  return first === PUBLICATION_TAG ? INITIAL_CLUSTER_VERSION : first;
}

export function encodeRaise(version: number): Uint8Array {
  return Uint8Array.of(version);
}

/** Returns the target version of a cluster upgrade entry, or undefined for any other entry. */
export function raisedTo(data: Uint8Array): number | undefined {
  const version = versionOf(data);
  return data.length === 1 && version > INITIAL_CLUSTER_VERSION ? version : undefined;
}

/** Second byte of a date entry (time/date-entries.ts). No command has these flags. */
const DATE_TAG = 0xd0;
const DATE_OFFSET = 2;

/** Encodes a date entry: version u8 | DATE_TAG | seconds since 1970 varint. */
export function encodeDate(second: number): Uint8Array {
  const data = new Uint8Array(DATE_OFFSET + varintBytes(second));
  data.set([SINCE.revisionDates, DATE_TAG]);
  writeVarint(data, DATE_OFFSET, second);
  return data;
}

/** Returns the second in a date entry, or undefined for any other entry. */
export function dateIn(data: Uint8Array): number | undefined {
  if (data[0] !== SINCE.revisionDates || data[1] !== DATE_TAG) return undefined;
  const second = readVarint(data, DATE_OFFSET, data.length);
  return second < 0 ? undefined : second;
}

/** True if an entry is a store command. False for a new leader's empty entry, a member's name or address update, a version upgrade, a date or a check. */
export function containsCommand(data: Uint8Array): boolean {
  if (dateIn(data) !== undefined || checkEntryKind(data) !== undefined) return false;
  return data.length > 0 && data[0] !== PUBLICATION_TAG && raisedTo(data) === undefined;
}

/** Returns a failure if the cluster's version is newer than this program supports. */
export function outgrown(clusterVersion: number, { highest }: VersionRange): Failure | undefined {
  if (clusterVersion <= highest) return undefined;
  const reason = `the cluster is at version ${clusterVersion}, and this program knows ${highest} at most: start this member with a newer release`;
  return failure('data-folder', 'rejected', reason);
}

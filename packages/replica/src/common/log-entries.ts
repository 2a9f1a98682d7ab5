/**
 * The seven kinds of normal log entry, and how to distinguish them. Raft's configuration entries have a type of their
 * own.
 *
 *     kind           bytes           meaning                                       proposed in
 *     empty          none            a new leader's first entry                    packages/raft
 *     publication    FE JSON         updates the member list, e.g. an address      requests/admin-handler.ts and others
 *     version        version         raises the cluster version                    versions/cluster-version.ts
 *     date           06 D0 seconds   the wall-clock time of the following writes   time/date-entries.ts
 *     check          06 D1 01        every member hashes its state at this index   checks/coordinator.ts
 *     check-result   06 D2 JSON      the result of comparing those hashes          checks/coordinator.ts
 *     command        version ...     a write to the store                          requests/request-router.ts,
 *                                    (packages/state-machine/src/codec)                    store-tasks.ts
 *
 * Except in a publication, the first byte is the minimum cluster version needed to apply the entry.
 */
import { readVarint, varintBytes, writeVarint } from '@quorate/common/integers';
import { INITIAL_CLUSTER_VERSION, SINCE } from '@quorate/state-machine/model/features';
import type { VersionRange } from '@quorate/transport/wire';
import { type Failure, failure } from './failure.js';

export type EntryKind = 'empty' | 'publication' | 'version' | 'date' | 'check' | 'check-result' | 'command';

const PUBLICATION_TAG = 0xfe;
// These three tags are an entry's second byte. A command has its flags there, which never take these values.
const DATE_TAG = 0xd0;
const CHECK_TAG = 0xd1;
const CHECK_RESULT_TAG = 0xd2;
const DATE_OFFSET = 2;
/** Last byte of a check entry. A member of the previous release reports its state's origin only if it finds it. */
const WITH_ORIGINS = 1;
const JSON_PREFIXES: Readonly<Record<'publication' | 'check-result', readonly number[]>> = {
  publication: [PUBLICATION_TAG],
  'check-result': [SINCE.memberChecks, CHECK_RESULT_TAG],
};

/**
 * Classifies a normal entry. Bytes that match no other kind count as a command, which the store may still find
 * malformed.
 */
export function entryKind(data: Uint8Array): EntryKind {
  if (data.length === 0) return 'empty';
  if (isPublication(data)) return 'publication';
  if (data[0] === SINCE.memberChecks && data[1] === CHECK_TAG) return 'check';
  if (data[0] === SINCE.memberChecks && data[1] === CHECK_RESULT_TAG) return 'check-result';
  if (decodeVersionEntry(data) !== undefined) return 'version';
  return decodeDateEntry(data) === undefined ? 'command' : 'date';
}

export function isPublication(data: Uint8Array): boolean {
  return data[0] === PUBLICATION_TAG;
}

export function containsCommand(data: Uint8Array): boolean {
  return entryKind(data) === 'command';
}

/**
 * Returns the cluster version required to apply a normal entry. Address updates and a new leader's empty entry need
 * only the initial one.
 */
export function requiredVersionOf(data: Uint8Array): number {
  const first = data[0] ?? INITIAL_CLUSTER_VERSION;
  return first === PUBLICATION_TAG ? INITIAL_CLUSTER_VERSION : first;
}

export function encodeVersionEntry(version: number): Uint8Array {
  return Uint8Array.of(version);
}

/** Returns the target version of a cluster upgrade entry, or undefined for any other entry. */
export function decodeVersionEntry(data: Uint8Array): number | undefined {
  const version = requiredVersionOf(data);
  return data.length === 1 && version > INITIAL_CLUSTER_VERSION ? version : undefined;
}

/** Encodes a date entry, which records the wall-clock time: version u8 | DATE_TAG | seconds since 1970 varint. */
export function encodeDateEntry(second: number): Uint8Array {
  const data = new Uint8Array(DATE_OFFSET + varintBytes(second));
  data.set([SINCE.revisionDates, DATE_TAG]);
  writeVarint(data, DATE_OFFSET, second);
  return data;
}

/** Returns the Unix time in seconds of a date entry, or undefined for any other entry. */
export function decodeDateEntry(data: Uint8Array): number | undefined {
  if (data[0] !== SINCE.revisionDates || data[1] !== DATE_TAG) return undefined;
  const second = readVarint(data, DATE_OFFSET, data.length);
  return second < 0 ? undefined : second;
}

export function encodeCheck(): Uint8Array {
  return Uint8Array.of(SINCE.memberChecks, CHECK_TAG, WITH_ORIGINS);
}

export function encodeJsonEntry(kind: keyof typeof JSON_PREFIXES, value: object): Uint8Array {
  const prefix = JSON_PREFIXES[kind];
  const json = new TextEncoder().encode(JSON.stringify(value));
  const data = new Uint8Array(prefix.length + json.length);
  data.set(prefix);
  data.set(json, prefix.length);
  return data;
}

/** Returns the JSON bytes of an entry of this kind. */
export function jsonOfEntry(kind: keyof typeof JSON_PREFIXES, data: Uint8Array): Uint8Array {
  return data.subarray(JSON_PREFIXES[kind].length);
}

/** Returns a failure if the cluster's version is newer than this program supports. */
export function unsupportedVersionFailure(clusterVersion: number, { highest }: VersionRange): Failure | undefined {
  if (clusterVersion <= highest) return undefined;
  const reason = `the cluster is at version ${clusterVersion}, and this program knows ${highest} at most: start this member with a newer release`;
  return failure('data-folder', 'rejected', reason);
}

/**
 * The result of the latest comparison of the members' states, which the member list keeps. checks/ has the protocol.
 */
import type { ConfigState, MemberId } from '@quorate/raft';
import { hasShape, isInteger, isText, type JsonCheck, type JsonShape, parseWithShape } from '../common/json-shape.js';
import { encodeJsonEntry, entryKind, jsonOfEntry } from '../common/log-entries.js';

/** `equal`: compared, and the same. `different`: compared, and not the same. `not-checked`: not compared. */
export type CheckResult = 'equal' | 'different' | 'not-checked';

/** One member's result in a consistency check. */
export interface CheckedMember {
  readonly id: number;
  readonly name: string;
  /** If the hashes differ and no majority agrees, every member that sent a hash is `different`. */
  readonly result: CheckResult;
  /** CRC-32 of the member's whole state. Absent if the member sent none. */
  readonly hash?: number | undefined;
}

/** The outcome of a comparison of all members' states. */
export interface CheckStatus {
  /** `equal` only if every member, learners included, sent the same hash. */
  readonly result: CheckResult;
  /** Index of the log entry at which the members hashed their states. */
  readonly index: number;
  /** The store's revision at that entry. */
  readonly revision: number;
  /** The leader's wall-clock time at the start of the check, in milliseconds since 1970. */
  readonly dateMs: number;
  /** `dateMs` of the latest check whose result was `equal`. Absent if there has been none. */
  readonly equalDateMs?: number | undefined;
  readonly members: readonly CheckedMember[];
  /**
   * Number of independent witnesses for the hash that has the most. Members whose states are copies of one source, or
   * of an unknown one, are one witness together. Absent if the leader was too old to count them, or had nobody to
   * compare with.
   */
  readonly witnesses?: number | undefined;
  /** Ids of the present members that a majority has found to differ. These members refuse reads and writes. */
  readonly differing: readonly number[];
  /** Id of the one differing member that has been stopped for repair. Absent once the member has been replaced. */
  readonly stopped?: number | undefined;
}

export interface CheckRecord extends CheckStatus {
  /** The cluster version at the time of the check. */
  readonly clusterVersion: number;
}

const isResult: JsonCheck = (value) => value === 'equal' || value === 'different' || value === 'not-checked';
const MEMBER: JsonShape<CheckedMember> = { id: isInteger, name: isText, result: isResult, hash: [isInteger] };

export const CHECK_STATUS: JsonShape<CheckStatus> = {
  result: isResult,
  index: isInteger,
  revision: isInteger,
  dateMs: isInteger,
  equalDateMs: [isInteger],
  members: (value) => Array.isArray(value) && value.every((member) => hasShape(member, MEMBER)),
  witnesses: [isInteger],
  differing: (value) => Array.isArray(value) && value.every(isInteger),
  stopped: [isInteger],
};

export function encodeCheckResult(record: CheckRecord): Uint8Array {
  return encodeJsonEntry('check-result', record);
}

/** Returns undefined unless `data` is a well-formed result entry. */
export function decodeCheckResult(data: Uint8Array): CheckRecord | undefined {
  if (entryKind(data) !== 'check-result') return undefined;
  return parseWithShape<CheckRecord>(jsonOfEntry('check-result', data), { ...CHECK_STATUS, clusterVersion: isInteger });
}

/**
 * Removes former members from the list of divergent members. If only divergent voters remain, as after
 * `--force-new-cluster` on one of them, their state has become the cluster's, and the list is cleared.
 */
export function restrictToConfig(
  record: CheckRecord,
  { voters }: ConfigState,
  isMember: (id: MemberId) => boolean,
): CheckRecord {
  const hasHealthyVoter = voters.some((id) => !record.differing.includes(id));
  const differing = hasHealthyVoter ? record.differing.filter(isMember) : [];
  return { ...record, differing, stopped: differing.find((id) => id === record.stopped) };
}

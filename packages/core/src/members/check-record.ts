/**
 * The two log entries of a check, and the record of the latest check, which the member directory keeps (checks/ has the protocol).
 *
 *     check entry    06 D1 01       every member hashes its state at this index
 *     result entry   06 D2 JSON     replaces the record
 *
 * The last byte of a check entry asks for the origin of each state. Release 0.6.0 neither writes nor reads that byte.
 */
import type { ConfigState, MemberId } from '@quorate/raft';
import { SINCE } from '@quorate/store/model/features';
import { hasShape, isInteger, isText, type JsonCheck, type JsonShape, shaped } from '../common/json-shape.js';

/** `equal`: compared, and the same. `different`: compared, and not the same. `not-checked`: not compared. */
export type CheckResult = 'equal' | 'different' | 'not-checked';

/** One member's part in a check. */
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
  /** The leader's date at the start of the check, in milliseconds since 1970. */
  readonly dateMs: number;
  /** `dateMs` of the latest check whose result was `equal`. Absent if there has been none. */
  readonly equalDateMs?: number | undefined;
  readonly members: readonly CheckedMember[];
  /**
   * Number of independent witnesses for the hash that has the most. Members whose states are copies of one source, or of an unknown one,
   * are one witness together. Absent if the leader ran release 0.6.0, or had nobody to compare with.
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

const KIND_CHECK = 0xd1;
const KIND_RESULT = 0xd2;
const WITH_ORIGINS = 1;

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

export function encodeCheck(): Uint8Array {
  return Uint8Array.of(SINCE.memberChecks, KIND_CHECK, WITH_ORIGINS);
}

export function asksForOrigins(checkEntry: Uint8Array): boolean {
  return checkEntry[2] === WITH_ORIGINS;
}

export function encodeCheckResult(record: CheckRecord): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(record));
  const data = new Uint8Array(2 + json.length);
  data.set([SINCE.memberChecks, KIND_RESULT]);
  data.set(json, 2);
  return data;
}

/** Tells which of a check's two entries `data` is. Returns undefined for any other entry. */
export function checkEntryKind(data: Uint8Array): 'check' | 'result' | undefined {
  if (data[0] !== SINCE.memberChecks) return undefined;
  if (data[1] === KIND_CHECK) return 'check';
  return data[1] === KIND_RESULT ? 'result' : undefined;
}

/** Returns undefined unless `data` is a well-formed result entry. */
export function decodeCheckResult(data: Uint8Array): CheckRecord | undefined {
  if (checkEntryKind(data) !== 'result') return undefined;
  return shaped<CheckRecord>(data.subarray(2), { ...CHECK_STATUS, clusterVersion: isInteger });
}

/**
 * Drops the verdicts on members that have left. If only differing voters remain, as after `--force-new-cluster` on one of them, their
 * state has become the cluster's, and all verdicts end.
 */
export function withinConfig(
  record: CheckRecord,
  { voters }: ConfigState,
  isMember: (id: MemberId) => boolean,
): CheckRecord {
  const hasSoundVoter = voters.some((id) => !record.differing.includes(id));
  const differing = hasSoundVoter ? record.differing.filter(isMember) : [];
  return { ...record, differing, stopped: differing.find((id) => id === record.stopped) };
}

/**
 * The names of the files below a prefix (docs/internals/backup-format.md). Numbers are padded, so that a listing is in
 * numeric order.
 *
 * A log file's name starts with its last index. A listing that starts after an index thus has exactly the files with
 * later entries.
 */
import { assert } from '@quorate/common/assert';

/** Bytes of randomness in the id of a timeline or a writer. */
export const ID_BYTES = 8;
export const TIMELINES_FOLDER = 'timelines/';

const INDEX_DIGITS = 16;
const PART_DIGITS = 6;
const ID_PATTERN = /^[0-9a-f]{16}$/;
const TIMELINE_NAME_PATTERN = /^timelines\/([0-9a-f]{16})\.json$/;
const LOG_NAME_PATTERN = /^([0-9a-f]{16})\/log\/(\d{16})-(\d{16})-([0-9a-f]{16})$/;
const VERIFICATION_NAME_PATTERN = /^[0-9a-f]{16}\/verified\/\d{16}$/;
const FULL_BACKUP_NAME_PATTERN = /^([0-9a-f]{16})\/full\/(\d{16})-([0-9a-f]{16})\/(\d{6}|done|doubt|dispute)$/;

export interface LogFileRef {
  readonly timeline: string;
  /** The random id that the uploading leader chose for its term. */
  readonly writer: string;
  /** Indexes of the file's first and last entry. */
  readonly first: number;
  readonly last: number;
}

export interface FullBackupRef {
  readonly timeline: string;
  readonly writer: string;
  /** Index of the last entry that the full backup includes. */
  readonly index: number;
}

/** True for the id of a timeline or a writer: 16 hexadecimal digits in lower case. */
export function isId(text: unknown): text is string {
  return typeof text === 'string' && ID_PATTERN.test(text);
}

function checkedId(id: string): string {
  assert(isId(id), () => `${id} is not 16 hexadecimal digits`);
  return id;
}

function zeroPad(value: number, digits: number = INDEX_DIGITS): string {
  assert(Number.isSafeInteger(value) && value >= 0, () => `${value} cannot be part of a file's name`);
  return String(value).padStart(digits, '0');
}

export function timelineName(timeline: string): string {
  return `${TIMELINES_FOLDER}${checkedId(timeline)}.json`;
}

export function logFolder(timeline: string): string {
  return `${checkedId(timeline)}/log/`;
}

export function logName({ timeline, writer, first, last }: LogFileRef): string {
  return `${logFolder(timeline)}${zeroPad(last)}-${zeroPad(first)}-${checkedId(writer)}`;
}

/** A name that sorts after every log file that ends at or before `index`, and before all others. */
export function logListingStart(timeline: string, index: number): string {
  return `${logFolder(timeline)}${zeroPad(index + 1)}`;
}

export function fullBackupsFolder(timeline: string): string {
  return `${checkedId(timeline)}/full/`;
}

/** The name of a full backup, which is the folder of its files. */
export function fullBackupName({ timeline, writer, index }: FullBackupRef): string {
  return `${fullBackupsFolder(timeline)}${zeroPad(index)}-${checkedId(writer)}`;
}

/** Parts are numbered from 0. */
export function partName(full: FullBackupRef, part: number): string {
  return `${fullBackupName(full)}/${zeroPad(part, PART_DIGITS)}`;
}

export function manifestName(full: FullBackupRef): string {
  return `${fullBackupName(full)}/done`;
}

/**
 * Why a full backup's state may be wrong. `doubt`: the member that uploaded it differed from the majority in a
 * consistency check. `dispute`: two states differ, and it is unknown which is right.
 */
export type SuspectReason = 'doubt' | 'dispute';

export function suspectMarkerName(full: FullBackupRef, suspicion: SuspectReason): string {
  return `${fullBackupName(full)}/${suspicion}`;
}

export function verificationsFolder(timeline: string): string {
  return `${checkedId(timeline)}/verified/`;
}

export function verificationName(timeline: string, timeMs: number): string {
  return `${verificationsFolder(timeline)}${zeroPad(timeMs)}`;
}

export function isVerificationName(name: string): boolean {
  return VERIFICATION_NAME_PATTERN.test(name);
}

export function parseTimelineName(name: string): string | undefined {
  return TIMELINE_NAME_PATTERN.exec(name)?.[1];
}

export function parseLogName(name: string): LogFileRef | undefined {
  const [, timeline, last, first, writer] = LOG_NAME_PATTERN.exec(name) ?? [];
  if (timeline === undefined || writer === undefined) return undefined;
  const ref = { timeline, writer, first: Number(first), last: Number(last) };
  return ref.first >= 1 && ref.first <= ref.last && ref.last < Number.MAX_SAFE_INTEGER ? ref : undefined;
}

/** Parses the name of any file of a full backup. */
export function parseFullBackupName(name: string): FullBackupRef | undefined {
  const [, timeline, index, writer] = FULL_BACKUP_NAME_PATTERN.exec(name) ?? [];
  if (timeline === undefined || writer === undefined) return undefined;
  return Number(index) < Number.MAX_SAFE_INTEGER ? { timeline, writer, index: Number(index) } : undefined;
}

/**
 * The names of the files below a prefix (docs/internals/backup-format.md). Numbers are padded, so that a listing is in numeric order.
 *
 * A log file's name starts with its last index. A listing that starts after an index thus has exactly the files with later entries.
 */
import { assert } from '@quorate/common/assert';

/** Bytes of randomness in the id of a timeline or a writer. */
export const ID_BYTES = 8;
export const TIMELINES_FOLDER = 'timelines/';

const INDEX_DIGITS = 16;
const PART_DIGITS = 6;
const ID = /^[0-9a-f]{16}$/;
const TIMELINE = /^timelines\/([0-9a-f]{16})\.json$/;
const LOG = /^([0-9a-f]{16})\/log\/(\d{16})-(\d{16})-([0-9a-f]{16})$/;
const REHEARSAL = /^[0-9a-f]{16}\/verified\/\d{16}$/;
const FULL = /^([0-9a-f]{16})\/full\/(\d{16})-([0-9a-f]{16})\/(\d{6}|done|doubt|dispute)$/;

export interface LogRef {
  readonly timeline: string;
  /** The random id that the uploading leader chose for its term. */
  readonly writer: string;
  /** Indexes of the file's first and last entry. */
  readonly first: number;
  readonly last: number;
}

export interface FullRef {
  readonly timeline: string;
  readonly writer: string;
  /** Index of the last entry that the full backup includes. */
  readonly index: number;
}

/** True for the id of a timeline or a writer: 16 hexadecimal digits in lower case. */
export function isId(text: unknown): text is string {
  return typeof text === 'string' && ID.test(text);
}

function checked(id: string): string {
  assert(isId(id), () => `${id} is not 16 hexadecimal digits`);
  return id;
}

function padded(value: number, digits: number = INDEX_DIGITS): string {
  assert(Number.isSafeInteger(value) && value >= 0, () => `${value} cannot be part of a file's name`);
  return String(value).padStart(digits, '0');
}

export function timelineName(timeline: string): string {
  return `${TIMELINES_FOLDER}${checked(timeline)}.json`;
}

export function logFolder(timeline: string): string {
  return `${checked(timeline)}/log/`;
}

export function logName({ timeline, writer, first, last }: LogRef): string {
  return `${logFolder(timeline)}${padded(last)}-${padded(first)}-${checked(writer)}`;
}

/** A name that sorts after every log file that ends at or before `index`, and before all others. */
export function logsAfter(timeline: string, index: number): string {
  return `${logFolder(timeline)}${padded(index + 1)}`;
}

export function fullsFolder(timeline: string): string {
  return `${checked(timeline)}/full/`;
}

/** The name of a full backup, which is the folder of its files. */
export function fullName({ timeline, writer, index }: FullRef): string {
  return `${fullsFolder(timeline)}${padded(index)}-${checked(writer)}`;
}

/** Parts are numbered from 0. */
export function partName(full: FullRef, part: number): string {
  return `${fullName(full)}/${padded(part, PART_DIGITS)}`;
}

export function doneName(full: FullRef): string {
  return `${fullName(full)}/done`;
}

/**
 * Why a full backup's state may be wrong. `doubt`: the member that uploaded it differed from the majority in a consistency check.
 * `dispute`: two states differ, and it is unknown which is right.
 */
export type Suspicion = 'doubt' | 'dispute';

export function suspicionName(full: FullRef, suspicion: Suspicion): string {
  return `${fullName(full)}/${suspicion}`;
}

export function rehearsalsFolder(timeline: string): string {
  return `${checked(timeline)}/verified/`;
}

export function rehearsalName(timeline: string, timeMs: number): string {
  return `${rehearsalsFolder(timeline)}${padded(timeMs)}`;
}

export function isRehearsalName(name: string): boolean {
  return REHEARSAL.test(name);
}

export function parseTimelineName(name: string): string | undefined {
  return TIMELINE.exec(name)?.[1];
}

export function parseLogName(name: string): LogRef | undefined {
  const [, timeline, last, first, writer] = LOG.exec(name) ?? [];
  if (timeline === undefined || writer === undefined) return undefined;
  const ref = { timeline, writer, first: Number(first), last: Number(last) };
  return ref.first >= 1 && ref.first <= ref.last && ref.last < Number.MAX_SAFE_INTEGER ? ref : undefined;
}

/** Parses the name of any file of a full backup. */
export function parseFullName(name: string): FullRef | undefined {
  const [, timeline, index, writer] = FULL.exec(name) ?? [];
  if (timeline === undefined || writer === undefined) return undefined;
  return Number(index) < Number.MAX_SAFE_INTEGER ? { timeline, writer, index: Number(index) } : undefined;
}

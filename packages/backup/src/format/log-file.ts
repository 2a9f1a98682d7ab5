/**
 * The content of a log file: committed entries, and time marks that say when they were applied
 * (docs/internals/backup-format.md).
 */
import { assert } from '@quorate/common/assert';
import { ByteReader } from '@quorate/common/byte-reader';
import { varintBytes, writeVarint } from '@quorate/common/integers';
import { type BackupCodec, SLICE_BYTES } from '../common/codec.js';
import { damagedFileError } from '../common/errors.js';
import { type Moment, TIME_MS_MAX } from '../common/moment.js';
import { type LogFileRef, logName, parseLogName } from './names.js';

/** The limit of a log file's content. Files are usually far smaller, but one entry can be large. */
export const LOG_BYTES_MAX: number = 256 * 1024 * 1024;
export const LOG_ENTRIES_MAX: number = 1024 * 1024;

const ENTRIES_PER_YIELD = 8192;
const SHA256_BYTES = 32;

/** A committed entry. Raft's entries have this shape. */
export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly type: 'normal' | 'config';
  readonly data: Uint8Array;
}

/** Identifies a log file and its content. A SealedFile fits this type. */
export interface LogLink {
  readonly name: string;
  readonly sha256: string;
}

export interface LogContent {
  readonly clusterVersion: number;
  /** The file that this one continues or overlaps. Undefined if the uploader knows none, as after a gap. */
  readonly previous: LogLink | undefined;
  /** At least one entry, with consecutive indexes. */
  readonly entries: readonly LogEntry[];
  /** The revision and time at some of the entries, always including the last. Indexes rise, and times never fall. */
  readonly marks: readonly Moment[];
}

function validateTimeMarks(marks: readonly Moment[], { first, last }: LogFileRef): string | undefined {
  let before: Moment = { index: first - 1, revision: 0, timeMs: 0 };
  for (const mark of marks) {
    if (![mark.index, mark.revision, mark.timeMs].every(Number.isSafeInteger) || mark.timeMs > TIME_MS_MAX) {
      return `the time mark at index ${mark.index} contains a number that is out of range`;
    }
    if (mark.index <= before.index || mark.revision < before.revision || mark.timeMs < before.timeMs) {
      return `the time mark at index ${mark.index} is out of order`;
    }
    before = mark;
  }
  return before.index === last ? undefined : `the last time mark is not at the last entry, ${last}`;
}

function encodeHeader({ clusterVersion, previous, marks }: LogContent): Uint8Array {
  const link = previous && Buffer.concat([Buffer.from(previous.sha256, 'hex'), Buffer.from(previous.name)]);
  const numbers = [clusterVersion, marks.length, ...marks.flatMap((mark) => [mark.index, mark.revision, mark.timeMs])];
  numbers.push(link?.length ?? 0);
  const head = new Uint8Array(numbers.reduce((sum, number) => sum + varintBytes(number), link?.length ?? 0));
  const end = numbers.reduce((at, number) => writeVarint(head, at, number), 0);
  if (link !== undefined) head.set(link, end);
  return head;
}

export async function encodeLog(codec: BackupCodec, ref: LogFileRef, log: LogContent): Promise<Uint8Array> {
  const { entries, previous } = log;
  const problem = validateTimeMarks(log.marks, ref);
  assert(problem === undefined, problem ?? '');
  assert(
    previous === undefined || parseLogName(previous.name)?.timeline === ref.timeline,
    'a log file must link to a file in the same timeline',
  );

  const head = encodeHeader(log);
  let size = head.length;
  for (const { term, data } of entries) size += varintBytes(term) + 1 + varintBytes(data.length) + data.length;
  assert(size <= LOG_BYTES_MAX && entries.length <= LOG_ENTRIES_MAX, 'a log file is too large');

  const bytes = Buffer.allocUnsafeSlow(size);
  bytes.set(head);
  let at = head.length;

  let pausedAt = at;
  let next = ref.first;
  for (const { index, term, type, data } of entries) {
    assert(index === next++, 'the entries of a log file are not consecutive');
    at = writeVarint(bytes, at, term);
    bytes[at++] = type === 'config' ? 1 : 0;
    at = writeVarint(bytes, at, data.length);
    bytes.set(data, at);
    at += data.length;
    if ((next - ref.first) % ENTRIES_PER_YIELD === 0 || at - pausedAt >= SLICE_BYTES) {
      await codec.pause();
      pausedAt = at;
    }
  }
  return bytes;
}

function decodeLink(reader: ByteReader, ref: LogFileRef): LogLink | undefined {
  const link = Buffer.from(reader.bytes());
  if (link.length === 0) return undefined;
  const name = link.toString('latin1', SHA256_BYTES);
  if (parseLogName(name)?.timeline !== ref.timeline) {
    reader.fail('its predecessor is not a log file of the same timeline');
  }
  return { name, sha256: link.toString('hex', 0, SHA256_BYTES) };
}

/** The entries' data are views of `bytes`. */
export async function decodeLog(codec: BackupCodec, ref: LogFileRef, bytes: Uint8Array): Promise<LogContent> {
  const malformed = (problem: string): Error => damagedFileError(logName(ref), problem);
  const reader = new ByteReader({ malformed, truncated: () => malformed('its content is truncated') }, bytes);

  const count = ref.last - ref.first + 1;
  const clusterVersion = reader.varint();
  const markCount = reader.count(3, 'marks');
  if (count > LOG_ENTRIES_MAX || markCount > count) {
    reader.fail(`its header has invalid counts: ${count} entries and ${markCount} time marks`);
  }

  const marks = reader.items(markCount, () => ({
    index: reader.varint(),
    revision: reader.varint(),
    timeMs: reader.varint(),
  }));
  const problem = validateTimeMarks(marks, ref);
  if (problem !== undefined) reader.fail(problem);
  const previous = decodeLink(reader, ref);

  const entries: LogEntry[] = [];
  for (let index = ref.first; index <= ref.last; index++) {
    entries.push({ index, term: reader.varint(), type: reader.boolean() ? 'config' : 'normal', data: reader.bytes() });
    if (entries.length % ENTRIES_PER_YIELD === 0) await codec.pause();
  }
  reader.finish();
  return { clusterVersion, previous, entries, marks };
}

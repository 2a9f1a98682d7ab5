/** Writes made-up histories into an archive. Entry N has revision 2N, and is marked at second N. */

import { MemoryBucket } from '../src/bucket/memory-bucket.js';
import type { Moment } from '../src/common/moment.js';
import { Archive } from '../src/format/archive.js';
import { BackupKey } from '../src/format/keys.js';
import type { LogEntry, LogLink } from '../src/format/log-file.js';
import type { TimelineRecord } from '../src/format/records.js';
import { readCatalog } from '../src/read/catalog.js';
import type { ArchiveReadOptions, RestoreTarget } from '../src/read/plan.js';
import { RestoreReader } from '../src/read/restore-reader.js';

export const KEY: BackupKey = new BackupKey(Buffer.alloc(32, 1));
export const OTHER_KEY: BackupKey = new BackupKey(Buffer.alloc(32, 2));
export const LATEST: RestoreTarget = { kind: 'latest' };

export const id = (digit: string): string => digit.repeat(16);
export const at = (second: number): RestoreTarget => ({ kind: 'time', timeMs: second * 1000 });
export const momentAt = (index: number): Moment => ({ index, revision: 2 * index, timeMs: index * 1000 });

export function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_item, offset) => first + offset);
}

export function inMemory(
  keys: readonly BackupKey[] = [KEY],
  bucket: MemoryBucket = new MemoryBucket(),
): { archive: Archive; bucket: MemoryBucket } {
  return { archive: new Archive({ bucket, keys, isInline: true }), bucket };
}

export function timelineOf(digit: string, fields: Partial<TimelineRecord> = {}): TimelineRecord {
  return { id: id(digit), clusterId: 7, parent: undefined, timeMs: 0, revision: 0, ...fields };
}

export class Writer {
  readonly id: string;
  previous: LogLink | undefined;
  term = 1;
  /** The text of an entry. A clone has other texts. */
  textOf: (index: number) => string = (index) => `secret ${index}`;
  momentAt: (index: number) => Moment = momentAt;
  readonly #archive: Archive;
  readonly #timeline: TimelineRecord;

  constructor(archive: Archive, digit = 'a', timeline: TimelineRecord = timelineOf('1')) {
    this.#archive = archive;
    this.#timeline = timeline;
    this.id = id(digit);
  }

  /** Returns the file's name. */
  async log(first: number, last: number): Promise<string> {
    const entries = range(first, last).map(
      (index): LogEntry => ({ index, term: this.term, type: 'normal', data: Buffer.from(this.textOf(index)) }),
    );
    const marks = range(first, last).map(this.momentAt);
    const file = await this.#archive.sealLog(this.#timeline.id, this.id, {
      clusterVersion: 6,
      previous: this.previous,
      entries,
      marks,
    });
    await this.#archive.put(file);
    this.previous = file;
    return file.name;
  }

  /** Writes a full of two parts, and returns its name. */
  async full(index: number, isFinished = true, leadership?: { writer: string; foundIndex: number }): Promise<string> {
    const archive = this.#archive;
    const timeline = await archive.ensureTimeline(this.#timeline);
    const ref = { timeline: timeline.id, writer: this.id, index };
    const texts = ['secret state ', `at ${index}`];
    const parts = await Promise.all(texts.map((text, part) => archive.sealPart(ref, part, Buffer.from(text))));
    const fields = { timeline, writer: this.id, term: this.term, clusterVersion: 6, stateHash: 'hash', parts };
    const done = await archive.sealManifest({ ...this.momentAt(index), ...fields, ...(leadership && { leadership }) });
    for (const file of isFinished ? [...parts, done] : parts) await archive.put(file);
    return done.name.slice(0, -'/done'.length);
  }
}

export interface Restored {
  readonly reading: RestoreReader;
  readonly state: string;
  readonly texts: readonly string[];
  /** The index of the full, and of the last entry. */
  readonly span: readonly [number, number];
}

/** Reads up to a target, and checks that the entries follow the full without a gap. */
export async function restore(
  archive: Archive,
  target: RestoreTarget = LATEST,
  options: ArchiveReadOptions = {},
): Promise<Restored> {
  const reading = await RestoreReader.open(archive, await readCatalog(archive), target, options);
  let state = '';
  for await (const bytes of reading.state()) state += Buffer.from(bytes).toString();
  const texts: string[] = [];
  for await (const { entries } of reading.log()) {
    for (const { index, data } of entries) {
      if (index !== reading.full.index + texts.push(Buffer.from(data).toString())) {
        throw new Error(`entry ${index} is out of order`);
      }
    }
  }
  if (reading.reached.index !== reading.full.index + texts.length) {
    throw new Error('the last mark is not at the last entry');
  }
  return { reading, state, texts, span: [reading.full.index, reading.reached.index] };
}

/**
 * The backup's JSON files: a timeline's record, the result of `backup verify`, and a full backup's manifest
 * (docs/internals/backup-format.md).
 *
 * A timeline's record is not encrypted, because it is written once and must outlive every key. It contains no secret.
 * Each manifest holds a copy, encrypted with the key then in use, and readers prefer that copy.
 */
import { createHash } from 'node:crypto';
import { damagedFileError, fileError } from '../common/errors.js';
import { type Moment, TIME_MS_MAX } from '../common/moment.js';
import { FORMAT_VERSION, unsupportedFormatError } from './envelope.js';
import { isId, timelineName } from './names.js';

export const PART_BYTES_MAX: number = 16 * 1024 * 1024;
/** Maximum size of a timeline's record, and of the record of a `backup verify`. */
export const RECORD_BYTES_MAX = 4096;
/** Enough to list the parts of a full backup of one terabyte. */
export const MANIFEST_BYTES_MAX: number = 8 * 1024 * 1024;

/** The point at which a timeline branched from its parent. */
export interface BranchPoint {
  readonly timeline: string;
  /** The parent's last entry that the child's state includes. */
  readonly index: number;
  /** The parent's last index in the bucket when the child began. */
  readonly lastIndex: number;
}

export interface TimelineRecord {
  readonly id: string;
  readonly clusterId: number;
  readonly parent: BranchPoint | undefined;
  /** The time and the revision at which the timeline began. Earlier ones are looked up in the parent. */
  readonly timeMs: number;
  readonly revision: number;
}

/** The hash and size of one part of a full backup. A SealedFile fits this type. */
export interface PartRecord {
  readonly sha256: string;
  readonly contentBytes: number;
}

export interface LeadershipRecord {
  /**
   * The writer id in the names of the leader's log files. The full backup's own id differs if it is the second one at
   * its index.
   */
  readonly writer: string;
  /** The timeline's last index in the bucket when the leader began. */
  readonly foundIndex: number;
}

export interface Manifest extends Moment {
  readonly timeline: TimelineRecord;
  readonly writer: string;
  /** Term of the entry at `index`. */
  readonly term: number;
  readonly clusterVersion: number;
  /** SHA-256 of the serialised state. `backup verify` compares it with the state that replaying the log gives. */
  readonly stateHash: string;
  readonly parts: readonly PartRecord[];
  /** The leader that uploaded this full backup. The earliest backups lack this field. */
  readonly leadership?: LeadershipRecord;
}

/**
 * The record of a successful `backup verify`. `timeMs` is when it ran, and the other fields are the state that it
 * reached.
 */
export type VerificationRecord = Moment;

/** Reads the fields of one JSON object, and names the file in its errors. */
class JsonFieldReader {
  readonly #file: string;
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(file: string, value: unknown) {
    if (typeof value !== 'object' || value === null) throw damagedFileError(file, 'a required JSON object is missing');
    this.#file = file;
    this.#fields = value as Record<string, unknown>;
  }

  static parse(file: string, bytes: Uint8Array): JsonFieldReader {
    let value: unknown;
    try {
      value = JSON.parse(Buffer.from(bytes).toString());
    } catch {
      throw damagedFileError(file, 'it is not valid JSON');
    }
    return new JsonFieldReader(file, value);
  }

  has(key: string): boolean {
    return this.#fields[key] !== undefined;
  }

  integer(key: string, max: number = Number.MAX_SAFE_INTEGER): number {
    return this.#field(key, (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= max) as number;
  }

  id(key: string): string {
    return this.#field(key, isId) as string;
  }

  text(key: string): string {
    return this.#field(key, (value) => typeof value === 'string') as string;
  }

  object(key: string): JsonFieldReader {
    return new JsonFieldReader(this.#file, this.#fields[key]);
  }

  objects(key: string): JsonFieldReader[] {
    return (this.#field(key, Array.isArray) as unknown[]).map((item) => new JsonFieldReader(this.#file, item));
  }

  #field(key: string, isValid: (value: unknown) => boolean): unknown {
    if (!isValid(this.#fields[key])) throw damagedFileError(this.#file, `its field ${key} is missing or invalid`);
    return this.#fields[key];
  }
}

function parseTimelineRecord(fields: JsonFieldReader): TimelineRecord {
  const parent = fields.has('parent') ? fields.object('parent') : undefined;
  return {
    id: fields.id('id'),
    clusterId: fields.integer('clusterId'),
    parent: parent && {
      timeline: parent.id('timeline'),
      index: parent.integer('index'),
      lastIndex: parent.integer('lastIndex'),
    },
    timeMs: fields.integer('timeMs', TIME_MS_MAX),
    revision: fields.integer('revision'),
  };
}

function parseManifest(fields: JsonFieldReader): Manifest {
  const leader = fields.has('leadership') ? fields.object('leadership') : undefined;
  return {
    ...(leader && { leadership: { writer: leader.id('writer'), foundIndex: leader.integer('foundIndex') } }),
    timeline: parseTimelineRecord(fields.object('timeline')),
    writer: fields.id('writer'),
    index: fields.integer('index'),
    term: fields.integer('term'),
    revision: fields.integer('revision'),
    timeMs: fields.integer('timeMs', TIME_MS_MAX),
    clusterVersion: fields.integer('clusterVersion'),
    stateHash: fields.text('stateHash'),
    parts: fields
      .objects('parts')
      .map((part) => ({ sha256: part.text('sha256'), contentBytes: part.integer('contentBytes', PART_BYTES_MAX) })),
  };
}

function checksum(record: TimelineRecord): string {
  return createHash('sha256').update(JSON.stringify(record)).digest('hex');
}

/**
 * Encoding runs the reader's checks, so that no unreadable record is written, and no field that the reader does not
 * know.
 */
export function encodeTimeline(given: TimelineRecord): Uint8Array {
  const record = parseTimelineRecord(new JsonFieldReader(timelineName(given.id), given));
  return Buffer.from(
    `${JSON.stringify({ format: FORMAT_VERSION, ...record, sha256: checksum(record) }, undefined, 2)}\n`,
  );
}

export function decodeTimeline(name: string, bytes: Uint8Array): TimelineRecord {
  const fields = JsonFieldReader.parse(name, bytes);
  if (fields.integer('format') !== FORMAT_VERSION) throw unsupportedFormatError(name, fields.integer('format'));
  const record = parseTimelineRecord(fields);
  if (fields.text('sha256') !== checksum(record)) throw damagedFileError(name, 'its checksum does not match');
  if (timelineName(record.id) !== name) throw fileError('foreign', name, `describes timeline ${record.id}`);
  return record;
}

export function encodeManifest(name: string, record: Manifest): Uint8Array {
  return Buffer.from(JSON.stringify(parseManifest(new JsonFieldReader(name, record))));
}

export function decodeManifest(name: string, bytes: Uint8Array): Manifest {
  return parseManifest(JsonFieldReader.parse(name, bytes));
}

export function decodeVerification(name: string, bytes: Uint8Array): VerificationRecord {
  const fields = JsonFieldReader.parse(name, bytes);
  const timeMs = fields.integer('timeMs', TIME_MS_MAX);
  return { index: fields.integer('index'), revision: fields.integer('revision'), timeMs };
}

/**
 * Encodes one version of a key as a record. Records are stored in large memory blocks (slabs.ts) and copied into
 * snapshots. A record holds all of the version's data except two fields that versions.ts keeps: the revision, and the
 * link to the previous version.
 *
 *     flags u8 | lease int64, if LEASE | order varint, if ORDER | modRevision - createRevision varint | version varint
 *              | length of the value varint | value
 *
 * `order` is the index of the operation in its transaction, and is omitted when it is 0. This index distinguishes
 * versions within a revision and determines the order of events.
 */

import { view } from '@quorate/common/byte-reader';
import {
  INT64_BYTES,
  readInt64,
  readVarint,
  VARINT_BYTES_MAX,
  varintBytes,
  writeInt64,
  writeVarint,
} from '@quorate/common/integers';
import { Copier } from '../bytes/copier.js';
import { type Key, type KeyValue, type LeaseId, NO_LEASE } from '../model/types.js';
import { isTombstone, type Version, type Versions } from './versions.js';

export const RECORD_LEASE = 1;
export const RECORD_ORDER = 2;
/** Flag for a tombstone in a snapshot stream. A tombstone's record contains only the flags and the `order` field. */
export const RECORD_TOMBSTONE = 4;
/** In a snapshot stream, this flag means that an older version of the same key follows. */
export const RECORD_MORE = 8;
export const RECORD_HEADER_BYTES_MAX: number = 1 + INT64_BYTES + 4 * VARINT_BYTES_MAX;

export const NO_BYTES: Uint8Array = new Uint8Array(0);

/**
 * Writes a record at `offset` and returns the offset after it. There must be room for RECORD_HEADER_BYTES_MAX and the
 * value.
 */
export function writeRecord(
  bytes: Uint8Array,
  offset: number,
  age: number,
  version: number,
  lease: LeaseId,
  order: number,
  value: Uint8Array,
): number {
  let position = offset + 1;
  let flags = 0;
  if (lease !== NO_LEASE) {
    flags |= RECORD_LEASE;
    writeInt64(bytes, position, lease);
    position += INT64_BYTES;
  }
  if (order !== 0) {
    flags |= RECORD_ORDER;
    position = writeVarint(bytes, position, order);
  }
  bytes[offset] = flags;

  position = writeVarint(bytes, position, age);
  position = writeVarint(bytes, position, version);
  position = writeVarint(bytes, position, value.length);
  bytes.set(value, position);
  return position + value.length;
}

/** Decodes records into the reader's own fields, without allocating. Each read() overwrites the fields. */
export class RecordReader {
  readonly versions: Versions;
  modRevision = 0;
  createRevision = 0;
  version = 0;
  order = 0;
  /** Offset of the value in the slab, and its length. */
  valueOffset = 0;
  valueLength = 0;
  /** Offset of the record in the slab, and its length. */
  recordOffset = 0;
  recordBytes = 0;
  /** The memory block (slab) that holds the record that was read last. */
  slabBytes: Uint8Array = NO_BYTES;
  #leaseOffset = -1;
  #position = 0;
  readonly #copier: Copier = new Copier();

  constructor(versions: Versions) {
    this.versions = versions;
  }

  /** Reads a version's record. For a tombstone only `modRevision` and `order` are meaningful. */
  read(version: Version): void {
    const { versions } = this;
    const start = versions.offset(version);
    const modRevision = versions.modRevision(version);
    this.modRevision = modRevision;
    this.#leaseOffset = -1;

    if (isTombstone(version)) {
      this.createRevision = 0;
      this.version = 0;
      this.order = start;
      this.valueOffset = 0;
      this.valueLength = 0;
      this.recordBytes = 0;
      return;
    }

    const { bytes } = versions.slab(version);
    this.recordOffset = start;
    this.slabBytes = bytes;

    const flags = bytes[start] ?? 0;
    this.#position = start + 1;
    this.order = 0;
    if (flags !== 0) {
      if ((flags & RECORD_LEASE) !== 0) {
        this.#leaseOffset = this.#position;
        this.#position += INT64_BYTES;
      }
      if ((flags & RECORD_ORDER) !== 0) this.order = this.#varint(bytes);
    }

    this.createRevision = modRevision - this.#varint(bytes);
    this.version = this.#varint(bytes);
    this.valueLength = this.#varint(bytes);
    this.valueOffset = this.#position;
    this.recordBytes = this.#position + this.valueLength - start;
  }

  get hasLease(): boolean {
    return this.#leaseOffset >= 0;
  }

  get lease(): LeaseId {
    return this.#leaseOffset < 0 ? NO_LEASE : readInt64(this.slabBytes, this.#leaseOffset);
  }

  #varint(bytes: Uint8Array): number {
    // Most numbers of a record fit into one byte.
    const first = bytes[this.#position] as number;
    if (first < 0x80) {
      this.#position++;
      return first;
    }
    const value = readVarint(bytes, this.#position, bytes.length);
    this.#position += varintBytes(value);
    return value;
  }

  /** The value, as a view into the memory block (slab) that holds the record. */
  value(version: Version): Uint8Array {
    this.read(version);
    return this.#value();
  }

  /** Compares the value of the record that was read last with `other`, without an allocation. */
  compareValue(other: Uint8Array): number {
    const { slabBytes, valueOffset, valueLength } = this;
    const length = Math.min(valueLength, other.length);
    for (let index = 0; index < length; index++) {
      const difference = (slabBytes[valueOffset + index] as number) - (other[index] as number);
      if (difference !== 0) return difference;
    }
    return valueLength - other.length;
  }

  /** Copies the value of the record that was read last. */
  copyValue(into: Uint8Array, offset: number): void {
    this.#copier.copy(this.slabBytes, this.valueOffset, this.valueLength, into, offset);
  }

  /** Copies the whole record that was read last. */
  copyRecord(into: Uint8Array, offset: number): void {
    this.#copier.copy(this.slabBytes, this.recordOffset, this.recordBytes, into, offset);
  }

  #value(): Uint8Array {
    return this.valueLength === 0
      ? NO_BYTES
      : view(this.slabBytes, this.valueOffset, this.valueOffset + this.valueLength);
  }

  keyValue(key: Key, version: Version, keysOnly: boolean): KeyValue {
    this.read(version);
    return this.current(key, keysOnly);
  }

  /** The record that was read last, as an object. */
  current(key: Key, keysOnly: boolean): KeyValue {
    return {
      key,
      value: keysOnly ? NO_BYTES : this.#value(),
      createRevision: this.createRevision,
      modRevision: this.modRevision,
      version: this.version,
      lease: this.lease,
    };
  }
}

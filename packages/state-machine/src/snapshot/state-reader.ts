/**
 * Reads a snapshot stream (snapshot.ts) that arrives in chunks of any size, checks it, and passes its items to a
 * StateSink.
 *
 * Every entry must be one that a store could have written, and the trailer's counts and checksum must match. Otherwise
 * the reader throws a StoreCodecError and cannot be used any more.
 */

import { view } from '@quorate/common/byte-reader';
import { CRC_RESIDUE, withSeed } from '@quorate/common/checksums';
import { readVarint, varintBytes } from '@quorate/common/integers';
import type { LoadedPermissions } from '../auth/permissions.js';
import { FieldReader, StoreCodecError, StoreTruncatedError, StoreVersionError } from '../bytes/bytes.js';
import { readPermissions } from '../codec/auth.js';
import { isTime, readAlarm, readWallClockSync, SKIPPED_MS_MAX } from '../codec/control.js';
import { LEASE_TTL_SECONDS_MAX, LEASES_MAX } from '../keyspace/leases.js';
import { RECORD_LEASE, RECORD_MORE, RECORD_ORDER, RECORD_TOMBSTONE } from '../keyspace/record.js';
import { INITIAL_CLUSTER_VERSION, SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import { type Alarm, type Key, type LeaseId, type LeaseInfo, NO_LEASE } from '../model/types.js';
import { ALARMS_MAX, compareAlarms, NO_WALL_CLOCK_SYNC, renewalSlackMs } from '../write/control.js';
import { decodeDates, NO_DATE_ENTRIES } from '../write/revision-dates.js';
import { NO_SESSIONS, Sessions } from '../write/sessions.js';
import { CRC_BYTES, SNAPSHOT_FORMAT, SNAPSHOT_FORMATS, SNAPSHOT_MAGIC, type StateHeader } from './snapshot.js';

/** One version of a key. */
export interface VersionItem {
  readonly key: Key;
  readonly modRevision: number;
  /** Whether the key has no newer version. */
  readonly isNewest: boolean;
  readonly isDelete: boolean;
  readonly lease: LeaseId;
  readonly order: number;
}

/** The revision of an entry with one version, and the offsets of its parts. The record ends where the entry ends. */
export interface PlainEntry {
  keyStart: number;
  keyEnd: number;
  modRevision: number;
  recordStart: number;
}

/**
 * Receives a snapshot's items in stream order. Byte arrays and entries passed to a method are valid only during that
 * call.
 */
export interface StateSink {
  /** Receives the header, encoded in source[start, end). `auth` is undefined if the snapshot has no auth section. */
  header(
    header: StateHeader,
    auth: LoadedPermissions | undefined,
    source: Uint8Array,
    start: number,
    end: number,
  ): void;
  /** Receives a lease, encoded in source[start, end). */
  lease(lease: LeaseInfo, source: Uint8Array, start: number, end: number): void;
  hasLease(lease: LeaseId): boolean;
  /**
   * Receives a version, encoded in source[start, end). For a key's newest version, these bytes begin with the key. The
   * version's record (record.ts) begins at `recordStart`.
   */
  version(version: VersionItem, source: Uint8Array, start: number, recordStart: number, end: number): void;
  /**
   * Receives a key and its only version in one call. This shortcut covers the most common entry, which has no lease.
   * The entry is encoded in source[start, end).
   */
  plain(entry: PlainEntry, source: Uint8Array, start: number, end: number): void;
  /** Called before the reader reuses the buffer that it passed as `source`. */
  flush(): void;
  /** Called at the end of the stream. `trailer` contains the checksum of the whole stream. */
  end(trailer: Uint8Array): void;
}

/** The next item of the stream. */
type ExpectedItem = 'header' | 'lease' | 'key' | 'older-version' | 'nothing';

/**
 * Limit on a version's `order`, the index of its operation within a transaction. Valid snapshots never reach the limit,
 * because no log entry can hold this many operations. The limit bounds memory use: sorting the change index allocates
 * one counter for each value of `order`.
 */
const ORDER_MAX = 2 ** 24;

const EMPTY: Uint8Array = new Uint8Array(0);

export class StateReader {
  readonly #platform: Platform;
  readonly #sink: StateSink;
  #format = SNAPSHOT_FORMAT;
  #revision = 1;
  #compactRevision = 0;
  #timeMs = 0;
  #skippedMs = 0;
  /** Number of leases that are still to be read from the snapshot. */
  #leasesLeft = 0;
  #expected: ExpectedItem = 'header';
  /** The last key that was read. While #plainEntry() reads one entry after another, that key is in #plain instead. */
  #key: Key = '';
  /** The last entry that #plainEntry() read from the current chunk. `keyEnd` is 0 if #key is up to date. */
  readonly #plain: PlainEntry = { keyStart: 0, keyEnd: 0, modRevision: 0, recordStart: 0 };
  /**
   * Fields of the version that was just read, kept to validate the key's next version, which is older. `#newerNumber`
   * is the version number, or 0 for a tombstone.
   */
  #newerModRevision = 0;
  #newerCreateRevision = 0;
  #newerNumber = 0;
  #newerOrder = 0;
  #entries = 0;
  #liveKeys = 0;
  /** CRC-32 of all bytes that have arrived. */
  #checksum = 0;
  /**
   * Buffer for a snapshot item that has only partly arrived. `#partialEnd` is the number of bytes buffered so far.
   * Parsing resumes when `#partialEnd` reaches `#neededBytes`.
   */
  #partial: Uint8Array = EMPTY;
  #partialEnd = 0;
  #neededBytes = 0;

  constructor(platform: Platform, sink: StateSink) {
    this.#platform = platform;
    this.#sink = sink;
  }

  /** Whether the whole stream has been read. */
  get isDone(): boolean {
    return this.#expected === 'nothing';
  }

  /**
   * Takes the next bytes of the stream. The caller may reuse the array. A caller that knows the chunk's CRC-32 saves a
   * pass over it.
   */
  push(chunk: Uint8Array, checksum?: number): void {
    if (chunk.length === 0) return;

    this.#checksum =
      checksum === undefined
        ? this.#platform.crc32(chunk, this.#checksum)
        : withSeed(checksum, this.#checksum, chunk.length);

    if (this.#partialEnd === 0) {
      this.#bufferRemainder(chunk, this.#parse(chunk, chunk.length));
      return;
    }

    this.#appendPartial(chunk);
    if (this.#partialEnd >= this.#neededBytes) {
      const rest = this.#partial;
      const end = this.#partialEnd;
      this.#partialEnd = 0;
      const parsed = this.#parse(rest, end);
      rest.copyWithin(0, parsed, end);
      this.#partialEnd = end - parsed;
    }
  }

  /** Throws if the stream has not ended. */
  finish(): void {
    if (!this.isDone) {
      throw new StoreCodecError(`unexpected end of snapshot: expected the next ${this.#expected} record`);
    }
  }

  #bufferRemainder(chunk: Uint8Array, from: number): void {
    if (from < chunk.length) this.#appendPartial(view(chunk, from, chunk.length));
  }

  /** Grows the buffer only as bytes arrive, so a corrupt length field cannot cause a huge allocation. */
  #appendPartial(bytes: Uint8Array): void {
    const end = this.#partialEnd + bytes.length;
    if (end > this.#partial.length) {
      const grown = this.#platform.allocate(Math.max(end, 2 * this.#partial.length));
      grown.set(view(this.#partial, 0, this.#partialEnd));
      this.#partial = grown;
    }
    this.#partial.set(bytes, this.#partialEnd);
    this.#partialEnd = end;
  }

  /** Parses the complete items in bytes[0, end). Returns the offset of the first incomplete item. */
  #parse(bytes: Uint8Array, end: number): number {
    const reader = new FieldReader(this.#platform, bytes, 0, end);
    let parsed = 0;
    try {
      while (parsed < end) {
        const plain = this.#expected === 'key' ? this.#plainEntry(bytes, parsed, end) : -1;
        if (plain >= 0) {
          parsed = plain;
          continue;
        }

        this.#updateKey(bytes);
        reader.position = parsed;
        this.#item(reader, end);
        parsed = reader.position;
      }
    } catch (error) {
      if (!(error instanceof StoreTruncatedError)) throw error;
      this.#neededBytes = end - parsed + error.missingBytes;
    }

    this.#updateKey(bytes);
    this.#sink.flush();
    return parsed;
  }

  #updateKey(bytes: Uint8Array): void {
    const plain = this.#plain;
    if (plain.keyEnd > 0) this.#key = this.#platform.latin1(bytes, plain.keyStart, plain.keyEnd);
    plain.keyEnd = 0;
  }

  /** Whether the key in bytes[start, end) is greater than the last key. */
  #isAfterLastKey(bytes: Uint8Array, start: number, end: number): boolean {
    const { keyStart, keyEnd } = this.#plain;
    if (keyEnd === 0) return this.#platform.latin1(bytes, start, end) > this.#key;
    const length = Math.min(end - start, keyEnd - keyStart);
    for (let at = 0; at < length; at++) {
      const difference = (bytes[start + at] as number) - (bytes[keyStart + at] as number);
      if (difference !== 0) return difference > 0;
    }
    return end - start > length;
  }

  /** Parses one item. If the item is incomplete, throws a StoreTruncatedError without changing any state. */
  #item(reader: FieldReader, end: number): void {
    switch (this.#expected) {
      case 'header':
        this.#header(reader);
        break;
      case 'lease':
        this.#lease(reader);
        break;
      case 'key':
        if (reader.source[reader.position] === 0) {
          this.#trailer(reader, end);
        } else {
          this.#entry(reader);
        }
        break;
      case 'older-version':
        this.#version(reader, reader.position, this.#key, false);
        break;
      case 'nothing':
        throw new StoreCodecError('unexpected bytes after the end of the snapshot');
    }
  }

  #header(reader: FieldReader): void {
    const start = reader.position;
    for (const byte of SNAPSHOT_MAGIC) {
      if (reader.byte() !== byte) throw new StoreCodecError('not a store snapshot');
    }

    const format = reader.byte();
    if (format > SNAPSHOT_FORMAT) throw new StoreVersionError('a snapshot of format', format);
    if (format < SNAPSHOT_FORMATS.initial) {
      throw new StoreCodecError(
        `unsupported snapshot format ${format}: the oldest supported format is ${SNAPSHOT_FORMATS.initial}`,
      );
    }

    const clusterVersion = format === SNAPSHOT_FORMATS.initial ? INITIAL_CLUSTER_VERSION : reader.varint();
    const isTooEarly =
      (format === SNAPSHOT_FORMATS.clusterVersion && clusterVersion <= INITIAL_CLUSTER_VERSION) ||
      (format === SNAPSHOT_FORMATS.leaseUsers && clusterVersion < SINCE.leaseUsers) ||
      (format === SNAPSHOT_FORMATS.dateMarks && clusterVersion < SINCE.dateMarks) ||
      (format === SNAPSHOT_FORMATS.revisionDates && clusterVersion < SINCE.revisionDates) ||
      (format === SNAPSHOT_FORMATS.sessions && clusterVersion < SINCE.sessions);
    if (isTooEarly) {
      throw new StoreCodecError(`cluster version ${clusterVersion} is not valid in snapshot format ${format}`);
    }

    const revision = reader.varint();
    const compactRevision = reader.varint();
    if (revision < 1 || compactRevision > revision) {
      throw new StoreCodecError(
        `invalid revisions in snapshot header: current ${revision}, compacted ${compactRevision}`,
      );
    }

    const timeMs = reader.varint();
    const date = format >= SNAPSHOT_FORMATS.dateMarks ? readWallClockSync(reader) : NO_WALL_CLOCK_SYNC;
    const alarmCount = reader.varint();
    if (alarmCount > ALARMS_MAX) throw new StoreCodecError(`too many alarms in snapshot: ${alarmCount}`);
    const alarms = reader.items(alarmCount, readAlarm);
    const leases = reader.varint();

    const auth = format >= SNAPSHOT_FORMATS.users ? readPermissions(reader, revision) : undefined;
    const revisionDates =
      format >= SNAPSHOT_FORMATS.revisionDates
        ? decodeDates(this.#platform, reader.bytes(), revision)
        : NO_DATE_ENTRIES;
    const sessions =
      format === SNAPSHOT_FORMATS.sessions
        ? Sessions.decode(this.#platform, reader.bytes()).encode(this.#platform)
        : NO_SESSIONS;

    const isOrdered = alarms.every(
      (alarm, index) => index === 0 || compareAlarms(alarms[index - 1] as Alarm, alarm) < 0,
    );
    const hasTooMany = clusterVersion < SINCE.lightKeyLeases && leases > LEASES_MAX;
    if (!isTime(timeMs) || date.skippedMs > SKIPPED_MS_MAX || !isOrdered || hasTooMany) {
      throw new StoreCodecError(
        `invalid snapshot header: the timestamp (${timeMs}) or lease count (${leases}) is out of range, ` +
          'or the alarms are not sorted',
      );
    }

    this.#format = format;
    this.#revision = revision;
    this.#compactRevision = compactRevision;
    this.#timeMs = timeMs;
    this.#skippedMs = date.skippedMs;
    this.#leasesLeft = leases;

    const header = { clusterVersion, timeMs, date, alarms, revision, compactRevision, leases, revisionDates, sessions };
    this.#sink.header(header, auth, reader.source, start, reader.position);
    this.#expected = leases > 0 ? 'lease' : 'key';
  }

  #lease(reader: FieldReader): void {
    const start = reader.position;
    const lease = reader.int64();
    const wholeSeconds = reader.varint();
    const exactMs = wholeSeconds === 0 ? reader.varint() : 0;
    const user =
      wholeSeconds === 0 && exactMs === 0 && this.#format >= SNAPSHOT_FORMATS.leaseUsers ? reader.latin1() : undefined;
    const ttlMs = exactMs + 1000 * (user === undefined ? wholeSeconds : reader.varint());
    const ttlSeconds = Math.ceil(ttlMs / 1000);
    const deadlineMs = reader.varint();

    const isValidTtl = ttlMs >= 1 && ttlSeconds <= LEASE_TTL_SECONDS_MAX;
    const latestMs = this.#timeMs + (exactMs > 0 ? this.#skippedMs : 0) + ttlMs + renewalSlackMs(ttlSeconds);
    if (lease === NO_LEASE || !isValidTtl || deadlineMs < ttlMs || deadlineMs > latestMs) {
      throw new StoreCodecError(`invalid lease ${lease} in snapshot: TTL ${ttlMs} ms, deadline ${deadlineMs}`);
    }
    if (this.#sink.hasLease(lease)) throw new StoreCodecError(`duplicate lease ${lease} in snapshot`);

    const info = { lease, ttlSeconds, deadlineMs, ...(exactMs > 0 && { ttlMs }), ...(user !== undefined && { user }) };
    this.#sink.lease(info, reader.source, start, reader.position);
    this.#leasesLeft--;
    this.#expected = this.#leasesLeft > 0 ? 'lease' : 'key';
  }

  /** Parses a key and its newest version as one item, so that a sink can copy many entries in one piece. */
  #entry(reader: FieldReader): void {
    const from = reader.position;
    const key = reader.latin1();
    if (key <= this.#key) throw new StoreCodecError('snapshot keys are out of order');
    this.#version(reader, from, key, true);
    this.#key = key;
    this.#entries++;
  }

  /**
   * Fast path that parses the most common entry: a key with one version and no lease. Returns the offset after the
   * entry. For any other entry, even a malformed one, returns -1 and leaves the parsing to #item().
   */
  #plainEntry(bytes: Uint8Array, at: number, end: number): number {
    const keyLength = readVarint(bytes, at, end);
    const keyStart = at + varintBytes(keyLength);
    const keyEnd = keyStart + keyLength;
    if (keyLength <= 0 || keyEnd >= end) return -1;

    const modRevision = readVarint(bytes, keyEnd, end);
    const start = keyEnd + varintBytes(modRevision);
    const hasOrder = bytes[start] === RECORD_ORDER;
    if (modRevision < 0 || !(hasOrder || bytes[start] === 0)) return -1;
    const order = hasOrder ? readVarint(bytes, start + 1, end) : 0;
    if (hasOrder && (order < 1 || order > ORDER_MAX)) return -1;

    const ageStart = start + 1 + (hasOrder ? varintBytes(order) : 0);
    const age = readVarint(bytes, ageStart, end);
    const numberStart = ageStart + varintBytes(age);
    const number = readVarint(bytes, numberStart, end);
    const lengthStart = numberStart + varintBytes(number);
    const valueLength = readVarint(bytes, lengthStart, end);
    const valueEnd = lengthStart + varintBytes(valueLength) + valueLength;
    if (age < 0 || number < 1 || valueLength < 0 || valueEnd > end) return -1;

    const isPossible =
      modRevision <= this.#revision && modRevision - age >= 2 && number - 1 <= age && (number === 1) === (age === 0);
    if (!isPossible || !this.#isAfterLastKey(bytes, keyStart, keyEnd)) return -1;

    const plain = this.#plain;
    plain.keyStart = keyStart;
    plain.keyEnd = keyEnd;
    plain.modRevision = modRevision;
    plain.recordStart = start;
    this.#entries++;
    this.#liveKeys++;
    this.#sink.plain(plain, bytes, at, valueEnd);
    return valueEnd;
  }

  #trailer(reader: FieldReader, end: number): void {
    const start = reader.position;
    reader.byte();
    const entries = reader.varint();
    const live = reader.varint();
    reader.need(CRC_BYTES);
    reader.position += CRC_BYTES;

    if (reader.position < end) throw new StoreCodecError('unexpected bytes after the end of the snapshot');
    if (this.#checksum !== CRC_RESIDUE) {
      throw new StoreCodecError('snapshot checksum mismatch');
    }
    if (entries !== this.#entries || live !== this.#liveKeys) {
      throw new StoreCodecError(
        `snapshot entry count mismatch: expected ${entries} entries and ${live} live keys, ` +
          `found ${this.#entries} and ${this.#liveKeys}`,
      );
    }

    this.#sink.end(view(reader.source, start, reader.position));
    this.#expected = 'nothing';
  }

  /** Parses a version of `key`. The item that the sink receives begins at offset `from`. */
  #version(reader: FieldReader, from: number, key: Key, isNewest: boolean): void {
    const modRevision = reader.varint();
    const start = reader.position;
    const flags = reader.byte();
    const isDelete = (flags & RECORD_TOMBSTONE) !== 0;
    if (flags >= RECORD_MORE * 2 || (isDelete && (flags & RECORD_LEASE) !== 0)) {
      throw new StoreCodecError(`unknown flags ${flags}`);
    }

    const lease = (flags & RECORD_LEASE) === 0 ? NO_LEASE : reader.int64();
    if (lease === NO_LEASE && (flags & RECORD_LEASE) !== 0) {
      throw new StoreCodecError('invalid encoding: a lease id of 0 must be omitted');
    }
    const order = (flags & RECORD_ORDER) === 0 ? 0 : reader.varint();
    if (order === 0 && (flags & RECORD_ORDER) !== 0) {
      throw new StoreCodecError('invalid encoding: a sub-revision of 0 must be omitted');
    }
    if (order > ORDER_MAX) throw new StoreCodecError(`sub-revision ${order} is out of range`);

    let age = 0;
    let number = 0;
    if (!isDelete) {
      age = reader.varint();
      number = reader.varint();
      const length = reader.varint();
      reader.need(length);
      reader.position += length;
      if (number < 1 || number - 1 > age || (number === 1) !== (age === 0)) {
        throw new StoreCodecError(`invalid version ${number} for a key modified ${age} revisions after its creation`);
      }
    }

    this.#checkOrder(modRevision, modRevision - age, number, order, isNewest);
    this.#checkVisible(modRevision, isDelete, (flags & RECORD_MORE) !== 0);
    if (isNewest && lease !== NO_LEASE && !this.#sink.hasLease(lease)) {
      throw new StoreCodecError(`a key refers to lease ${lease}, which does not exist`);
    }

    if (isNewest && !isDelete) this.#liveKeys++;
    const item = { key, modRevision, isNewest, isDelete, lease, order };
    this.#sink.version(item, reader.source, from, start, reader.position);

    this.#newerModRevision = modRevision;
    this.#newerCreateRevision = modRevision - age;
    this.#newerNumber = number;
    this.#newerOrder = order;
    this.#expected = (flags & RECORD_MORE) === 0 ? 'key' : 'older-version';
  }

  /**
   * Checks that this version can directly precede the key's newer version, which was just read. The two versions may
   * have the same revision only if one is a put and the other a delete. In that case, the older version must have the
   * lower operation index (`order`).
   */
  #checkOrder(modRevision: number, createRevision: number, number: number, order: number, isNewest: boolean): void {
    if (modRevision > this.#revision || createRevision < 2) {
      throw new StoreCodecError(
        `a key in the snapshot at revision ${this.#revision} has an invalid ` +
          `create revision (${createRevision}) or mod revision (${modRevision})`,
      );
    }
    if (isNewest) return;

    const newerModRevision = this.#newerModRevision;
    const isBelow =
      modRevision < newerModRevision ||
      (modRevision === newerModRevision && order < this.#newerOrder && (number === 0) !== (this.#newerNumber === 0));
    const isContinuous = this.#newerNumber === 0 ? number > 0 : number === this.#newerNumber - 1;
    if (!isBelow || !isContinuous || (this.#newerNumber > 1 && createRevision !== this.#newerCreateRevision)) {
      throw new StoreCodecError(
        `invalid key history: version ${number} at revision ${modRevision} ` +
          `cannot precede version ${this.#newerNumber} at revision ${newerModRevision}`,
      );
    }
  }

  /**
   * Throws if the snapshot contains a version that compaction should have dropped (see Versions.visibleBelow()). There
   * are two cases:
   * - This version is a delete from before the compacted revision.
   * - An older version of the key follows (`more`), although this version replaced it at or before the compacted
   *   revision.
   */
  #checkVisible(modRevision: number, isDelete: boolean, more: boolean): void {
    if ((isDelete && modRevision < this.#compactRevision) || (more && modRevision <= this.#compactRevision)) {
      throw new StoreCodecError(
        `snapshot contains a version that compaction at revision ${this.#compactRevision} should have removed`,
      );
    }
  }
}

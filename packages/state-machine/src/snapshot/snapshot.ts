/**
 * Frozen views of the store, and the stream of bytes that a snapshot consists of.
 *
 *     header    "QSTR" | format version u8 | cluster version varint, from format 3 on
 *               | revision varint | compacted revision varint
 *               | cluster time varint | from format 6 on: epoch signed, skipped time varint
 *               | alarms: count varint, each as in codec/control.ts | number of leases varint
 *               | from format 4 on: users and roles, as length varint and the bytes of codec/auth.ts
 *                 | number of blocks varint, each a length varint and the bytes of auth/authors.ts
 *               | from format 7 on: the dates of revisions, as length varint and the bytes of write/revision-dates.ts
 *               | from format 8 on: the clients' sessions, as length varint and the bytes of write/sessions.ts
 *     leases    in the order of their grants, each: id int64 | TTL in seconds varint | deadline varint
 *               a lease that was made for a key has 0 as its TTL, then the TTL in milliseconds varint,
 *                 and a deadline in key time
 *               from format 5 on, a lease that a user asked for has 0 | 0 | length of the name varint | name
 *                 before its TTL in seconds
 *     entries   in ascending order of keys: length of the key varint, not 0 | key | its visible versions, newest first,
 *               each: modRevision varint | record as in record.ts, with the flags TOMBSTONE and MORE set as they apply
 *     trailer   0 | entries varint | live keys varint | CRC-32 of all bytes before, u32
 *
 * Cluster version 1 uses format 2, version 2 format 3, version 3 format 4, version 4 format 5,
 * version 5 format 6, version 6 format 7, and later versions use format 8.
 *
 * The encoding is canonical: equal states give equal bytes. Every number has only one encoding, and compacted versions
 * are left out even if the sweep has not freed them yet. A lease's keys are not written, because each key's newest
 * version names its lease.
 *
 * A chunk may end after any version. This bounds the work per chunk, even with long histories, large values or many
 * compacted keys.
 */

import { view } from '@quorate/common/byte-reader';
import { withoutSeed } from '@quorate/common/checksums';
import { INT64_BYTES, VARINT_BYTES_MAX, writeU32, writeVarint } from '@quorate/common/integers';
import { ByteWriter } from '../bytes/bytes.js';
import { encodeAuthState } from '../codec/auth.js';
import { alarmsBytesMax, WALL_CLOCK_SYNC_BYTES_MAX, writeAlarms, writeWallClockSync } from '../codec/control.js';
import { Cursor, EVERY_KEY } from '../keyspace/cursor.js';
import type { Reader } from '../keyspace/readers.js';
import { RECORD_MORE, RECORD_ORDER, RECORD_TOMBSTONE, RecordReader } from '../keyspace/record.js';
import { Node } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import { type AuthState, NO_AUTH } from '../model/auth-types.js';
import { INITIAL_CLUSTER_VERSION, SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import type { Alarm, DateMark, ErrorResponse, LeaseInfo, RangeOperation, RangeResponse } from '../model/types.js';
import { readRange } from '../read/range.js';
import { type ControlState } from '../write/control.js';
import { type DateColumns, encodeDates } from '../write/revision-dates.js';
import type { FrozenStoreState } from './frozen-state.js';
import { type OrderedVersions, orderVersions } from './version-order.js';

export const SNAPSHOT_MAGIC: readonly number[] = [0x51, 0x53, 0x54, 0x52];
/**
 * The number of each format, by what it adds to the one before. A store writes the latest format that its cluster
 * version allows.
 */
export const SNAPSHOT_FORMATS = {
  initial: 2,
  clusterVersion: 3,
  /** This format also adds lease TTLs in milliseconds. */
  users: 4,
  leaseUsers: 5,
  dateMarks: 6,
  revisionDates: 7,
  sessions: 8,
} as const;
/** The latest format. */
export const SNAPSHOT_FORMAT: number = SNAPSHOT_FORMATS.sessions;
export const CRC_BYTES = 4;
const HEADER_BYTES_MAX = SNAPSHOT_MAGIC.length + 1 + 5 * VARINT_BYTES_MAX + WALL_CLOCK_SYNC_BYTES_MAX;
/** Maximum size of a lease, without the name of its user. */
const LEASE_BYTES_MAX = INT64_BYTES + 2 + 3 * VARINT_BYTES_MAX;
const TRAILER_BYTES_MAX = 1 + 2 * VARINT_BYTES_MAX;
/**
 * Maximum number of bytes that a version takes in a snapshot in addition to its record. Every version adds its
 * revision. A tombstone also adds its flags and its `order` field.
 */
const VERSION_BYTES_MAX = 1 + 2 * VARINT_BYTES_MAX;
/** Bytes hashed per step: about half a millisecond of work. */
const HASH_SLICE_BYTES = 256 * 1024;
/**
 * Maximum number of keys and versions to visit in one step of writing or hashing a snapshot. Skipped keys and versions
 * count too. A step then takes one to two milliseconds.
 */
const SLICE_ITEMS_MAX = 8192;

export interface SnapshotState extends FrozenStoreState {
  readonly control: ControlState;
}

/** Writes the entries of a state, item by item, into arrays that the caller provides. */
class EntryStream {
  readonly #state: FrozenStoreState;
  readonly #record: RecordReader;
  readonly #cursor: Cursor;
  /** Whether the key of #version has yet to be written. */
  #isAtKey = false;
  /**
   * The next version to write. NO_VERSION while #search() is looking for the next key, and at the end of the stream.
   */
  #version: Version = NO_VERSION;
  /**
   * Position at which #search() resumes among the current key's versions. NO_VERSION means the key's newest version.
   */
  #resumeVersion: Version = NO_VERSION;
  isDone = false;
  entries = 0;
  live = 0;

  constructor(state: FrozenStoreState) {
    this.#state = state;
    this.#record = new RecordReader(state.versions);
    this.#cursor = new Cursor(state.root, state.versions, EVERY_KEY);
  }

  /** Returns an upper bound on the next item's length. Returns 0 while fill() is still searching for the next item. */
  nextItemBytesMax(): number {
    const { versions } = this.#state;
    const version = this.#version;
    if (version === NO_VERSION) return 0;
    this.#record.read(version);
    // A key and its newest version are one item, as for StateReader, which must copy a chunk that begins within an
    // item.
    const keyBytes = this.#isAtKey ? VARINT_BYTES_MAX + versions.keys.length(versions.keyHandle(version)) : 0;
    return keyBytes + VERSION_BYTES_MAX + this.#record.recordBytes;
  }

  /**
   * Writes items starting at `offset` until the buffer is full or the work budget runs out. Returns the offset after
   * the last item.
   */
  fill(into: Uint8Array, offset: number): number {
    let position = offset;
    for (let steps = 0; steps < SLICE_ITEMS_MAX && !this.isDone; steps++) {
      const version = this.#version;
      if (version === NO_VERSION) {
        this.#search();
      } else if (position + this.nextItemBytesMax() <= into.length) {
        if (this.#isAtKey) {
          position = this.#writeKey(into, position, version);
          steps++;
        }
        position = this.#writeVersion(into, position, version);
      } else {
        break;
      }
    }
    return position;
  }

  #writeKey(into: Uint8Array, offset: number, version: Version): number {
    const { versions } = this.#state;
    this.#isAtKey = false;
    const key = versions.keyHandle(version);
    const position = writeVarint(into, offset, versions.keys.length(key));
    return position + versions.keys.copy(key, into, position);
  }

  #writeVersion(into: Uint8Array, offset: number, version: Version): number {
    const { versions, compactRevision } = this.#state;
    const next = versions.visibleBelow(version, compactRevision);
    const more = next === NO_VERSION ? 0 : RECORD_MORE;
    // There is no need to read the version's record here: nextItemBytesMax() has just loaded it into #record.
    const { modRevision, order, recordBytes } = this.#record;

    let position = writeVarint(into, offset, modRevision);
    if (isTombstone(version)) {
      into[position++] = RECORD_TOMBSTONE | more | (order === 0 ? 0 : RECORD_ORDER);
      position = order === 0 ? position : writeVarint(into, position, order);
    } else {
      this.#record.copyRecord(into, position);
      into[position] = (into[position] ?? 0) | more;
      position += recordBytes;
    }

    this.#version = next;
    if (next === NO_VERSION) this.#cursor.next();
    return position;
  }

  /**
   * Takes one step in the search for the next key to write to the snapshot. A step skips one key, or one version that
   * is newer than the snapshot's revision.
   */
  #search(): void {
    const { versions, revision, compactRevision } = this.#state;
    if (this.#cursor.version === NO_VERSION) {
      this.isDone = true;
      return;
    }

    const candidate = this.#resumeVersion === NO_VERSION ? this.#cursor.version : this.#resumeVersion;
    this.#resumeVersion = NO_VERSION;
    let version = NO_VERSION;
    if (versions.modRevision(candidate) <= revision) {
      version = versions.visible(candidate, compactRevision);
    } else {
      this.#resumeVersion = versions.previous(candidate);
      if (this.#resumeVersion !== NO_VERSION) return;
    }

    if (version === NO_VERSION) {
      this.#cursor.next();
      return;
    }

    this.#isAtKey = true;
    this.#version = version;
    this.entries++;
    this.live += isTombstone(version) ? 0 : 1;
  }
}

/** The header of a snapshot stream. */
export interface StateHeader {
  readonly clusterVersion: number;
  readonly timeMs: number;
  /** See ControlState.date. */
  readonly date: DateMark;
  readonly alarms: readonly Alarm[];
  readonly revision: number;
  readonly compactRevision: number;
  /** Number of leases. */
  readonly leases: number;
  readonly revisionDates: DateColumns;
  /** See ControlState.sessions. */
  readonly sessions: Uint8Array;
}

export function encodeStateHeader(
  platform: Platform,
  header: StateHeader,
  authState: AuthState,
  authors: ControlState['authors'],
): Uint8Array {
  const hasUsers = header.clusterVersion >= SINCE.users || authState !== NO_AUTH;
  const auth = hasUsers ? encodeAuthState(platform, authState) : undefined;
  let authBytes = auth === undefined ? 0 : 2 * VARINT_BYTES_MAX + auth.length;
  for (const { bytes } of authors) authBytes += VARINT_BYTES_MAX + bytes.length;
  const dates = header.clusterVersion >= SINCE.revisionDates ? encodeDates(platform, header.revisionDates) : undefined;
  const sessions = header.clusterVersion >= SINCE.sessions ? header.sessions : undefined;
  const lastBytes = 2 * VARINT_BYTES_MAX + (dates?.length ?? 0) + (sessions?.length ?? 0);
  const writer = new ByteWriter(platform, HEADER_BYTES_MAX + alarmsBytesMax(header.alarms) + authBytes + lastBytes);

  for (const byte of SNAPSHOT_MAGIC) writer.byte(byte);
  if (auth === undefined && header.clusterVersion === INITIAL_CLUSTER_VERSION) {
    writer.byte(SNAPSHOT_FORMATS.initial);
  } else {
    if (sessions !== undefined) writer.byte(SNAPSHOT_FORMATS.sessions);
    else if (dates !== undefined) writer.byte(SNAPSHOT_FORMATS.revisionDates);
    else if (header.clusterVersion >= SINCE.dateMarks) writer.byte(SNAPSHOT_FORMATS.dateMarks);
    else if (header.clusterVersion >= SINCE.leaseUsers) writer.byte(SNAPSHOT_FORMATS.leaseUsers);
    else writer.byte(auth === undefined ? SNAPSHOT_FORMATS.clusterVersion : SNAPSHOT_FORMATS.users);
    writer.varint(header.clusterVersion);
  }

  writer.varint(header.revision);
  writer.varint(header.compactRevision);
  writer.varint(header.timeMs);
  if (header.clusterVersion >= SINCE.dateMarks) writeWallClockSync(writer, header.date);
  writeAlarms(writer, header.alarms);
  writer.varint(header.leases);

  if (auth !== undefined) {
    writer.bytes(auth);
    writer.list(authors, ({ bytes }) => writer.bytes(bytes));
  }
  if (dates !== undefined) writer.bytes(dates);
  if (sessions !== undefined) writer.bytes(sessions);
  return writer.finish();
}

/** Encodes the trailer that ends a snapshot stream. `checksum` is the CRC-32 of all preceding bytes. */
export function encodeStateTrailer(platform: Platform, entries: number, live: number, checksum: number): Uint8Array {
  const bytes = platform.allocate(TRAILER_BYTES_MAX + CRC_BYTES);
  bytes[0] = 0;
  const end = writeVarint(bytes, writeVarint(bytes, 1, entries), live);
  writeU32(bytes, end, platform.crc32(view(bytes, 0, end), checksum));
  return view(bytes, 0, end + CRC_BYTES);
}

function assertNotReleased(state: FrozenStoreState): void {
  if (state.isReleased()) throw new Error('cannot read a store view that has been released');
}

/** Serializes a frozen view of the store, one chunk at a time. */
export class SnapshotChunks {
  readonly #platform: Platform;
  readonly #state: SnapshotState;
  readonly #entries: EntryStream;
  /** Leases that are still to be written. */
  readonly #leases: Iterator<LeaseInfo, undefined>;
  /** An encoded item that is too large for one chunk. #largeOffset counts how many of its bytes have been returned. */
  #largeItem: Uint8Array | undefined;
  #largeOffset = 0;
  #phase: 'header' | 'leases' | 'entries' | 'done' = 'header';
  #checksum = 0;
  /** CRC-32 of the last chunk alone, or undefined if that is not known without another pass. */
  lastChecksum: number | undefined;

  constructor(platform: Platform, state: SnapshotState) {
    this.#platform = platform;
    this.#state = state;
    this.#leases = state.control.leases[Symbol.iterator]();
    this.#entries = new EntryStream(state);
  }

  /** CRC-32 of the bytes returned so far, excluding the checksum field at the end of the stream. */
  get checksum(): number {
    return this.#checksum;
  }

  /**
   * Returns the next chunk of at most `maxBytes`, or undefined at the end. A chunk may be empty, because each call does
   * only a limited amount of work.
   *
   * `into` is an optional buffer of at least `maxBytes`. If you pass one, the returned chunk may point into it.
   */
  next(maxBytes: number, into?: Uint8Array): Uint8Array | undefined {
    if (!(Number.isSafeInteger(maxBytes) && maxBytes > 0)) throw new Error(`invalid chunk size: ${maxBytes} bytes`);
    this.lastChecksum = undefined;

    for (;;) {
      if (this.#largeItem !== undefined) return this.#nextChunkOfLargeItem(this.#largeItem, maxBytes);
      switch (this.#phase) {
        case 'done':
          return undefined;
        case 'header':
          this.#phase = 'leases';
          this.#largeItem = this.#header();
          break;
        case 'leases':
          this.#largeItem = this.#nextLeases(maxBytes);
          if (this.#largeItem === undefined) this.#phase = 'entries';
          break;
        case 'entries': {
          const chunk = this.#nextChunkOfEntries(maxBytes, into);
          if (chunk !== undefined) return chunk;
        }
      }
    }
  }

  #nextChunkOfLargeItem(large: Uint8Array, maxBytes: number): Uint8Array {
    const end = Math.min(large.length, this.#largeOffset + maxBytes);
    const chunk = view(large, this.#largeOffset, end);
    this.#largeOffset = end;
    if (end === large.length) {
      this.#largeItem = undefined;
      this.#largeOffset = 0;
    }
    return chunk;
  }

  /**
   * Returns the next chunk of encoded entries. If the next item is the trailer or is too large for a chunk, stores the
   * item in #largeItem and returns undefined.
   */
  #nextChunkOfEntries(maxBytes: number, into: Uint8Array | undefined): Uint8Array | undefined {
    assertNotReleased(this.#state);
    if (this.#entries.isDone) {
      this.#phase = 'done';
      this.#largeItem = this.#trailer();
      return undefined;
    }

    const itemBytesMax = this.#entries.nextItemBytesMax();
    if (itemBytesMax > maxBytes) {
      const item = this.#platform.allocate(itemBytesMax);
      this.#largeItem = this.#addToChecksum(view(item, 0, this.#entries.fill(item, 0)));
      return undefined;
    }

    const chunk = view(into ?? this.#platform.allocate(maxBytes), 0, maxBytes);
    const seed = this.#checksum;
    const filled = this.#addToChecksum(view(chunk, 0, this.#entries.fill(chunk, 0)));
    this.lastChecksum = withoutSeed(this.#checksum, seed, filled.length);
    return filled;
  }

  #addToChecksum(bytes: Uint8Array): Uint8Array {
    this.#checksum = this.#platform.crc32(bytes, this.#checksum);
    return bytes;
  }

  #header(): Uint8Array {
    const { revision, compactRevision, control } = this.#state;
    const { clusterVersion, timeMs, date, alarms, leases, revisionDates, sessions } = control;
    const header = {
      revision,
      compactRevision,
      clusterVersion,
      timeMs,
      date,
      alarms,
      leases: leases.size,
      revisionDates,
      sessions,
    };
    return this.#addToChecksum(encodeStateHeader(this.#platform, header, control.auth, control.authors));
  }

  /** Encodes the next leases, about `maxBytes` of them and at least one. Returns undefined if no leases remain. */
  #nextLeases(maxBytes: number): Uint8Array | undefined {
    const leases: LeaseInfo[] = [];
    let bytesMax = 0;
    while (bytesMax < maxBytes) {
      const { value } = this.#leases.next();
      if (value === undefined) break;
      leases.push(value);
      bytesMax += LEASE_BYTES_MAX + (value.user?.length ?? 0);
    }
    if (leases.length === 0) return undefined;

    const writer = new ByteWriter(this.#platform, bytesMax);
    for (const { lease, ttlSeconds, ttlMs, deadlineMs, user } of leases) {
      writer.int64(lease);
      if (ttlMs !== undefined || user !== undefined) writer.byte(0);
      if (user !== undefined) {
        writer.byte(0);
        writer.latin1(user);
      }
      writer.varint(ttlMs ?? ttlSeconds);
      writer.varint(deadlineMs);
    }
    return this.#addToChecksum(writer.finish());
  }

  #trailer(): Uint8Array {
    const { entries, live } = this.#entries;
    const trailer = encodeStateTrailer(this.#platform, entries, live, this.#checksum);
    this.#addToChecksum(view(trailer, 0, trailer.length - CRC_BYTES));
    return trailer;
  }
}

/**
 * A hash of the store's data. Two stores that have the same data at a revision have the same hash for that revision.
 */
export interface StoreHash {
  readonly kind: 'hash';
  /** CRC-32, unsigned. */
  readonly hash: number;
  readonly revision: number;
  readonly compactRevision: number;
}

/**
 * Incrementally computes a CRC-32 of the key-values at a revision. The hash covers only the entries that would survive
 * a compaction at that revision. Members with equal data thus get the same hash, even if they have compacted at
 * different revisions.
 *
 * If hashing takes more than one event loop turn, `state` must come from a frozen view. The view stays in memory until
 * finish() or release() is called.
 */
export class StateHasher {
  readonly #platform: Platform;
  readonly #state: FrozenStoreState;
  readonly #revision: number;
  readonly #release: (() => void) | undefined;
  readonly #entries: EntryStream;
  #buffer: Uint8Array;
  #checksum = 0;

  /** The caller must validate `revision`; 0 or less is the latest. `release` releases the frozen view. */
  constructor(platform: Platform, state: FrozenStoreState, revision: number, release?: () => void) {
    this.#platform = platform;
    this.#state = state;
    this.#revision = revision <= 0 ? state.revision : revision;
    this.#release = release;
    this.#entries = new EntryStream({ ...state, revision: this.#revision, compactRevision: this.#revision });
    this.#buffer = platform.allocate(HASH_SLICE_BYTES);
  }

  /**
   * Hashes about HASH_SLICE_BYTES more bytes, or one whole item if that item is larger. Returns true if work remains.
   */
  step(): boolean {
    assertNotReleased(this.#state);
    const entries = this.#entries;
    if (entries.isDone) return false;
    if (entries.nextItemBytesMax() > this.#buffer.length) {
      this.#buffer = this.#platform.allocate(entries.nextItemBytesMax());
    }
    const end = entries.fill(this.#buffer, 0);
    this.#checksum = this.#platform.crc32(view(this.#buffer, 0, end), this.#checksum);
    return !entries.isDone;
  }

  /** Hashes the remaining data at once, and returns the hash. */
  finish(): StoreHash {
    while (!this.#entries.isDone) this.step();
    this.release();
    const { compactRevision } = this.#state;
    return { kind: 'hash', hash: this.#checksum, revision: this.#revision, compactRevision };
  }

  release(): void {
    this.#release?.();
  }
}

/**
 * Checksum of the whole state: the CRC-32 of its snapshot, excluding the trailer's checksum field. Takes linear time.
 */
export function hashSnapshot(platform: Platform, state: SnapshotState): number {
  const chunks = new SnapshotChunks(platform, state);
  while (chunks.next(HASH_SLICE_BYTES) !== undefined);
  return chunks.checksum;
}

/**
 * A point-in-time view of the store, unaffected by later writes. The versions that it can read stay until release() is
 * called.
 */
export class FrozenStore {
  readonly revision: number;
  readonly compactRevision: number;
  readonly keyCount: number;
  /** Estimated memory of keys, values and history. */
  readonly bytes: number;
  readonly reader: Reader;
  readonly #platform: Platform;
  #content: SnapshotState | undefined;

  constructor(platform: Platform, state: Omit<SnapshotState, 'isReleased'>, bytes: number, reader: Reader) {
    this.revision = state.revision;
    this.compactRevision = state.compactRevision;
    this.keyCount = state.root.live;
    this.bytes = bytes;
    this.reader = reader;
    this.#platform = platform;
    this.#content = { ...state, isReleased: () => this.#content === undefined };
  }

  /** Replaces the token signing key in this view only. */
  replaceTokenKey(tokenKey: Uint8Array): void {
    const state = this.#state();
    this.#content = { ...state, control: { ...state.control, auth: { ...state.control.auth, tokenKey } } };
  }

  /** Returns a snapshot stream of the whole state. Several streams can be read concurrently. */
  chunks(): SnapshotChunks {
    return new SnapshotChunks(this.#platform, this.#state());
  }

  /** Returns a snapshot stream of the state without its keys. */
  chunksWithoutKeys(): SnapshotChunks {
    return new SnapshotChunks(this.#platform, { ...this.#state(), root: Node.leaf(0, 0, []) });
  }

  get control(): ControlState {
    return this.#state().control;
  }

  orderVersions(): Generator<void, OrderedVersions> {
    return orderVersions(this.#state());
  }

  range(operation: RangeOperation): RangeResponse | ErrorResponse {
    const state = this.#state();
    return readRange({ ...state, record: new RecordReader(state.versions) }, operation);
  }

  /**
   * Returns an incremental hasher for the data at `revision`, which the caller must validate. The hasher releases this
   * view.
   */
  hasher(revision: number): StateHasher {
    return new StateHasher(this.#platform, this.#state(), revision, () => this.release());
  }

  /** Releases the frozen state and invalidates its snapshot streams. A second call does nothing. */
  release(): void {
    this.#content = undefined;
    this.reader.release();
  }

  /** Returns the checksum of the whole frozen state (see StateMachine.stateHash()). */
  stateHash(): number {
    return hashSnapshot(this.#platform, this.#state());
  }

  #state(): SnapshotState {
    if (this.#content === undefined) throw new Error('cannot read a store view that has been released');
    return this.#content;
  }
}

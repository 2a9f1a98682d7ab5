/**
 * Writes a snapshot stream (snapshot.ts) from external data, such as an etcd database. Validation is left to
 * StateReader.
 */
import { view } from '@quorate/common/byte-reader';
import { INT64_BYTES, VARINT_BYTES_MAX, writeInt64, writeVarint } from '@quorate/common/integers';
import {
  RECORD_HEADER_BYTES_MAX,
  RECORD_MORE,
  RECORD_ORDER,
  RECORD_TOMBSTONE,
  writeRecord,
} from '../keyspace/record.js';
import type { AuthState } from '../model/auth-types.js';
import { SINCE } from '../model/features.js';
import type { Platform } from '../model/platform.js';
import type { Key, KeyValue, LeaseId } from '../model/types.js';
import { EMPTY_STATE } from './loader.js';
import { encodeStateHeader, encodeStateTrailer, type StateHeader } from './snapshot.js';

const CHUNK_BYTES = 256 * 1024;

/** One version of a key. A deletion has the version number 0. */
export interface WrittenVersion extends Omit<KeyValue, 'key'> {
  /** Orders the changes of one revision; see record.ts. */
  readonly order: number;
}

/**
 * Call header() or copy(), then lease() or copy() for each lease, then key() and its versions for each key in order,
 * then finish().
 */
export class StateWriter {
  /** Finished chunks, which the caller takes. */
  readonly chunks: Uint8Array[] = [];
  readonly #platform: Platform;
  #chunk: Uint8Array = new Uint8Array(0);
  #end = 0;
  #checksum = 0;
  #entries = 0;
  #liveKeys = 0;
  #isAtKey = false;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /** Writes the header, with cluster time 0. */
  header(header: Pick<StateHeader, 'revision' | 'compactRevision' | 'leases'>, auth: AuthState): void {
    const whole = { ...EMPTY_STATE, clusterVersion: SINCE.revisionDates, ...header };
    this.copy(encodeStateHeader(this.#platform, whole, auth, []));
  }

  /** Adds a lease that has its whole TTL left. */
  lease(lease: LeaseId, ttlSeconds: number): void {
    const chunk = this.#reserve(INT64_BYTES + 2 * VARINT_BYTES_MAX);
    writeInt64(chunk, this.#end, lease);
    this.#end = writeVarint(chunk, writeVarint(chunk, this.#end + INT64_BYTES, ttlSeconds), 1000 * ttlSeconds);
  }

  /** Adds a header or a lease of another stream. */
  copy(bytes: Uint8Array): void {
    this.#reserve(bytes.length).set(bytes, this.#end);
    this.#end += bytes.length;
  }

  key(key: Key): void {
    const chunk = this.#reserve(VARINT_BYTES_MAX + key.length);
    const start = writeVarint(chunk, this.#end, key.length);
    this.#end = start + this.#platform.writeLatin1(key, chunk, start);
    this.#entries++;
    this.#isAtKey = true;
  }

  /** Adds the key's next version. The newest comes first. */
  version({ createRevision, modRevision, version, lease, order, value }: WrittenVersion, hasOlder: boolean): void {
    const chunk = this.#reserve(VARINT_BYTES_MAX + RECORD_HEADER_BYTES_MAX + value.length);
    const start = writeVarint(chunk, this.#end, modRevision);
    if (version === 0) {
      chunk[start] = RECORD_TOMBSTONE | (order === 0 ? 0 : RECORD_ORDER);
      this.#end = order === 0 ? start + 1 : writeVarint(chunk, start + 1, order);
    } else {
      this.#end = writeRecord(chunk, start, modRevision - createRevision, version, lease, order, value);
      if (this.#isAtKey) this.#liveKeys++;
    }
    if (hasOlder) (chunk[start] as number) |= RECORD_MORE;
    this.#isAtKey = false;
  }

  finish(): void {
    this.#endChunk();
    this.chunks.push(encodeStateTrailer(this.#platform, this.#entries, this.#liveKeys, this.#checksum));
  }

  #reserve(bytes: number): Uint8Array {
    if (this.#end + bytes > this.#chunk.length) {
      this.#endChunk();
      this.#chunk = this.#platform.allocate(Math.max(CHUNK_BYTES, bytes));
    }
    return this.#chunk;
  }

  #endChunk(): void {
    if (this.#end === 0) return;
    const chunk = view(this.#chunk, 0, this.#end);
    this.#checksum = this.#platform.crc32(chunk, this.#checksum);
    this.chunks.push(chunk);
    this.#end = 0;
  }
}

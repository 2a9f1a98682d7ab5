/**
 * Regroups etcd's changes, which are in the order of their revisions, by key. Memory holds the keys and 40 bytes for
 * each change. The values stay in the file, and are read again when their key is written out.
 */
import { NO_LEASE, type StateWriter } from '@quorate/state-machine';
import { type BoltRow, corruptionError } from './bolt-reader.js';
import type { FileWindow } from './file-window.js';
import { decodeKeyRow, decodeRevision, isDeletion } from './key-rows.js';

/** Offsets of a change's fields in a block. OLDER holds the index of the key's previous change, or -1. */
const [POSITION, LENGTH, REVISION, ORDER, OLDER, FIELD_COUNT] = [0, 1, 2, 3, 4, 5];
/** Changes are kept in blocks of this many, so that growing copies nothing. */
const BLOCK_CHANGES = 4096;
/** A Map holds 2^24 entries at most, so the keys are spread over several. */
const MAP_KEYS_MAX = 2 ** 23;
/** The usual size of etcd's pages. The next rows may be in any other page, so reading further ahead gains little. */
const PAGE_BYTES = 4096;

export class KeyHistory {
  /** The highest revision of any row. */
  revision = 1;
  count = 0;
  /** Number of keys whose lease is missing, and which therefore never expire at etcd either. */
  orphans = 0;
  /** Keys that, with their current value, exceed the request size limit. */
  readonly oversized: string[] = [];
  readonly #file: FileWindow;
  readonly #requestBytesMax: number;
  readonly #blocks: Float64Array[] = [];
  readonly #newestChangeByKey: Map<string, number>[] = [new Map()];
  #order = 0;

  constructor(file: FileWindow, requestBytesMax: number) {
    this.#file = file;
    this.#requestBytesMax = requestBytesMax;
  }

  add({ key: rowKey, position, length }: BoltRow): void {
    const revision = decodeRevision(rowKey, position);
    this.#order = revision === this.revision ? this.#order + 1 : 0;
    this.revision = revision;

    const row = decodeKeyRow(this.#file.read(position, length));
    // `etcdutl snapshot restore --bump-revision` leaves a row without a key.
    if (row.key.length === 0 && row.modRevision === 0) return;
    const isConsistent = row.modRevision === revision && row.createRevision <= revision && row.version > 0;
    if (row.key.length === 0 || !(isDeletion(rowKey) || (isConsistent && row.version <= revision))) {
      throw corruptionError(position, `the change at revision ${revision} has inconsistent fields`);
    }

    const key = row.key.toString('latin1');
    const map = this.#mapOf(key);
    if (this.count % BLOCK_CHANGES === 0) this.#blocks.push(new Float64Array(BLOCK_CHANGES * FIELD_COUNT));
    const numbers = [position, isDeletion(rowKey) ? 0 : length, revision, this.#order, map.get(key) ?? -1];
    this.#blocks.at(-1)?.set(numbers, (this.count % BLOCK_CHANGES) * FIELD_COUNT);
    map.set(key, this.count++);
  }

  /** Replaces the order of each change within its revision, from the first change to the last. */
  reorder(next: () => number): void {
    for (let change = 0; change < this.count; change++) {
      (this.#blocks[Math.floor(change / BLOCK_CHANGES)] as Float64Array)[
        (change % BLOCK_CHANGES) * FIELD_COUNT + ORDER
      ] = next();
    }
  }

  /**
   * Writes the versions that survive a compaction at `compactRevision`, and yields whenever the writer has output. The
   * file may hold older versions too, because etcd compacts in the background.
   */
  *write(writer: StateWriter, compactRevision: number, leases: ReadonlySet<bigint>): Generator<void, void> {
    const isVisible = (change: number): boolean =>
      change >= 0 && (this.#field(change, LENGTH) > 0 || this.#field(change, REVISION) >= compactRevision);

    let previous = -1;
    for (const key of this.#newestChangeByKey.flatMap((map) => [...map.keys()]).toSorted()) {
      const newest = this.#mapOf(key).get(key) as number;
      if (!isVisible(newest)) continue;

      writer.key(key);
      for (let change = newest, hasOlder = true; hasOlder; change = this.#field(change, OLDER)) {
        const [modRevision, order] = [this.#field(change, REVISION), this.#field(change, ORDER)];
        const [position, length] = [this.#field(change, POSITION), this.#field(change, LENGTH)];
        // Reading ahead helps only for keys that were written in key order, because those are neighbours in the file.
        const row = decodeKeyRow(this.#file.read(position, length, change === previous + 1 ? PAGE_BYTES : 0));
        previous = change;

        const isOrphan = change === newest && row.lease !== NO_LEASE && !leases.has(row.lease);
        if (isOrphan) this.orphans++;
        hasOlder = modRevision > compactRevision && isVisible(this.#field(change, OLDER));
        const { createRevision, version, value } = row;
        if (change === newest && key.length + value.length > this.#requestBytesMax) this.oversized.push(key);

        writer.version(
          { createRevision, modRevision, version, value, order, lease: isOrphan ? NO_LEASE : row.lease },
          hasOlder,
        );
        if (writer.chunks.length > 0) yield;
      }
    }
  }

  #mapOf(key: string): Map<string, number> {
    const last = this.#newestChangeByKey.at(-1) as Map<string, number>;
    if (this.#newestChangeByKey.length === 1 && last.size < MAP_KEYS_MAX) return last;
    const holder = this.#newestChangeByKey.find((map) => map.has(key));
    if (holder !== undefined || last.size < MAP_KEYS_MAX) return holder ?? last;
    const fresh = new Map<string, number>();
    this.#newestChangeByKey.push(fresh);
    return fresh;
  }

  #field(change: number, offset: number): number {
    return (this.#blocks[Math.floor(change / BLOCK_CHANGES)] as Float64Array)[
      (change % BLOCK_CHANGES) * FIELD_COUNT + offset
    ] as number;
  }
}

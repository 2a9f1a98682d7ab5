/**
 * Builds the change index for a newly loaded state. Changes are bucketed by revision during a tree walk, so only revisions with several
 * changes need sorting.
 */
import { Cursor } from './cursor.js';
import type { Keyspace } from './keyspace.js';
import type { RecordReader } from './record.js';
import { CHUNK_CHANGES, Chunk, RevisionIndex } from './revision-index.js';
import type { Key } from './types.js';
import { NO_VERSION, type Version } from './versions.js';

/** Number of changes processed per slice: about a millisecond of work. */
const SLICE_CHANGES = 8 * 1024;
/** Creating or sorting one index chunk counts as much work as processing this many changes. */
const CHUNK_WORK = 64;

/** Collects the changes of a fixed number (CHUNK_CHANGES) of consecutive revisions. Changes arrive in key order. */
class RevisionSpan {
  /** The first change of each revision, in the revision's slot. */
  readonly #firsts: Chunk;
  /** Number of revisions with at least one change. */
  #revisions = 0;
  /**
   * All further changes, in key order. They are kept in flat arrays: an object for each would need more heap than the quota leaves free,
   * and a full store could not be loaded.
   */
  readonly #furtherKeys: Key[] = [];
  readonly #furtherVersions: Version[] = [];

  constructor(firstRevision: number) {
    this.#firsts = new Chunk(firstRevision);
  }

  /** Number of changes that share their revision with an earlier one. */
  get further(): number {
    return this.#furtherKeys.length;
  }

  push(key: Key, version: Version, revision: number): void {
    const firsts = this.#firsts;
    const slot = revision - firsts.firstRevision;
    if (firsts.version(slot) === NO_VERSION) {
      firsts.set(slot, key, version, revision);
      if (slot >= firsts.length) firsts.length = slot + 1;
      this.#revisions++;
    } else {
      this.#furtherKeys.push(key);
      this.#furtherVersions.push(version);
    }
  }

  /** Returns all changes in order. If every revision has exactly one change, they are already sorted. */
  inOrder(record: RecordReader): Chunk {
    const firsts = this.#firsts;
    if (this.further === 0 && this.#revisions === firsts.length) return firsts;
    const keys = this.#furtherKeys;
    const versions = this.#furtherVersions;
    const furtherCount = keys.length;
    // Append the first changes to the same arrays, so that an index can name any change. `bySlot` lists the changes of each revision.
    const bySlot = Array.from({ length: firsts.length }, (_, slot): number[] => {
      if (firsts.version(slot) === NO_VERSION) return [];
      versions.push(firsts.version(slot));
      return [keys.push(firsts.keys[slot] as Key) - 1];
    });
    const orders = new Uint32Array(versions.length);
    versions.forEach((version, index) => {
      record.read(version);
      orders[index] = record.order;
      if (index < furtherCount) bySlot[record.modRevision - firsts.firstRevision]?.push(index);
    });
    const ordered = new Chunk(firsts.firstRevision, Math.max(CHUNK_CHANGES, keys.length));
    bySlot.forEach((indexes, slot) => {
      // The sort is stable, so the changes of one operation stay in key order.
      indexes.sort((left, right) => (orders[left] as number) - (orders[right] as number));
      for (const at of indexes) ordered.push(keys[at] as Key, versions[at] as Version, firsts.firstRevision + slot);
    });
    return ordered;
  }
}

export class RevisionIndexBuilder {
  readonly #keyspace: Keyspace;
  readonly #compactRevision: number;
  /** The next key. */
  readonly #cursor: Cursor;
  /** The RevisionSpans, keyed by span number. Span 0 starts at the compacted revision. */
  readonly #spans: Map<number, RevisionSpan> = new Map();
  /** Spans that still need sorting, newest first. Undefined until all keys have been visited. */
  #unordered: RevisionSpan[] | undefined;
  readonly #ordered: Chunk[] = [];

  /** The keyspace must be fully loaded, and must not change until finish() is called. */
  constructor(keyspace: Keyspace, compactRevision: number) {
    this.#keyspace = keyspace;
    this.#compactRevision = compactRevision;
    this.#cursor = new Cursor(keyspace.tree.root, '');
  }

  /** Builds the next part of the index. Returns true if work remains. */
  step(): boolean {
    if (this.#unordered === undefined) {
      this.#place();
      return true;
    }
    for (let work = 0; work < SLICE_CHANGES; work += CHUNK_WORK) {
      const span = this.#unordered.pop();
      if (span === undefined) return false;
      work += span.further;
      this.#ordered.push(span.inOrder(this.#keyspace.record));
    }
    return true;
  }

  finish(): RevisionIndex {
    while (this.step());
    return RevisionIndex.of(this.#ordered);
  }

  /** Takes the next batch of keys and groups their changes by revision. */
  #place(): void {
    const cursor = this.#cursor;
    const { versions } = this.#keyspace;
    let work = 0;
    for (let { key } = cursor; key !== undefined; key = cursor.key) {
      if (work >= SLICE_CHANGES) return;
      for (let { version } = cursor; version !== NO_VERSION; version = versions.previous(version)) {
        const revision = versions.modRevision(version);
        work++;
        if (revision < this.#compactRevision) break;
        const number = Math.floor((revision - this.#compactRevision) / CHUNK_CHANGES);
        let span = this.#spans.get(number);
        if (span === undefined) {
          span = new RevisionSpan(this.#compactRevision + number * CHUNK_CHANGES);
          this.#spans.set(number, span);
          work += CHUNK_WORK;
        }
        span.push(key, version, revision);
      }
      cursor.next();
    }
    const latestFirst = [...this.#spans].toSorted(([left], [right]) => right - left);
    this.#unordered = latestFirst.map(([, span]) => span);
    this.#spans.clear();
  }
}

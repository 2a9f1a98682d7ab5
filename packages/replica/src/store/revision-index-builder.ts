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
  readonly chunk: Chunk;
  changes = 0;
  /** Number of revisions with at least one change. */
  revisions = 0;
  /** For revisions with more than one change: maps the revision's slot to its changes, in key order. */
  readonly several: Map<number, Change[]> = new Map();

  constructor(firstRevision: number) {
    this.chunk = new Chunk(firstRevision);
  }

  push(key: Key, version: Version, revision: number, record: RecordReader): void {
    const { chunk } = this;
    const slot = revision - chunk.firstRevision;
    const present = chunk.version(slot);
    this.changes++;
    if (present === NO_VERSION) {
      chunk.set(slot, key, version, revision);
      if (slot >= chunk.length) chunk.length = slot + 1;
      this.revisions++;
      return;
    }
    const several = this.several.get(slot);
    if (several === undefined) {
      this.several.set(slot, [changeOf(chunk.keys[slot] as Key, present, record), changeOf(key, version, record)]);
    } else {
      several.push(changeOf(key, version, record));
    }
  }

  /** Returns all changes in order. If every revision has exactly one change, the chunk is already sorted. */
  inOrder(): Chunk {
    const { chunk, several } = this;
    if (several.size === 0 && this.revisions === chunk.length) return chunk;
    const ordered = new Chunk(chunk.firstRevision, Math.max(CHUNK_CHANGES, this.changes));
    for (let slot = 0; slot < chunk.length; slot++) {
      const version = chunk.version(slot);
      const revision = chunk.firstRevision + slot;
      if (version === NO_VERSION) continue;
      const changes = several.get(slot);
      if (changes === undefined) {
        ordered.push(chunk.keys[slot] as Key, version, revision);
      } else {
        // The sort is stable, so the changes of one operation stay in key order.
        changes.sort((left, right) => left.order - right.order);
        for (const change of changes) ordered.push(change.key, change.version, revision);
      }
    }
    return ordered;
  }
}

interface Change {
  readonly key: Key;
  readonly version: Version;
  /** Index of the operation in its transaction. */
  readonly order: number;
}

/**
 * Builds a Change. Its `order` field is read right away, while the record is in the CPU cache. Records are laid out by key, so reading
 * them later by revision would cause cache misses.
 */
function changeOf(key: Key, version: Version, record: RecordReader): Change {
  record.read(version);
  return { key, version, order: record.order };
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
      this.#ordered.push(span.inOrder());
      work += span.several.size;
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
    const { versions, record } = this.#keyspace;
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
        span.push(key, version, revision, record);
      }
      cursor.next();
    }
    const latestFirst = [...this.#spans].toSorted(([left], [right]) => right - left);
    this.#unordered = latestFirst.map(([, span]) => span);
    this.#spans.clear();
  }
}

/**
 * Builds the index of changes by revision after a snapshot has been loaded. The builder visits all keys and puts each
 * change into a bucket of consecutive revisions (a RevisionSpan). It then sorts each bucket, unless every revision in
 * the bucket has exactly one change.
 */
import { Cursor, EVERY_KEY } from '../keyspace/cursor.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { RecordReader } from '../keyspace/record.js';
import { CHUNK_CHANGES, Chunk, RevisionIndex } from '../keyspace/revision-index.js';
import { NO_VERSION, type Version } from '../keyspace/versions.js';

/** Number of changes processed per step: about a millisecond of work. */
const SLICE_CHANGES = 8 * 1024;
/** Cost of creating one index chunk, expressed as the number of changes that take as long to process. */
const CHUNK_WORK = 64;

/**
 * Layout of one change in a RevisionSpan's list: CHANGE_INTS integers, at the offsets below. SLOT is the change's
 * revision minus the first revision of the RevisionSpan.
 */
const CHANGE_INTS = 3;
const VERSION = 0;
const SLOT = 1;
const ORDER = 2;
const NO_INTS: Int32Array = new Int32Array(0);

/** Collects the changes of a fixed number (CHUNK_CHANGES) of consecutive revisions. Changes arrive in key order. */
class RevisionSpan {
  readonly #firstRevision: number;
  readonly #record: RecordReader;
  /**
   * The changes, in one slot per revision. Once a revision gets a second change, all changes move to a list (#ints) and
   * this field becomes undefined.
   */
  #slots: Chunk | undefined;
  /**
   * The list of changes, stored as integers to save memory. With one object per change, a store that has reached its
   * storage quota would run out of heap while loading.
   */
  #ints: Int32Array = NO_INTS;
  #listLength = 0;
  #orderMax = 0;
  changes = 0;

  constructor(firstRevision: number, record: RecordReader) {
    this.#firstRevision = firstRevision;
    this.#record = record;
    this.#slots = new Chunk(firstRevision);
  }

  push(version: Version, revision: number): void {
    const slots = this.#slots;
    const slot = revision - this.#firstRevision;
    this.changes++;
    if (slots?.version(slot) === NO_VERSION) {
      slots.set(slot, version, revision);
      if (slot >= slots.length) slots.length = slot + 1;
      return;
    }
    this.#moveSlotsToList();
    this.#appendToList(version, slot);
  }

  /**
   * Returns all changes in order, and pauses (yields) after each batch of work. Skips the sort if every revision has
   * exactly one change.
   */
  *inOrder(): Generator<void, Chunk> {
    if (this.#slots?.length === this.changes) return this.#slots;
    this.#moveSlotsToList();
    // Order the changes by revision, then operation index, then key. They arrive in key order, so two stable sorts are
    // enough: first by operation index, and then by revision.
    const byOrder = yield* this.#countingSort(undefined, ORDER, this.#orderMax + 1);
    const sorted = yield* this.#countingSort(byOrder, SLOT, CHUNK_CHANGES);
    const chunk = new Chunk(this.#firstRevision, Math.max(CHUNK_CHANGES, this.changes));
    yield* this.#inSlices((at) => {
      const change = sorted[at] as number;
      const revision = this.#firstRevision + this.#field(change, SLOT);
      chunk.push(this.#field(change, VERSION) as Version, revision);
    });
    return chunk;
  }

  /**
   * Sorts changes by `field` with a stable counting sort. The field's values must be below `bound`. The argument
   * `changes` and the result identify each change by its index in this bucket's list. Pass undefined to sort the whole
   * list.
   */
  *#countingSort(changes: Uint32Array | undefined, field: number, bound: number): Generator<void, Uint32Array> {
    const starts = new Uint32Array(bound + 1);
    const sorted = new Uint32Array(this.changes);
    yield* this.#inSlices((at) => void (starts[this.#field(at, field) + 1] as number)++);
    for (let value = 1; value < bound; value++) (starts[value] as number) += starts[value - 1] as number;
    yield* this.#inSlices((at) => {
      const change = changes?.[at] ?? at;
      sorted[(starts[this.#field(change, field)] as number)++] = change;
    });
    return sorted;
  }

  *#inSlices(visit: (at: number) => void): Generator<void, void> {
    for (let from = 0; from < this.changes; from += SLICE_CHANGES) {
      if (from > 0) yield;
      const to = Math.min(this.changes, from + SLICE_CHANGES);
      for (let at = from; at < to; at++) visit(at);
    }
  }

  #field(change: number, field: number): number {
    return this.#ints[change * CHANGE_INTS + field] as number;
  }

  /**
   * Moves all changes from the one-per-revision array (#slots) to the list (#ints), which allows several changes per
   * revision.
   */
  #moveSlotsToList(): void {
    const slots = this.#slots;
    if (slots === undefined) return;
    this.#slots = undefined;
    for (let slot = 0; slot < slots.length; slot++) {
      if (slots.version(slot) !== NO_VERSION) this.#appendToList(slots.version(slot), slot);
    }
  }

  #appendToList(version: Version, slot: number): void {
    const at = this.#listLength * CHANGE_INTS;
    if (at === this.#ints.length) {
      const grown = new Int32Array(Math.max(CHUNK_CHANGES * CHANGE_INTS, 2 * at));
      grown.set(this.#ints);
      this.#ints = grown;
    }

    // Read the record's `order` field now rather than during the sort. Records lie in memory in key order, which is
    // also the current visiting order. Reading them later in revision order would miss the CPU cache.
    this.#record.read(version);
    const { order } = this.#record;

    this.#listLength++;
    this.#ints[at + VERSION] = version;
    this.#ints[at + SLOT] = slot;
    this.#ints[at + ORDER] = order;
    this.#orderMax = Math.max(this.#orderMax, order);
  }
}

export class RevisionIndexBuilder {
  readonly #keyspace: Keyspace;
  readonly #compactRevision: number;
  /** Cursor at the next key to visit. */
  readonly #cursor: Cursor;
  /** Buckets of consecutive revisions, keyed by bucket number. Bucket 0 starts at the compacted revision. */
  readonly #spans: Map<number, RevisionSpan> = new Map();
  /** Generator that sorts the buckets of revisions in small steps. Undefined until all keys have been visited. */
  #sortTask: Generator<void, void> | undefined;
  readonly #sortedChunks: Chunk[] = [];

  /** The keyspace must be fully loaded, and must not change until finish() is called. */
  constructor(keyspace: Keyspace, compactRevision: number) {
    this.#keyspace = keyspace;
    this.#compactRevision = compactRevision;
    this.#cursor = new Cursor(keyspace.tree.root, keyspace.versions, EVERY_KEY);
  }

  /** Builds the next part of the index. Returns true if work remains. */
  step(): boolean {
    if (this.#sortTask !== undefined) return this.#sortTask.next().done !== true;
    this.#distribute();
    return true;
  }

  finish(): RevisionIndex {
    while (this.step());
    return RevisionIndex.of(this.#sortedChunks);
  }

  /** Takes the next batch of keys and groups their changes by revision. */
  #distribute(): void {
    const cursor = this.#cursor;
    const { versions, record } = this.#keyspace;
    let work = 0;
    while (cursor.version !== NO_VERSION) {
      if (work >= SLICE_CHANGES) return;
      for (let { version } = cursor; version !== NO_VERSION; version = versions.previous(version)) {
        const revision = versions.modRevision(version);
        work++;
        if (revision < this.#compactRevision) break;

        const number = Math.floor((revision - this.#compactRevision) / CHUNK_CHANGES);
        let span = this.#spans.get(number);
        if (span === undefined) {
          span = new RevisionSpan(this.#compactRevision + number * CHUNK_CHANGES, record);
          this.#spans.set(number, span);
          work += CHUNK_WORK;
        }
        span.push(version, revision);
      }
      cursor.next();
    }

    this.#sortTask = this.#order();
  }

  *#order(): Generator<void, void> {
    let work = 0;
    for (const number of [...this.#spans.keys()].toSorted((left, right) => left - right)) {
      const span = this.#spans.get(number) as RevisionSpan;
      this.#spans.delete(number);
      this.#sortedChunks.push(yield* span.inOrder());
      work += span.changes;
      if (work < SLICE_CHANGES) continue;
      work = 0;
      yield;
    }
  }
}

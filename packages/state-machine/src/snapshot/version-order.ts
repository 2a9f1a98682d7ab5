/**
 * Lists the versions of a frozen store in the order in which they were written: by revision, then by operation, then by
 * key. The store's own index of changes cannot be used, because it is not frozen and lacks the versions from before the
 * last compaction.
 */
import { Cursor, EVERY_KEY } from '../keyspace/cursor.js';
import { RecordReader } from '../keyspace/record.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import type { FrozenStoreState } from './frozen-state.js';

/** Number of versions that are handled between two pauses: one to two milliseconds of work. */
const SLICE_STEPS = 8192;
/** Number of values that one digit of the radix sort can have. */
const RADIX = 2 ** 12;

/** The sorted versions. read() overwrites the fields, and allocates nothing. */
export class OrderedVersions {
  readonly count: number;
  readonly record: RecordReader;
  isDelete = false;
  keyBytes = 0;
  readonly #state: FrozenStoreState;
  readonly #versions: Int32Array;
  readonly #sortedIndexes: Uint32Array;
  #version: Version = NO_VERSION;

  constructor(state: FrozenStoreState, versions: Int32Array, indexes: Uint32Array) {
    this.count = versions.length;
    this.record = new RecordReader(state.versions);
    this.#state = state;
    this.#versions = versions;
    this.#sortedIndexes = indexes;
  }

  /**
   * Loads a version into the fields. They are valid only until the store changes, because garbage collection moves
   * records.
   */
  read(at: number): void {
    const { versions } = this.#state;
    const version = this.#versions[this.#sortedIndexes[at] as number] as Version;
    this.#version = version;
    this.record.read(version);
    this.isDelete = isTombstone(version);
    this.keyBytes = versions.keys.length(versions.keyHandle(version));
  }

  copyKey(into: Uint8Array, offset: number): void {
    const { versions } = this.#state;
    versions.keys.copy(versions.keyHandle(this.#version), into, offset);
  }
}

/**
 * Sorts the visible versions, and pauses after each slice of work. The view must not be released before the last use of
 * the result.
 */
export function* orderVersions(state: FrozenStoreState): Generator<void, OrderedVersions> {
  // The first walk only counts, because growing the arrays would copy them without yielding.
  let count = 0;
  yield* walk(state, () => void count++);

  const versions = new Int32Array(count);
  const revisions = new Float64Array(count);
  const orders = new Uint32Array(count);
  const record = new RecordReader(state.versions);
  let [at, orderMax] = [0, 0];
  yield* walk(state, (version) => {
    record.read(version);
    versions[at] = version;
    revisions[at] = record.modRevision;
    orders[at] = record.order;
    orderMax = Math.max(orderMax, record.order);
    at++;
  });

  // The walk is in the order of keys, and the sort is stable.
  const indexes = yield* sortRowIndexes(count, [
    [orders, orderMax],
    [revisions, state.revision],
  ]);
  return new OrderedVersions(state, versions, indexes);
}

/**
 * Radix-sorts the indexes of `count` rows off the heap, and yields periodically. Each column comes with its largest
 * value. The last column is the most significant.
 */
export function* sortRowIndexes(
  count: number,
  columns: readonly (readonly [values: Uint32Array | Float64Array, max: number])[],
): Generator<void, Uint32Array> {
  let [indexes, spare] = [new Uint32Array(count), new Uint32Array(count)];
  for (let index = 0; index < count; index++) {
    if (index % SLICE_STEPS === 0) yield;
    indexes[index] = index;
  }

  for (const [values, max] of columns) {
    for (let unit = 1; unit <= max; unit *= RADIX) {
      yield* sortByDigit(indexes, spare, values, unit);
      [indexes, spare] = [spare, indexes];
    }
  }
  return indexes;
}

function* walk(state: FrozenStoreState, visit: (version: Version) => void): Generator<void, void> {
  const { versions, revision, compactRevision } = state;
  let steps = 0;
  for (const cursor = new Cursor(state.root, versions, EVERY_KEY); cursor.version !== NO_VERSION; cursor.next()) {
    let version = versions.visible(versions.at(cursor.version, revision), compactRevision);
    do {
      if (++steps % SLICE_STEPS === 0) yield;
      if (version === NO_VERSION) break;
      visit(version);
      version = versions.visibleBelow(version, compactRevision);
    } while (version !== NO_VERSION);
  }
}

function* sortByDigit(
  from: Uint32Array,
  to: Uint32Array,
  values: Uint32Array | Float64Array,
  unit: number,
): Generator<void, void> {
  const digitAt = (index: number): number => Math.floor((values[index] as number) / unit) % RADIX;

  const starts = new Uint32Array(RADIX + 1);
  for (let index = 0; index < from.length; index++) {
    if (index % SLICE_STEPS === 0) yield;
    (starts[digitAt(index) + 1] as number)++;
  }
  for (let digit = 1; digit < RADIX; digit++) (starts[digit] as number) += starts[digit - 1] as number;

  for (let at = 0; at < from.length; at++) {
    if (at % SLICE_STEPS === 0) yield;
    const index = from[at] as number;
    to[(starts[digitAt(index)] as number)++] = index;
  }
}

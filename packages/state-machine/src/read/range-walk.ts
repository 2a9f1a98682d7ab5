/**
 * Iterates over the results of a range request without allocating an object per result. Implements rules [E1] to [E6].
 *
 * Each step() visits one key or sorts one result, and `work` accumulates the cost. The caller can pause after any step.
 * To resume in a later event loop turn, call retain() in the turn that created the walk.
 *
 * After retain(), the walk reads from a frozen view, as one of the store's readers (readers.ts). The store may abort
 * it: see `isAborted`.
 *
 * The steps depend on the requested order:
 * - Key order, ascending or descending: visit keys until the limit is reached, then count the remaining keys.
 * - Any other order: visit all keys to select the results (selection.ts), then sort and return the results.
 */
import { Cursor } from '../keyspace/cursor.js';
import type { KeyHandle } from '../keyspace/key-table.js';
import type { Reader } from '../keyspace/readers.js';
import type { RecordReader } from '../keyspace/record.js';
import { newestVersion } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import type { Key, KeyValue, RangeOperation } from '../model/types.js';
import { BackwardCursor } from './backward-cursor.js';
import { countLatest, type ReadView } from './read-view.js';
import { TopResults } from './selection.js';

/** Maximum number of versions that one step skips while searching a key's history for the requested revision. */
const VERSIONS_PER_STEP = 16;
/** Cost of one tree lookup, in steps. */
const LOOKUP_WORK = 3;
/** Bytes of a key whose copy counts as one unit of work. */
const BYTES_PER_WORK = 256;
/**
 * Maximum number of prefixes that the `unlessUnder` filter uses. The filter is only a hint, which etcd ignores
 * altogether.
 */
const EXCLUSION_PREFIXES_MAX = 32;
/** Maximum length of a key or prefix to which the `unlessUnder` filter applies, so that one step stays short. */
const EXCLUSION_BYTES_MAX = 2048;
/** Replaces an aborted walk's references to the store. #isCancelled guards every use of them. */
const DROPPED = undefined as never;

/** Thrown by a walk that the store has aborted. */
export class AbortedRead extends Error {}

export class RangeWalk {
  readonly operation: RangeOperation;
  /** Length of the current result's key. */
  keyBytes = 0;
  /** The current result's fields other than the key. The next read from the store overwrites them. */
  record: RecordReader;
  /** True if the range has more keys than `limit`. Valid once `isDone` is true. */
  more = false;
  count = 0;
  /**
   * True if the store has aborted this range read, because it held too much memory. The consumer must then stop
   * reading.
   */
  isAborted = false;
  /** Total work so far. A typical step adds 1 and takes about half a microsecond. */
  work = 0;
  #view: ReadView;
  #register: () => Reader;
  #reader: Reader | undefined;
  readonly #isLatest: boolean;
  readonly #limit: number;
  readonly #hasFilters: boolean;
  #selection: TopResults | undefined;
  /** Maximum number of keys that are considered for sorting (see Selection). */
  readonly #sortCandidatesMax: number;
  #cursor: Cursor | BackwardCursor;
  #version: Version = NO_VERSION;
  /** The current result's key. */
  #key = 0 as KeyHandle;
  /** Number of keys in the range; undefined until it is known. */
  #knownCount: number | undefined;
  /**
   * #visited counts the keys visited in the range. #passed counts the visited keys that passed the request's filters.
   */
  #visited = 0;
  #passed = 0;
  /** The last key of a full page at an earlier revision. */
  #lastKey: Key | undefined;
  #isAtEnd = false;
  /** Whether the last result has been found. */
  #isFinished = false;
  /** True if release() was called before the last result was found. */
  #isCancelled = false;
  /**
   * The version at which #versionAt() resumes, if its search of a key's history did not finish in the previous step.
   */
  #resumeVersion: Version = NO_VERSION;
  #isSelecting: boolean;
  /** Number of sorted results returned so far. */
  #returned = 0;

  /**
   * The caller must have validated the operation's revision. `register` keeps `view` valid beyond the current event
   * loop turn. Without `register`, the walk must end in this turn.
   */
  constructor(view: ReadView, operation: RangeOperation, register: () => Reader = throwNotRetainable) {
    const { countOnly, limit, revision, sortOrder, sortTarget } = operation;
    this.operation = operation;
    this.record = view.record;
    this.#view = view;
    this.#register = register;

    this.#isLatest = revision <= 0 || revision === view.revision;
    this.#limit = countOnly ? 0 : limit > 0 ? limit : Number.POSITIVE_INFINITY;
    this.#hasFilters = !countOnly && hasFilters(operation);
    this.#cursor = this.#newCursor();
    if (!this.#isLatest && (countOnly || limit > 0)) this.#knownCount = view.earlier?.count(operation);

    this.#isSelecting = !countOnly && sortTarget !== 'key';
    // Match etcd for a request that has a `sortTarget` but no `sortOrder`: take only the first `limit` + 1 keys in key
    // order, and then sort those keys by the target.
    const isCutFirst = sortOrder === 'none' && !this.#hasFilters;
    this.#sortCandidatesMax = isCutFirst ? this.#limit + 1 : Number.POSITIVE_INFINITY;
    const selectedMax = isCutFirst ? this.#sortCandidatesMax : this.#limit;
    this.#selection = this.#isSelecting ? new TopResults(operation, selectedMax, view) : undefined;

    if (countOnly && this.#canCount) this.#end();
  }

  /**
   * The key of the result that step() has found. `keyBytes` and copyKey() are faster, because they create no string.
   */
  get key(): Key {
    return this.record.versions.keys.text(this.#key);
  }

  /** Copies the current result's key to `offset` in `into`, and returns the key's length. */
  copyKey(into: Uint8Array, offset: number): number {
    return this.record.versions.keys.copy(this.#key, into, offset);
  }

  /** Number of results that the walk holds in memory so far, to sort them. */
  get sortedKeys(): number {
    return this.#selection?.size ?? 0;
  }

  get isDone(): boolean {
    return this.#isFinished && !this.#isCancelled;
  }

  /**
   * Keeps this range read valid across event loop turns. Call this in the turn that created the read, and call
   * release() when done.
   *
   * Set `mustFinish` if the consumer never waits and cannot handle an abort.
   */
  retain(mustFinish: boolean = false): void {
    if (this.#isCancelled) return;
    this.#reader ??= this.#register();
    this.#reader.onAbort = mustFinish ? undefined : () => this.#abort();
  }

  /** Ends the range read and releases its resources. A second call does nothing. */
  release(): void {
    if (!this.isDone) this.#isCancelled = true;
    this.#isFinished = true;
    this.#reader?.release();
  }

  /** Drops all references to the store, because a stalled consumer may keep the walk for long. */
  #abort(): void {
    this.isAborted = true;
    this.#isCancelled = true;
    this.#reader = undefined;
    this.#selection = undefined;
    this.#register = throwNotRetainable;
    this.#view = DROPPED;
    this.#cursor = DROPPED;
    this.record = DROPPED;
  }

  /**
   * Restarts the range read at its first result, reusing the key count and any sorted results. Call this only when
   * `isDone` is true.
   */
  rewind(): void {
    this.#isFinished = false;
    this.#returned = 0;
    this.#knownCount = this.count;
    if (this.#selection !== undefined) return;
    this.#passed = 0;
    this.#isAtEnd = false;
    this.#cursor = this.#newCursor();
  }

  #newCursor(): Cursor | BackwardCursor {
    const { sortTarget, sortOrder } = this.operation;
    const Direction = sortTarget === 'key' && sortOrder === 'descending' ? BackwardCursor : Cursor;
    return new Direction(this.#view.root, this.record.versions, this.operation, this.#isLatest);
  }

  #setVersion(version: Version): void {
    const { versions } = this.record;
    this.#version = version;
    this.#key = versions.keyHandle(version);
    this.keyBytes = versions.keys.length(this.#key);
  }

  /** Does a small amount of work. Returns true if it found the next result. */
  step(): boolean {
    if (this.#isCancelled) {
      throw this.isAborted
        ? new AbortedRead('a slow range read was aborted')
        : new Error('cannot read a store view that has been released');
    }
    if (this.#isFinished) return false;
    this.work++;
    if (this.#selection === undefined) return this.#visitNext();
    if (!this.#isSelecting) return this.#returnNext(this.#selection);
    this.#selectNext(this.#selection);
    return false;
  }

  /** Returns the result that step() has found, as a KeyValue object. */
  keyValue(): KeyValue {
    return this.record.current(this.key, this.operation.keysOnly);
  }

  #visitNext(): boolean {
    const hasPassed = this.#visit();
    if (this.#isAtEnd) this.#end();
    if (hasPassed && this.#passed === this.#limit && !this.#isLatest && !this.#hasFilters) this.#lastKey = this.key;
    if (this.#passed <= this.#limit) return hasPassed;
    // The request's `limit` is reached, so the remaining keys are only counted.
    if (this.#canCount) this.#end();
    return false;
  }

  #selectNext(selection: TopResults): void {
    const before = selection.work;
    if (this.#visit() && this.#passed <= this.#sortCandidatesMax) selection.offer(this.#version, this.#passed);
    this.work += selection.work - before;
    if (this.#isAtEnd || (this.#passed >= this.#sortCandidatesMax && this.#canCount)) this.#isSelecting = false;
  }

  #returnNext(selection: TopResults): boolean {
    const before = selection.work;
    const isSorting = selection.sortNext();
    this.work += selection.work - before;
    if (isSorting) return false;
    if (this.#returned >= Math.min(selection.size, this.#limit)) {
      this.#end();
      return false;
    }
    this.#setVersion(selection.version(this.#returned));
    this.#returned++;
    this.record.read(this.#version);
    return true;
  }

  /** Whether the range's keys can be counted without visiting each one. */
  get #canCount(): boolean {
    return this.#isLatest || this.#knownCount !== undefined;
  }

  /** Visits one key. Returns true if the key exists at the revision and passes the filters. */
  #visit(): boolean {
    const newest = this.#cursor.version;
    if (newest === NO_VERSION) {
      this.#isAtEnd = true;
      return false;
    }

    const { record } = this;
    const version = this.#isLatest ? newest : this.#versionAt(newest);
    if (version === undefined) return false;
    this.#cursor.next();
    if (version === NO_VERSION || isTombstone(version)) return false;

    this.#visited++;
    record.read(version);
    if (this.#hasFilters && !passesFilters(this.operation, record.modRevision, record.createRevision)) return false;
    if (this.#hasFilters && this.#isExcluded(version)) return false;

    this.#passed++;
    this.#setVersion(version);
    return true;
  }

  /** Whether the filter `unlessUnder` leaves a key out. */
  #isExcluded(version: Version): boolean {
    const { key: prefix, unlessUnder: exclusions } = this.operation;
    if (exclusions === undefined) return false;
    const { versions } = this.record;
    const handle = versions.keyHandle(version);
    if (versions.keys.length(handle) > EXCLUSION_BYTES_MAX) return false;
    const key = versions.keys.text(handle);
    if (!key.startsWith(prefix)) return false;
    return exclusions.some((exclusion) => {
      this.work += LOOKUP_WORK + Math.floor((exclusion.length + key.length) / BYTES_PER_WORK);
      const match = newestVersion(this.#view.root, versions, exclusion + key.slice(prefix.length));
      return match !== NO_VERSION && !isTombstone(match);
    });
  }

  /**
   * Finds the current key's version at the requested revision. Returns undefined if the search must continue in the
   * next step.
   */
  #versionAt(newest: Version): Version | undefined {
    const { versions } = this.record;
    const { revision } = this.operation;
    let version = this.#resumeVersion === NO_VERSION ? newest : this.#resumeVersion;
    this.#resumeVersion = NO_VERSION;
    for (let passed = 0; version !== NO_VERSION && versions.modRevision(version) > revision; passed++) {
      this.work++;
      if (passed === VERSIONS_PER_STEP) {
        this.#resumeVersion = version;
        return undefined;
      }
      version = versions.previous(version);
    }
    return version;
  }

  #end(): void {
    const { root, record } = this.#view;
    this.#isFinished = true;
    this.count =
      this.#knownCount ?? (this.#isLatest ? countLatest(root, record.versions, this.operation) : this.#visited);
    this.more = !this.operation.countOnly && this.#passed > this.#limit;
    if (this.#lastKey !== undefined) {
      this.#view.earlier?.pageEnded(this.operation, this.#lastKey, this.count - this.#limit);
    }
  }
}

/**
 * Adds the filter `unlessUnder` to a read that is not part of a transaction. A read of one key or of a past revision
 * ignores it.
 */
export function withExclusionPrefixes(
  operation: RangeOperation,
  prefixes: readonly Uint8Array[],
  keyOf: (bytes: Uint8Array) => Key,
): RangeOperation {
  if (prefixes.length === 0 || operation.rangeEnd === undefined || operation.revision > 0) return operation;
  const counted = prefixes.slice(0, EXCLUSION_PREFIXES_MAX).map((prefix) => keyOf(prefix));
  return { ...operation, unlessUnder: counted.filter(({ length }) => length <= EXCLUSION_BYTES_MAX) };
}

function throwNotRetainable(): never {
  throw new Error('this range read must finish within one event loop turn');
}

export function hasFilters(operation: RangeOperation): boolean {
  return (
    operation.unlessUnder !== undefined ||
    operation.minModRevision !== 0 ||
    operation.maxModRevision !== 0 ||
    operation.minCreateRevision !== 0 ||
    operation.maxCreateRevision !== 0
  );
}

function passesFilters(operation: RangeOperation, modRevision: number, createRevision: number): boolean {
  return (
    (operation.maxModRevision === 0 || modRevision <= operation.maxModRevision) &&
    (operation.minModRevision === 0 || modRevision >= operation.minModRevision) &&
    (operation.maxCreateRevision === 0 || createRevision <= operation.maxCreateRevision) &&
    (operation.minCreateRevision === 0 || createRevision >= operation.minCreateRevision)
  );
}

/**
 * A frozen view for browsing: the store as one user may read it, with its history.
 *
 * A range read is refused unless the user may read all of it. A view instead skips the keys that the user may not read,
 * so these keys affect no result, count or cursor.
 *
 * The functions in this folder are generators that yield after every slice of work, and the caller decides when to
 * continue. They also end after a bounded amount of work, and then return a cursor for the next call. A view is one of
 * the store's readers (readers.ts), so it must be released. Do not continue a generator once `isAborted` is true.
 */
import type { AuthStore } from '../auth/permissions.js';
import type { History } from '../history/held-history.js';
import { Cursor } from '../keyspace/cursor.js';
import { type Interval, type KeyRanges, keyRangeOf } from '../keyspace/key-ranges.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Reader, Readers } from '../keyspace/readers.js';
import type { Node } from '../keyspace/tree.js';
import { isTombstone, NO_VERSION, type Version, type Versions } from '../keyspace/versions.js';
import type { Author } from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';
import type { Key, KeyValue } from '../model/types.js';
import type { ReadonlyRevisionDates } from '../write/revision-dates.js';

/** Work units between two yields: a few tenths of a millisecond. One unit is the cost of visiting one key. */
const SLICE_WORK = 400;
/** Cost of one tree search, in key visits. */
export const SEEK_WORK = 16;
/** Bytes that are scanned or compared in one unit of work. */
export const BYTES_PER_WORK = 128;
/** Number of a key's versions that count as one unit of work. */
const VERSIONS_PER_WORK = 8;

/**
 * Bytes of keys after which a call returns its cursor, however few results it has. A key can have a megabyte, and is
 * copied to the heap for each result that names it.
 */
export const RESULT_KEY_BYTES_MAX: number = 1024 * 1024;

export type IncrementalTask<Result> = Generator<void, Result, void>;

/** The bounds of one call. */
export interface BrowseBounds {
  /** Maximum number of results. */
  readonly limit: number;
  /** Work after which the call returns a cursor, however few results it has. */
  readonly workMax: number;
}

export interface BrowsedStore extends History {
  readonly readers: Readers;
  readonly dates: ReadonlyRevisionDates;
}

export class BrowseView {
  readonly platform: Platform;
  readonly keyspace: Keyspace;
  readonly revision: number;
  readonly compactRevision: number;
  readonly dates: ReadonlyRevisionDates;
  readonly root: Node;
  /** Whether the store has ended the view, because it held too much memory or a snapshot replaced the store. */
  isAborted = false;
  /** Set by the caller when its time is up. A call with a finite `workMax` then returns its cursor. */
  isPastDeadline = false;
  /** Work done so far, in key visits. */
  work = 0;
  readonly #authStore: AuthStore;
  readonly #reader: Reader;
  /** The readable ranges from each restrictTo() call. A key is visible only if it is in all of them. */
  readonly #readable: KeyRanges[] = [];
  #nextYieldAt = SLICE_WORK;

  constructor(platform: Platform, store: BrowsedStore, authStore: AuthStore) {
    this.platform = platform;
    this.keyspace = store.keyspace;
    this.revision = store.revision;
    this.compactRevision = store.compactRevision;
    this.dates = store.dates;
    this.root = store.keyspace.tree.freeze();
    this.#authStore = authStore;
    // Open the reader without an end revision, because only such a reader keeps the change index from being trimmed.
    this.#reader = store.readers.open(store.compactRevision, Number.POSITIVE_INFINITY);
    this.#reader.onAbort = () => {
      this.isAborted = true;
    };
  }

  /** Hides the keys that `author` may not read. */
  restrictTo(author: Author | undefined): this {
    const readable = this.#authStore.readableBy(author);
    if (readable !== undefined) this.#readable.push(readable);
    return this;
  }

  release(): void {
    this.#reader.release();
  }

  /** Adds to the work, and returns true if the caller should yield. */
  spend(work: number): boolean {
    this.work += work;
    if (this.work < this.#nextYieldAt) return false;
    this.#nextYieldAt = this.work + SLICE_WORK;
    return true;
  }

  isOverBudget(workMax: number): boolean {
    return this.work >= workMax || (this.isPastDeadline && Number.isFinite(workMax));
  }

  /**
   * Returns the parts of the intervals that the view shows, from the key `from` on. The intervals must be sorted and
   * must not overlap.
   */
  visibleIntervals(intervals: readonly Interval[], from: Key = ''): readonly Interval[] {
    // No key is empty, and a range that ends before the first key would read as a range without an end.
    const first = from === '' ? '\0' : from;
    const rest = intervals
      .map((interval) => (interval.from < first ? { from: first, end: interval.end } : interval))
      .filter((interval) => interval.from < interval.end);
    return this.#readable.reduce((parts, readable) => parts.flatMap((part) => readable.within(part)), rest);
  }

  /**
   * Walks over the keys of intervals that visibleIntervals() has returned. The walk includes at least the keys that
   * exist at `revision`.
   */
  walk(shown: readonly Interval[], revision: number): KeyWalk {
    return new KeyWalk(this, shown, revision === this.revision);
  }

  /**
   * Returns the version at `revision` if that is `head` itself, which is the common case. Otherwise use versionAt().
   */
  headAt(head: Version, revision: number): Version | undefined {
    if (this.keyspace.versions.modRevision(head) > revision) return undefined;
    return isTombstone(head) ? NO_VERSION : head;
  }

  /**
   * Returns a key's version at `revision`, or NO_VERSION if the key did not exist. A key can have millions of versions.
   */
  *versionAt(head: Version, revision: number): IncrementalTask<Version> {
    const { versions } = this.keyspace;
    let version = head;
    while (version !== NO_VERSION && versions.modRevision(version) > revision) {
      if (this.spend(1 / VERSIONS_PER_WORK)) yield;
      version = versions.previous(version);
    }
    return isTombstone(version) ? NO_VERSION : version;
  }

  keyValue(version: Version): KeyValue {
    return this.keyspace.keyValue(this.keyspace.versions.key(version), version);
  }

  /**
   * Returns the user who wrote a revision, if that is known. Ask only for a revision that changed a key of this view.
   */
  userOf(revision: number): string | undefined {
    const { authors } = this.#authStore;
    // Charge extra work, because the lookup decodes a whole block of author entries.
    if (!authors.isEmpty) this.work += SLICE_WORK / 2;
    return authors.usersOf([revision])[0];
  }
}

/** Visits the keys of several intervals in ascending order. */
export class KeyWalk {
  readonly #view: BrowseView;
  readonly #versions: Versions;
  readonly #intervals: readonly Interval[];
  readonly #isLiveOnly: boolean;
  #index = 0;
  #cursor: Cursor | undefined;
  /** The newest version of the current key, which may be a tombstone; NO_VERSION after the last key. */
  head: Version = NO_VERSION;

  constructor(view: BrowseView, intervals: readonly Interval[], isLiveOnly: boolean) {
    this.#view = view;
    this.#versions = view.keyspace.versions;
    this.#intervals = intervals;
    this.#isLiveOnly = isLiveOnly;
    this.seek('');
  }

  /** The current key, or undefined after the last key. */
  get key(): Key | undefined {
    return this.head === NO_VERSION ? undefined : this.#versions.key(this.head);
  }

  next(): void {
    this.#cursor?.next();
    this.head = this.#cursor?.version ?? NO_VERSION;
    if (this.head !== NO_VERSION) return;
    this.#index++;
    this.seek('');
  }

  /** Moves forward to `key`, or to the next greater key. */
  seek(key: Key): void {
    this.head = NO_VERSION;
    for (; this.#index < this.#intervals.length; this.#index++) {
      const { from, end } = this.#intervals[this.#index] as Interval;
      if (end <= key) continue;
      this.#view.work += SEEK_WORK;
      const range = keyRangeOf({ from: from < key ? key : from, end });
      this.#cursor = new Cursor(this.#view.root, this.#versions, range, this.#isLiveOnly);
      this.head = this.#cursor.version;
      if (this.head !== NO_VERSION) return;
    }
  }
}

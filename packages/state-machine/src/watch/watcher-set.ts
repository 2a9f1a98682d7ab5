/**
 * A set of watchers that share a position in the history. Delivering a revision visits only the watchers that match its
 * changes. The other watchers need no update, because they advance with the set's position.
 *
 *     WatcherSet    position: the first revision that not all its watchers have received
 *       WatchGroup  a range of keys and its watchers
 *         HubWatcher
 *
 * A watcher's position is `max(watcher.next, set.position)`. A watcher is ahead of its set if it has a later start
 * revision. It is also ahead if it has just received events that the other watchers are still waiting for.
 */

import { assert } from '@quorate/common/assert';
import { EVERY_KEY_FROM } from '../keyspace/cursor.js';
import { intervalOf, KeyRanges, keyRangeOf, prefixInterval } from '../keyspace/key-ranges.js';
import type { Key, KeyRange } from '../model/types.js';
import { EventSelection, filterOf } from './event-selection.js';
import { RangeIndex } from './range-index.js';
import type { WatchEvent, Watcher, WatchOptions, WatchSink } from './types.js';

/**
 * The watchers of one WatcherSet that watch the same key range. Watchers may be added to or removed from a group during
 * iteration.
 */
export class WatchGroup implements KeyRange {
  readonly key: Key;
  readonly rangeEnd: Key | undefined;
  readonly watchers: Set<HubWatcher> = new Set();
  /** Scratch list in which WatcherSet.match() collects this group's events. */
  matched: WatchEvent[] | undefined;

  constructor(range: KeyRange) {
    this.key = range.key;
    this.rangeEnd = range.rangeEnd;
  }
}

/** The parts of the hub that a watcher needs. */
export interface WatcherDependencies {
  /** The last revision that all synced watchers have received. */
  revision(): number;
  /** The last published revision, which may still be on its way to watchers. */
  publishedRevision(): number;
  /**
   * Whether delivery is suspended because the member's state may be corrupt. Progress notifications cannot be trusted
   * then either.
   */
  isSuspended(): boolean;
  resume(watcher: HubWatcher): void;
  close(watcher: HubWatcher): void;
}

export class HubWatcher implements Watcher, KeyRange {
  readonly key: Key;
  readonly rangeEnd: Key | undefined;
  readonly sink: WatchSink;
  /** Bit mask of the event types that the watcher does not want: see filterOf(). */
  readonly filter: number;
  readonly wantsPrevious: boolean;
  /** Lowest revision that the watcher may still receive. It never decreases. */
  next: number;
  /**
   * The set that contains this watcher. Undefined in three cases: the watcher is paused, is closed, or is about to be
   * closed because of a compaction.
   */
  set: WatcherSet | undefined;
  isClosed = false;
  /** The last large revision that was read for this watcher in vain, because its sink was full. */
  missedRevision = 0;
  readonly #deps: WatcherDependencies;
  readonly #startRevision: number;

  constructor(deps: WatcherDependencies, options: WatchOptions, next: number, sink: WatchSink) {
    this.#deps = deps;
    this.key = options.key;
    this.rangeEnd = options.rangeEnd;
    this.sink = sink;
    this.filter = filterOf(options);
    this.wantsPrevious = options.previous;
    this.#startRevision = options.startRevision;
    this.next = next;
  }

  /**
   * True if the watcher receives events live and the store has reached its start revision. Progress notifications
   * require this, so a watcher gets none before its start revision [E19] [B80].
   */
  get isSynced(): boolean {
    return this.set?.isSynced === true && this.#deps.revision() >= this.#startRevision && !this.#deps.isSuspended();
  }

  get isBehind(): boolean {
    return this.set?.isSynced !== true;
  }

  /**
   * The last revision whose events have all been delivered [B72]. During a delivery, this value may lag behind the
   * store's revision.
   *
   * The value never exceeds the last published revision, even if the watcher starts at a future revision.
   */
  get revision(): number {
    return Math.min(this.position - 1, this.#deps.publishedRevision());
  }

  /** The next revision that the watcher needs. */
  get position(): number {
    return this.set === undefined ? this.next : Math.max(this.next, this.set.position);
  }

  resume(): void {
    this.#deps.resume(this);
  }

  close(): void {
    this.#deps.close(this);
  }
}

/** A watch group and the events that match its key range. */
export interface GroupEvents {
  readonly group: WatchGroup;
  readonly selection: EventSelection;
}

/**
 * A watched single key above this length is widened to its prefix of this length. Its range end would otherwise be a
 * full copy of the key, which no memory budget counts.
 */
const COPIED_CHARS_MAX = 256;

function widenLongKey(range: KeyRange): KeyRange {
  const isLong = range.rangeEnd === undefined && range.key.length > COPIED_CHARS_MAX;
  return isLong ? keyRangeOf(prefixInterval(range.key.slice(0, COPIED_CHARS_MAX))) : range;
}

export class WatcherSet {
  /** The first revision that has not been delivered to all watchers in the set. */
  position: number;
  /** Whether the set's watchers receive events live. */
  isSynced: boolean;
  /** Number of watchers. */
  size = 0;
  readonly #groups: RangeIndex<WatchGroup> = new RangeIndex();
  /** The keys of all groups, kept because one transaction may call within() thousands of times. */
  #watched: KeyRanges | undefined;
  #wantsPreviousCount = 0;

  constructor(position: number, isSynced: boolean) {
    this.position = position;
    this.isSynced = isSynced;
  }

  get wantsPrevious(): boolean {
    return this.#wantsPreviousCount > 0;
  }

  /**
   * A key range that covers all watchers: their common range if they all watch the same keys, otherwise the whole
   * keyspace.
   */
  get range(): KeyRange {
    const [only] = this.#groups.size === 1 ? this.#groups.all() : [];
    return only ?? { key: '', rangeEnd: EVERY_KEY_FROM };
  }

  /**
   * Returns the parts of `range` that this set watches, as sorted, disjoint ranges. A long single key is widened to a
   * prefix.
   */
  within(range: KeyRange): readonly KeyRange[] {
    this.#watched ??= new KeyRanges(Array.from(this.#groups.all(), widenLongKey));
    return this.#watched.within(intervalOf(range)).map(keyRangeOf);
  }

  /** The first revision that any watcher in the set needs. Visits every watcher. */
  get firstNeeded(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const { position } of this.all()) first = Math.min(first, position);
    return first;
  }

  /** Removes and returns the watchers of keys in `ranges`, except for watchers that start after `revision`. */
  removeWatchersOf(ranges: readonly KeyRange[], revision: number): readonly HubWatcher[] {
    const keys = new KeyRanges(ranges);
    const groups = [...this.#groups.all()].filter((group) => keys.overlaps(group));
    const removed = groups.flatMap(({ watchers }) => [...watchers]).filter(({ next }) => next <= revision);
    for (const watcher of removed) this.remove(watcher);
    return removed;
  }

  isWatched(key: Key): boolean {
    return this.#groups.covers(key);
  }

  /** Adds a watcher. The watcher must not belong to another set or be behind this set's position. */
  add(watcher: HubWatcher): void {
    assert(
      watcher.set === undefined && !watcher.isClosed,
      () => 'cannot add a watcher that is closed or already in a set',
    );
    assert(
      watcher.next >= this.position,
      () => `a watcher at revision ${watcher.next} cannot join a set at revision ${this.position}`,
    );

    let group = this.#groups.get(watcher);
    if (group === undefined) {
      group = new WatchGroup(watcher);
      this.#groups.add(group);
      this.#watched = undefined;
    }

    group.watchers.add(watcher);
    watcher.set = this;
    this.size++;
    this.#wantsPreviousCount += watcher.wantsPrevious ? 1 : 0;
  }

  /** Removes a watcher from the set. The watcher remembers its position. */
  remove(watcher: HubWatcher): void {
    const group = this.#groups.get(watcher);
    assert(watcher.set === this && group !== undefined, () => 'cannot remove a watcher that is not in this set');
    watcher.next = watcher.position;
    watcher.set = undefined;
    group.watchers.delete(watcher);
    if (group.watchers.size === 0) {
      this.#groups.remove(group);
      this.#watched = undefined;
    }
    this.size--;
    this.#wantsPreviousCount -= watcher.wantsPrevious ? 1 : 0;
  }

  *all(): IterableIterator<HubWatcher> {
    for (const group of this.#groups.all()) yield* group.watchers;
  }

  /** Calls `visit` for each group that watches the key. */
  visitGroups(key: Key, visit: (group: WatchGroup) => void): void {
    this.#groups.find(key, visit);
  }

  /**
   * Finds the watch groups whose key ranges match any of the events. Returns each such group with its matching events,
   * in their original order. Groups that match all the events share one EventSelection.
   *
   * If there are too many pairs (see WatchLimits.pairsAtOnceMax), returns instead the number of first events that fit.
   */
  match(events: readonly WatchEvent[], pairsMax: number): GroupEvents[] | number {
    const touched: WatchGroup[] = [];
    let pairsLeft = pairsMax + this.#groups.size;
    let fitting = 0;
    for (const event of events) {
      this.#groups.find(event.keyValue.key, (group) => {
        if (group.matched === undefined) {
          group.matched = [];
          touched.push(group);
        }
        group.matched.push(event);
        pairsLeft--;
      });

      if (pairsLeft < 0) {
        for (const group of touched) group.matched = undefined;
        return fitting;
      }
      fitting++;
    }

    const whole = new EventSelection(events);
    return touched.map((group) => {
      const matched = group.matched ?? [];
      group.matched = undefined;
      return { group, selection: matched.length === events.length ? whole : new EventSelection(matched) };
    });
  }
}

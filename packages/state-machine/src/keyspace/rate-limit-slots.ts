/**
 * Finds the slots of a rate limit without visiting them all.
 *
 * A slot records one allowed call in a sliding window. Its key consists of the limit's prefix and a number. The keys
 * are the only state: clients without this operation read and write the same keys, and snapshots contain nothing else.
 * A SlotIndex is derived from the keys, and gives the same results whether it was just built or has followed many
 * writes. Members may therefore keep different indexes.
 *
 * A limit with few keys gets a new index for each check. Any other limit keeps its index, so that a check takes O(log
 * n).
 */
import { Heap } from '@quorate/common/heap';
import type { Key, KeyRange } from '../model/types.js';
import { Cursor, endOf } from './cursor.js';
import { DIGITS_MAX, type InitialSlots, SlotCollector, slotNumber } from './initial-slots.js';
import type { RecordReader } from './record.js';
import { rank, type Tree } from './tree.js';
import { isTombstone, NO_VERSION, type Version } from './versions.js';

/** Only rate limits under this prefix have a cached index, so that other writes need not look for one. */
export const LIMITS_PREFIX = 'quorate/limits/';
/** '0' is the character after '/'. */
const LIMITS_END = `${LIMITS_PREFIX.slice(0, -1)}0`;
/** A rate limit with at most this many keys is scanned on each check instead of caching an index. */
const VISITED_MAX = 8;
/**
 * Maximum number of keys that the leader visits to pre-check a rate limit before proposing the command. That work
 * cannot pause.
 */
const PRECHECK_VISITS_MAX = 64;
/** Maximum number of cached indexes. Beyond it all are dropped, and the next checks build those that they need. */
const INDEXES_MAX = 131_072;
/**
 * Maximum bytes, excluding slots, of the indexes that are cached only because other rate limits' keys crowd their
 * range. Beyond it those indexes are dropped. No stored key accounts for such an index in the quota, and even a
 * rejected check builds one.
 */
const CROWDED_BYTES_MAX = 4 * 1024 * 1024;
/** An index is dropped once it remembers this many free slots for each taken one, beyond FREE_SLOTS_ALLOWANCE. */
const FREE_PER_TAKEN_MAX = 4;
const FREE_SLOTS_ALLOWANCE = 64;
/**
 * Cost of indexing one key, in equivalent bytes of log (write/cost.ts). Starting a build counts as VISITED_MAX keys.
 */
export const INDEXING_WORK_BYTES = 16;
/** Skipping this many deleted keys takes as long as visiting one live key. */
const DELETED_PER_VISIT = 8;
/**
 * Maximum number of indexes that invalidate() examines before it drops them all, because one transaction may call it
 * thousands of times.
 */
const INVALIDATION_SCANS_MAX = 2 * INDEXES_MAX;
/** Estimated heap bytes of an index, and of each slot in it. */
const INDEX_BYTES = 896;
export const SLOT_BYTES = 112;
const INITIAL_SLOT_BYTES = 40;

/**
 * The keys that have a digit after the prefix. The range also contains the slots of limits with a longer name, such as
 * `a/1` in `a`.
 */
export function slotRange(prefix: Key): KeyRange {
  return { key: `${prefix}0`, rangeEnd: `${prefix}:` };
}

/**
 * Returns the number that follows the first `at` characters of a key, or undefined if the key is not a rate limit's
 * slot.
 */
function slotOf(key: Key, at: number): number | undefined {
  if (key.length - at > DIGITS_MAX) return undefined;
  const digits = key.slice(at);
  const number = /^(?:0|[1-9]\d*)$/.test(digits) ? Number(digits) : undefined;
  return Number.isSafeInteger(number) ? number : undefined;
}

export function mayCacheIndex(prefix: Key): boolean {
  return prefix.startsWith(LIMITS_PREFIX) && prefix.endsWith('/');
}

/** Whether a key is a slot of a rate limit, which records one allowed call. */
export function isSlot(key: Key): boolean {
  return key.startsWith(LIMITS_PREFIX) && slotOf(key, key.lastIndexOf('/') + 1) !== undefined;
}

interface Slot {
  readonly number: number;
  isTaken: boolean;
  /** Heap order: the sequence number of the last write for a taken slot, and `number` for a free one. */
  priority: number;
  heapIndex: number;
}

const isBefore = (one: Slot, other: Slot): boolean => one.priority < other.priority;

export class SlotIndex {
  /** The slots that have not changed since the build. They are older than those in #taken. */
  readonly #initial: InitialSlots;
  /** Index in #initial.numbers of the first slot number that is at least #nextUnused. */
  #initialAt = 0;
  /** The taken slots that are not in #initial, and all free slots below #nextUnused. */
  readonly #slots = new Map<number, Slot>();
  readonly #taken = new Heap<Slot>(isBefore);
  readonly #free = new Heap<Slot>(isBefore);
  #nextUnused = 0;
  #writes = 0;
  /**
   * True if the limit's range has so many other keys that building the index is costly, however few slots are taken.
   */
  isCrowded = false;
  /**
   * Cache of whether this rate limit's name may have keys for other periods (limit-periods.ts). Reset when such a key
   * changes.
   */
  hasPeriods: boolean | undefined;
  /** The period of the oldest slot, once limit-periods.ts has read it. Undefined after a change of that slot. */
  periodMs: number | undefined;

  constructor(initial: InitialSlots) {
    this.#initial = initial;
  }

  /** Number of taken slots. */
  get size(): number {
    return this.#initial.size + this.#taken.size;
  }

  /** The taken slot that was written first. */
  get oldest(): number | undefined {
    return this.#initial.oldest ?? this.#taken.first?.number;
  }

  get lowestFree(): number {
    const free = this.#free.first;
    if (free !== undefined) return free.number;
    for (const initial = this.#initial; ; this.#nextUnused++) {
      const isFound = initial.numbers[this.#initialAt] === this.#nextUnused;
      if (!(isFound && initial.remains(this.#initialAt)) && !this.#slots.has(this.#nextUnused)) return this.#nextUnused;
      if (isFound) this.#initialAt++;
    }
  }

  get bytes(): number {
    return INDEX_BYTES + SLOT_BYTES * this.#slots.size + INITIAL_SLOT_BYTES * this.#initial.numbers.length;
  }

  get isWorthKeeping(): boolean {
    const isLarge = this.isCrowded || this.size > VISITED_MAX / 2;
    const spare = Math.max(this.#free.size, this.#initial.numbers.length - this.#initial.size);
    return isLarge && spare <= FREE_SLOTS_ALLOWANCE + FREE_PER_TAKEN_MAX * this.size;
  }

  written(number: number): void {
    this.#initial.remove(number);
    const known = this.#slots.get(number);
    if (known !== undefined) (known.isTaken ? this.#taken : this.#free).remove(known);
    const slot = { number, isTaken: true, priority: this.#writes++, heapIndex: 0 };
    this.#slots.set(number, slot);
    this.#taken.add(slot);
  }

  deleted(number: number): void {
    if (this.#initial.remove(number)) this.written(number);
    const slot = this.#slots.get(number);
    if (slot?.isTaken !== true) return;
    this.#taken.remove(slot);
    if (number >= this.#nextUnused) {
      this.#slots.delete(number);
      return;
    }
    slot.isTaken = false;
    slot.priority = number;
    this.#free.add(slot);
  }
}

interface SlotIndexDependencies {
  readonly tree: Tree;
  readonly record: RecordReader;
  workBytes: number;
}

export class SlotIndexes {
  readonly #deps: SlotIndexDependencies;
  readonly #byPrefix = new Map<Key, SlotIndex>();
  /** Estimated heap bytes of the cached indexes. */
  bytes = 0;
  /**
   * The prefixes of the indexes with `isCrowded`, and their share of CROWDED_BYTES_MAX. Some of these indexes may
   * already be dropped.
   */
  #crowdedPrefixes: Key[] = [];
  #crowdedBytes = 0;
  #invalidationScans = 0;
  /** Cache for `keyCount`. Reset when a key under LIMITS_PREFIX changes. */
  #keyCount: number | undefined;

  constructor(deps: SlotIndexDependencies) {
    this.#deps = deps;
  }

  /** Number of keys of all rate limits. */
  get keyCount(): number {
    const { tree, record } = this.#deps;
    this.#keyCount ??= rank(tree.root, record.versions, LIMITS_END) - rank(tree.root, record.versions, LIMITS_PREFIX);
    return this.#keyCount;
  }

  /**
   * The heap bytes that the quota counts. Any key of a rate limit may get into an index, and the check that builds one
   * cannot be refused.
   */
  get reservedBytes(): number {
    return Math.max(this.bytes, SLOT_BYTES * this.keyCount);
  }

  /** Returns the index of a rate limit. It is valid until the next write. */
  of(prefix: Key): SlotIndex {
    return this.#byPrefix.get(prefix) ?? (this.#build(prefix, Number.POSITIVE_INFINITY) as SlotIndex);
  }

  getCached(prefix: Key): SlotIndex | undefined {
    return this.#byPrefix.get(prefix);
  }

  /** Like of(), but returns undefined if the index would take long to build. */
  atHand(prefix: Key): SlotIndex | undefined {
    return this.#byPrefix.get(prefix) ?? this.#build(prefix, PRECHECK_VISITS_MAX);
  }

  /**
   * Returns the version of any taken slot. Without a cached index, gives up after PRECHECK_VISITS_MAX keys of nested
   * limits.
   */
  anySlot(prefix: Key): Version | undefined {
    const { tree, record } = this.#deps;
    const index = this.#byPrefix.get(prefix);
    if (index !== undefined) return index.oldest === undefined ? undefined : tree.find(`${prefix}${index.oldest}`);
    const cursor = new Cursor(tree.root, record.versions, slotRange(prefix), true);
    for (let visited = 0; cursor.version !== NO_VERSION && visited < PRECHECK_VISITS_MAX; cursor.next()) {
      if (isTombstone(cursor.version)) continue;
      if (slotNumber(record.versions, cursor.version, prefix.length) !== undefined) return cursor.version;
      visited++;
    }
    return undefined;
  }

  #build(prefix: Key, visitsMax: number): SlotIndex | undefined {
    const { tree, record } = this.#deps;
    const finder = new SlotCollector(record, prefix.length);

    let [visited, deleted] = [0, 0];
    const cursor = new Cursor(tree.root, record.versions, slotRange(prefix), true);
    for (let { version } = cursor; version !== NO_VERSION; cursor.next(), version = cursor.version) {
      if (isTombstone(version)) deleted++;
      else visited++;
      if (visited + deleted / DELETED_PER_VISIT > visitsMax) break;
      if (!isTombstone(version)) finder.offer(version);
    }
    this.#deps.workBytes += (VISITED_MAX + visited + Math.ceil(deleted / DELETED_PER_VISIT)) * INDEXING_WORK_BYTES;
    if (cursor.version !== NO_VERSION) return undefined;

    const index = new SlotIndex(finder.finish());
    index.isCrowded = visited - index.size > VISITED_MAX / 2;
    if (visited <= VISITED_MAX || !mayCacheIndex(prefix)) return index;

    if (this.#byPrefix.size >= INDEXES_MAX) this.invalidate({ key: LIMITS_PREFIX, rangeEnd: '\0' });
    if (index.isCrowded) this.#trackCrowdedIndex(prefix);
    this.#byPrefix.set(prefix, index);
    this.bytes += index.bytes + prefix.length;
    return index;
  }

  #trackCrowdedIndex(prefix: Key): void {
    if (this.#crowdedBytes > CROWDED_BYTES_MAX) {
      for (const each of this.#crowdedPrefixes) this.#drop(each);
      [this.#crowdedPrefixes, this.#crowdedBytes] = [[], 0];
    }
    this.#crowdedPrefixes.push(prefix);
    this.#crowdedBytes += INDEX_BYTES + prefix.length;
  }

  #drop(prefix: Key): void {
    const index = this.#byPrefix.get(prefix);
    if (index === undefined) return;
    this.bytes -= index.bytes + prefix.length;
    this.#byPrefix.delete(prefix);
  }

  /**
   * Call this for every change of a single key. An `undone` change drops the index, because a rollback restores an
   * earlier write order.
   */
  onKeyChanged(key: Key, change: 'written' | 'deleted' | 'undone'): void {
    if (!key.startsWith(LIMITS_PREFIX)) return;
    this.#keyCount = undefined;
    if (this.#byPrefix.size === 0) return;

    const prefix = key.slice(0, key.lastIndexOf('/') + 1);
    // A key below `NAME/@1000ms/` belongs to another period of the limit `NAME/`.
    const plain = prefix.endsWith('ms/') ? this.getCached(prefix.slice(0, prefix.lastIndexOf('@'))) : undefined;
    if (plain !== undefined) plain.hasPeriods = undefined;

    const index = this.#byPrefix.get(prefix);
    const slot = index && slotOf(key, prefix.length);
    if (index === undefined || slot === undefined) return;
    if (index.periodMs !== undefined && slot === index.oldest) index.periodMs = undefined;

    this.bytes -= index.bytes;
    if (change !== 'undone') index[change](slot);
    this.bytes += index.bytes;
    if (change === 'undone' || !index.isWorthKeeping) this.#drop(prefix);
  }

  /** Drops the indexes that may have slots in `range`. Call this for a deletion that does not visit its keys. */
  invalidate(range: KeyRange): void {
    const end = endOf(range);
    const overlaps = (prefix: Key): boolean =>
      (range.key < prefix || range.key.startsWith(prefix)) && (end === undefined || end > prefix);
    if (!overlaps(LIMITS_PREFIX)) return;
    this.#keyCount = undefined;
    this.#invalidationScans += this.#byPrefix.size;
    const dropsAll = this.#invalidationScans > INVALIDATION_SCANS_MAX;
    if (dropsAll) this.#invalidationScans = 0;
    for (const prefix of this.#byPrefix.keys()) if (dropsAll || overlaps(prefix)) this.#drop(prefix);
  }
}

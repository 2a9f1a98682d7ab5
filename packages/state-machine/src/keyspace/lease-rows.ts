/**
 * Stores one row for each lease in typed arrays, in grant order, and finds a row by its lease id.
 *
 * Rows are appended to the last block of a list. Two neighbouring blocks are merged as soon as their rows fit into one,
 * so the blocks stay more than half full whichever leases remain. A merge gives rows new numbers: a Row is valid only
 * until the next add() or remove().
 *
 * A frozen view shares the blocks' arrays. Ids are never overwritten, and a block copies its `times` and `extras`
 * before the first change that follows a freeze().
 */
import { assert } from '@quorate/common/assert';
import { HashIndex } from '../bytes/hash-index.js';
import type { Platform } from '../model/platform.js';
import type { LeaseId, LeaseInfo } from '../model/types.js';

/** The number of a block, followed by SLOT_BITS for the slot in that block. */
export type Row = number;
/** Block 0 is never used, so no lease has this row. */
export const NO_ROW: Row = 0;

const SLOT_BITS = 8;
const BLOCK_ROWS: number = 1 << SLOT_BITS;
const SLOT_MASK: number = BLOCK_ROWS - 1;

/** A row's integers: the two halves of the id, and three fields that leases.ts uses. */
const ROW_INTS = 5;
const ID_LOW = 0;
const ID_HIGH = 1;
export const KEYS_FIELD = 2;
export const DEADLINE_POSITION_FIELD = 3;
export const ABANDONED_POSITION_FIELD = 4;

/**
 * Layout of a row's times. TTL is positive milliseconds for a lease created by a put with a TTL, negated seconds for a
 * granted lease, and 0 in an unused slot.
 */
const ROW_TIMES = 2;
const DEADLINE = 0;
const TTL = 1;

/** These arrays share their bytes, and convert between an id and its halves without arithmetic on bigints. */
const ID_SCRATCH: BigInt64Array = new BigInt64Array(1);
const ID_HALVES: Int32Array = new Int32Array(ID_SCRATCH.buffer);

/** An object that a row may carry. */
interface RowExtra {
  readonly user: string | undefined;
}

interface BlockData {
  readonly ints: Int32Array;
  readonly times: Float64Array;
  readonly extras: ReadonlyMap<number, RowExtra> | undefined;
}

class Block<Extra extends RowExtra> implements BlockData {
  readonly number: number;
  readonly ints: Int32Array = new Int32Array(BLOCK_ROWS * ROW_INTS);
  times: Float64Array = new Float64Array(BLOCK_ROWS * ROW_TIMES);
  /** The objects of the rows that have one, by slot. */
  extras: Map<number, Extra> | undefined = undefined;
  /** Number of slots that have had a lease. */
  used = 0;
  live = 0;
  /** Copy-on-write generation: the number of freeze() calls when `times` and `extras` were created. */
  generation: number;
  previous: Block<Extra> | undefined = undefined;
  next: Block<Extra> | undefined = undefined;

  constructor(number: number, generation: number) {
    this.number = number;
    this.generation = generation;
  }
}

function ttlIn({ times }: BlockData, slot: number): number {
  return times[slot * ROW_TIMES + TTL] as number;
}

function idIn({ ints }: BlockData, slot: number): LeaseId {
  ID_HALVES[0] = ints[slot * ROW_INTS + ID_LOW] as number;
  ID_HALVES[1] = ints[slot * ROW_INTS + ID_HIGH] as number;
  return ID_SCRATCH[0] as LeaseId;
}

function infoIn(content: BlockData, slot: number): LeaseInfo {
  const lease = idIn(content, slot);
  const ttl = ttlIn(content, slot);
  const deadlineMs = content.times[slot * ROW_TIMES + DEADLINE] as number;
  if (ttl > 0) return { lease, ttlSeconds: Math.ceil(ttl / 1000), ttlMs: ttl, deadlineMs };
  const user = content.extras?.get(slot)?.user;
  return user === undefined ? { lease, ttlSeconds: -ttl, deadlineMs } : { lease, ttlSeconds: -ttl, deadlineMs, user };
}

function mix(value: number): number {
  const once = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return twice ^ (twice >>> 16);
}

function hashOf(low: number, high: number, seed: number): number {
  return mix(low ^ mix(high ^ seed));
}

/** A point-in-time view of all leases, in grant order. */
export class FrozenLeases {
  readonly size: number;
  readonly #blocks: readonly BlockData[];

  constructor(size: number, blocks: readonly BlockData[]) {
    this.size = size;
    this.#blocks = blocks;
  }

  *[Symbol.iterator](): Generator<LeaseInfo, undefined> {
    for (const content of this.#blocks) {
      for (let slot = 0; slot < BLOCK_ROWS; slot++) if (ttlIn(content, slot) !== 0) yield infoIn(content, slot);
    }
    return undefined;
  }
}

export class LeaseRows<Extra extends RowExtra = RowExtra> {
  readonly #seed: number;
  readonly #onMoved: (row: Row) => void;
  /** Blocks by their number. */
  readonly #blocks: (Block<Extra> | undefined)[] = [undefined];
  readonly #freeBlockNumbers: number[] = [];
  #first: Block<Extra> | undefined;
  /**
   * The block that receives new rows. It is never merged, or a lease that comes and goes could cause a merge each time.
   */
  #last: Block<Extra> | undefined;
  readonly #byId: HashIndex = new HashIndex();
  /** Whether a row has the id that is in ID_HALVES. */
  readonly #hasId = (row: Row): boolean =>
    this.field(row, ID_LOW) === ID_HALVES[0] && this.field(row, ID_HIGH) === ID_HALVES[1];
  #generation = 0;
  size = 0;

  /** Calls `onMoved` with the new number of each row that a merge has moved. */
  constructor({ hashSeed = 0 }: Platform, onMoved: (row: Row) => void = () => {}) {
    this.#seed = hashSeed;
    this.#onMoved = onMoved;
  }

  /** Returns NO_ROW if there is no such lease. */
  find(lease: LeaseId): Row {
    ID_SCRATCH[0] = lease;
    if (ID_SCRATCH[0] !== lease) return NO_ROW;
    return this.#byId.find(hashOf(ID_HALVES[0] as number, ID_HALVES[1] as number, this.#seed), this.#hasId);
  }

  /** Adds a lease with a new id. The row's fields are 0, and the caller stores the lease's user with setExtra(). */
  add(info: LeaseInfo): Row {
    const block = this.#last === undefined || this.#last.used === BLOCK_ROWS ? this.#append() : this.#last;
    const row = this.#allocateRow(block);
    ID_SCRATCH[0] = info.lease;
    this.setField(row, ID_LOW, ID_HALVES[0] as number);
    this.setField(row, ID_HIGH, ID_HALVES[1] as number);
    this.setTimes(row, info);
    this.size++;
    this.#byId.add(this.#hashOf(row), row);
    return row;
  }

  /** Removes a row. The caller must have deleted the row's extra object, if any. */
  remove(row: Row): void {
    const block = this.#blockOf(row);
    this.#byId.remove(this.#hashOf(row), row);
    this.#makeWritable(block).times[(row & SLOT_MASK) * ROW_TIMES + TTL] = 0;
    block.live--;
    this.size--;
    if (block !== this.#last) this.#dropOrMerge(block);
  }

  info(row: Row): LeaseInfo {
    return infoIn(this.#blockOf(row), row & SLOT_MASK);
  }

  id(row: Row): LeaseId {
    return idIn(this.#blockOf(row), row & SLOT_MASK);
  }

  /** Whether a put with a TTL has created the lease. */
  isKeyTtlLease(row: Row): boolean {
    return ttlIn(this.#blockOf(row), row & SLOT_MASK) > 0;
  }

  /** Replaces the row's TTL and deadline. */
  setTimes(row: Row, { ttlMs, ttlSeconds, deadlineMs }: LeaseInfo): void {
    const { times } = this.#makeWritable(this.#blockOf(row));
    times[(row & SLOT_MASK) * ROW_TIMES + DEADLINE] = deadlineMs;
    times[(row & SLOT_MASK) * ROW_TIMES + TTL] = ttlMs ?? -ttlSeconds;
  }

  field(row: Row, field: number): number {
    return this.#blockOf(row).ints[(row & SLOT_MASK) * ROW_INTS + field] as number;
  }

  setField(row: Row, field: number, value: number): void {
    this.#blockOf(row).ints[(row & SLOT_MASK) * ROW_INTS + field] = value;
  }

  extra(row: Row): Extra | undefined {
    return this.#blockOf(row).extras?.get(row & SLOT_MASK);
  }

  setExtra(row: Row, extra: Extra): void {
    const block = this.#makeWritable(this.#blockOf(row));
    block.extras ??= new Map();
    block.extras.set(row & SLOT_MASK, extra);
  }

  deleteExtra(row: Row): void {
    const block = this.#makeWritable(this.#blockOf(row));
    block.extras?.delete(row & SLOT_MASK);
    if (block.extras?.size === 0) block.extras = undefined;
  }

  /** Yields the rows in grant order. The caller must not add or remove any meanwhile. */
  *[Symbol.iterator](): Generator<Row, void> {
    for (let block = this.#first; block !== undefined; block = block.next) {
      for (let slot = 0; slot < block.used; slot++) {
        if (ttlIn(block, slot) !== 0) yield (block.number << SLOT_BITS) | slot;
      }
    }
  }

  /** Returns a view that later changes do not affect. Takes time linear in the number of blocks. */
  freeze(): FrozenLeases {
    this.#generation++;
    const blocks: BlockData[] = [];
    for (let block = this.#first; block !== undefined; block = block.next) {
      blocks.push({ ints: block.ints, times: block.times, extras: block.extras });
    }
    return new FrozenLeases(this.size, blocks);
  }

  /** Memory outside the heap, in bytes. */
  get allocatedBytes(): number {
    const blocks = this.#blocks.length - 1 - this.#freeBlockNumbers.length;
    return blocks * BLOCK_ROWS * (4 * ROW_INTS + 8 * ROW_TIMES) + this.#byId.allocatedBytes;
  }

  /** Throws if the index or the blocks are inconsistent. Used by tests. */
  check(): void {
    let size = 0;
    for (const row of this) {
      assert(this.find(this.id(row)) === row, 'a lookup by id must find every lease row');
      size++;
    }
    assert(size === this.size, 'lease row count mismatch');
    for (let block = this.#first; block !== undefined; block = block.next) {
      assert(!this.#fitTogether(block, block.next), 'adjacent blocks that fit into one must be merged');
    }
  }

  #blockOf(row: Row): Block<Extra> {
    return this.#blocks[row >>> SLOT_BITS] as Block<Extra>;
  }

  #makeWritable(block: Block<Extra>): Block<Extra> {
    if (block.generation !== this.#generation) {
      block.times = block.times.slice();
      block.extras &&= new Map(block.extras);
      block.generation = this.#generation;
    }
    return block;
  }

  /** Takes the block's next slot. */
  #allocateRow(block: Block<Extra>): Row {
    block.live++;
    return (block.number << SLOT_BITS) | block.used++;
  }

  #append(): Block<Extra> {
    const full = this.#last;
    const block = this.#insertAfter(full);
    if (full !== undefined) this.#dropOrMerge(full);
    return block;
  }

  #insertAfter(previous: Block<Extra> | undefined): Block<Extra> {
    const block = new Block<Extra>(this.#freeBlockNumbers.pop() ?? this.#blocks.length, this.#generation);
    this.#blocks[block.number] = block;
    this.#link(block, previous?.next);
    this.#link(previous, block);
    return block;
  }

  #drop(block: Block<Extra>): void {
    this.#link(block.previous, block.next);
    this.#blocks[block.number] = undefined;
    this.#freeBlockNumbers.push(block.number);
  }

  #link(previous: Block<Extra> | undefined, next: Block<Extra> | undefined): void {
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
  }

  #fitTogether(left: Block<Extra> | undefined, right: Block<Extra> | undefined): boolean {
    return left !== undefined && right !== undefined && right !== this.#last && left.live + right.live <= BLOCK_ROWS;
  }

  /** Drops a block that is empty, or merges it with a neighbour if their rows fit into one block. */
  #dropOrMerge(block: Block<Extra>): void {
    if (block.live === 0) this.#drop(block);
    else if (this.#fitTogether(block.previous, block)) this.#merge(block.previous as Block<Extra>, block);
    else if (this.#fitTogether(block, block.next)) this.#merge(block, block.next as Block<Extra>);
  }

  /** Moves the rows into a new block, because frozen views may share the old ones. */
  #merge(left: Block<Extra>, right: Block<Extra>): void {
    const merged = this.#insertAfter(right);
    for (const block of [left, right]) {
      for (let slot = 0; slot < block.used; slot++) if (ttlIn(block, slot) !== 0) this.#move(block, slot, merged);
      this.#drop(block);
    }
  }

  #move(from: Block<Extra>, slot: number, to: Block<Extra>): void {
    const old = (from.number << SLOT_BITS) | slot;
    const row = this.#allocateRow(to);
    for (let field = 0; field < ROW_INTS; field++) this.setField(row, field, this.field(old, field));
    for (let time = 0; time < ROW_TIMES; time++) {
      to.times[(row & SLOT_MASK) * ROW_TIMES + time] = from.times[slot * ROW_TIMES + time] as number;
    }
    const extra = from.extras?.get(slot);
    if (extra !== undefined) this.setExtra(row, extra);
    this.#byId.replace(this.#hashOf(row), old, row);
    this.#onMoved(row);
  }

  #hashOf(row: Row): number {
    return hashOf(this.field(row, ID_LOW), this.field(row, ID_HIGH), this.#seed);
  }
}

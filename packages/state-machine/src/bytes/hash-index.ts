/**
 * Finds positive integers by a 32-bit hash, outside the JavaScript heap.
 *
 * The top bits of a hash choose one of many tables, which grow and shrink on their own, so no step rehashes more than a
 * small part. A table uses linear probing and stores each hash beside its value. A search for an absent value, and a
 * rehash, thus read nothing but that table.
 */

const TABLE_BITS = 8;
/** A slot is a hash and then its value, which is 0 in a free slot. */
const SLOT_INTS = 2;
const SLOTS_MIN = 4;
/** Maximum and minimum load factor of a table. */
const LOAD_MAX = 0.75;
const LOAD_MIN = 0.3;

const EMPTY: Int32Array = new Int32Array(SLOT_INTS);

function initialSlot(table: Int32Array, hash: number): number {
  return (hash << 1) & (table.length - 1);
}

function nextSlot(table: Int32Array, at: number): number {
  return (at + SLOT_INTS) & (table.length - 1);
}

/** Returns the offset of the first slot with `value`, probing from the initial slot of `hash`. */
function offsetOf(table: Int32Array, hash: number, value: number): number {
  let at = initialSlot(table, hash);
  while (table[at + 1] !== value) at = nextSlot(table, at);
  return at;
}

function insert(table: Int32Array, hash: number, value: number): void {
  const at = offsetOf(table, hash, 0);
  table[at] = hash;
  table[at + 1] = value;
}

export class HashIndex {
  readonly #tables: Int32Array[] = Array.from({ length: 1 << TABLE_BITS }, () => EMPTY);
  readonly #sizes: Int32Array = new Int32Array(1 << TABLE_BITS);

  /** Returns a value of this hash that `matches` accepts, or 0. */
  find(hash: number, matches: (value: number) => boolean): number {
    const table = this.#tables[tableIndexOf(hash)] as Int32Array;
    for (let at = initialSlot(table, hash); ; at = nextSlot(table, at)) {
      const value = table[at + 1] as number;
      if (value === 0 || (table[at] === hash && matches(value))) return value;
    }
  }

  add(hash: number, value: number): void {
    insert(this.#resize(tableIndexOf(hash), 1), hash, value);
  }

  /** Replaces a value that is in the index. */
  replace(hash: number, old: number, value: number): void {
    const table = this.#tables[tableIndexOf(hash)] as Int32Array;
    table[offsetOf(table, hash, old) + 1] = value;
  }

  /** Removes a value that is in the index. */
  remove(hash: number, value: number): void {
    const table = this.#tables[tableIndexOf(hash)] as Int32Array;
    const mask = table.length - 1;
    let gap = offsetOf(table, hash, value);
    // A search stops at a free slot, so each later value whose search passes the gap moves into it.
    for (let at = nextSlot(table, gap); table[at + 1] !== 0; at = nextSlot(table, at)) {
      if (((at - initialSlot(table, table[at] as number)) & mask) < ((at - gap) & mask)) continue;
      table[gap] = table[at] as number;
      table[gap + 1] = table[at + 1] as number;
      gap = at;
    }
    table[gap + 1] = 0;
    this.#resize(tableIndexOf(hash), -1);
  }

  get allocatedBytes(): number {
    return this.#tables.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  /**
   * Changes a table's count of values, resizes the table if its load factor is out of bounds, and returns the table.
   */
  #resize(number: number, change: 1 | -1): Int32Array {
    const size = (this.#sizes[number] as number) + change;
    this.#sizes[number] = size;
    const old = this.#tables[number] as Int32Array;
    const slots = old.length / SLOT_INTS;
    const isCrowded = size > slots * LOAD_MAX;
    if (!isCrowded && (size >= slots * LOAD_MIN || slots <= SLOTS_MIN)) return old;
    const table = new Int32Array(SLOT_INTS * Math.max(SLOTS_MIN, isCrowded ? 2 * slots : slots / 2));
    for (let at = 0; at < old.length; at += SLOT_INTS) {
      if (old[at + 1] !== 0) insert(table, old[at] as number, old[at + 1] as number);
    }
    this.#tables[number] = table;
    return table;
  }
}

function tableIndexOf(hash: number): number {
  return hash >>> (32 - TABLE_BITS);
}

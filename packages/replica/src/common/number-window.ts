/**
 * A map for dense, increasing integer keys, such as log indexes and request ids. It is stored as a ring buffer with a
 * slot for every number from the lowest key to the highest.
 *
 * This class is used instead of a built-in Map, which can keep deleted values alive. V8 replaces a Map's hash table as
 * the Map changes, and each discarded table points to its replacement. One discarded table in the old generation
 * therefore keeps all later tables and their values alive until a full collection.
 *
 * Measured with a Map at 20,000 puts/s, each young-generation collection copied about 3 MB of finished requests
 * (docs/internals/decisions/garbage-collector.md).
 */
import { assertionFailed } from '@quorate/common/assert';

/** Initial capacity. The capacity is always a power of two. */
const SLOTS_MIN = 16;
/** Maximum span between the lowest and highest key. 2^26 slots take half a gigabyte. */
const SPAN_MAX: number = 2 ** 26;

export class NumberWindow<Value> {
  #slots: (Value | undefined)[] = emptySlots(SLOTS_MIN);
  /** The lowest key (#from) and one more than the highest key (#to). Both are 0 while the map is empty. */
  #from = 0;
  #to = 0;
  /** Index of the slot that holds the lowest key. */
  #head = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: number): Value | undefined {
    return key >= this.#from && key < this.#to ? this.#slots[this.#slot(key)] : undefined;
  }

  /** Stores the value under `key`, overwriting any existing value. */
  set(key: number, value: Value): void {
    if (this.#size === 0) {
      this.#from = key;
      this.#to = key + 1;
    } else {
      const from = Math.min(key, this.#from);
      this.#ensureCapacity(Math.max(key + 1, this.#to) - from);
      this.#head = (this.#head - (this.#from - from)) & (this.#slots.length - 1);
      this.#from = from;
      this.#to = Math.max(key + 1, this.#to);
    }
    const slot = this.#slot(key);
    if (this.#slots[slot] === undefined) this.#size += 1;
    this.#slots[slot] = value;
  }

  /** Removes and returns the value. */
  take(key: number): Value | undefined {
    const value = this.get(key);
    if (value === undefined) return undefined;
    this.#slots[this.#slot(key)] = undefined;
    this.#size -= 1;
    if (this.#size === 0) this.#from = this.#to = 0;
    else this.#trim();
    return value;
  }

  /** Removes and returns the matching values, in ascending order of their keys. */
  takeIf(matches: (value: Value, key: number) => boolean): Value[] {
    const taken: Value[] = [];
    for (let key = this.#from, end = this.#to; key < end; key += 1) {
      const value = this.get(key);
      if (value === undefined || !matches(value, key)) continue;
      this.take(key);
      taken.push(value);
    }
    return taken;
  }

  forEach(use: (value: Value, key: number) => void): void {
    for (let key = this.#from, end = this.#to; key < end; key += 1) {
      const value = this.get(key);
      if (value !== undefined) use(value, key);
    }
  }

  #slot(key: number): number {
    return (this.#head + (key - this.#from)) & (this.#slots.length - 1);
  }

  /** Shrinks the range past the empty slots at both ends. */
  #trim(): void {
    while (this.#slots[this.#head] === undefined) {
      this.#head = (this.#head + 1) & (this.#slots.length - 1);
      this.#from += 1;
    }
    while (this.#slots[this.#slot(this.#to - 1)] === undefined) this.#to -= 1;
  }

  #ensureCapacity(span: number): void {
    if (span <= this.#slots.length) return;
    if (span > SPAN_MAX) assertionFailed(`numbers in one window are too far apart: ${span}`);
    let length = this.#slots.length;
    while (length < span) length *= 2;
    const slots = emptySlots<Value>(length);
    for (let i = 0; i < this.#to - this.#from; i += 1) slots[i] = this.#slots[this.#slot(this.#from + i)];
    this.#slots = slots;
    this.#head = 0;
  }
}

function emptySlots<Value>(length: number): (Value | undefined)[] {
  return Array.from<undefined>({ length }).fill(undefined);
}

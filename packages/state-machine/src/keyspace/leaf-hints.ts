/**
 * Remembers at which index of its leaf a key was last found, so that the next search looks there first.
 *
 * Each step of a binary search in a leaf reads a version's row and then its key, and both reads usually miss the CPU's
 * cache. A right hint saves all steps but one. A wrong hint only moves the first step, so nothing needs to update the
 * hints when the tree changes.
 */
import type { Key } from '../model/types.js';

const SLOTS_MIN: number = 1 << 8;
/** Hints take one byte each. Keys beyond this number share slots, and the keys that are used most often keep theirs. */
const SLOTS_MAX: number = 1 << 22;
/** With this many slots per key, about four in five keys have a slot to themselves. */
const SLOTS_PER_KEY = 4;
/** Only this many bytes at the end of a key are hashed, which bounds the time for long keys. */
const HASHED_BYTES_MAX = 48;
/** 2 ** 32 divided by the golden ratio. Multiplying by this number spreads every bit of a hash to its highest bits. */
const MULTIPLIER = 0x9e3779b1;

export class LeafHints {
  /** Each slot holds an index plus one, or 0 for no hint. */
  #slots: Uint8Array = new Uint8Array(SLOTS_MIN);

  /** Makes room for `keys` keys. Growing the table forgets all hints. */
  reserve(keys: number): void {
    let { length } = this.#slots;
    while (length < SLOTS_MAX && length < keys * SLOTS_PER_KEY) length *= 2;
    if (length > this.#slots.length) this.#slots = new Uint8Array(length);
  }

  slotOf(key: Key): number {
    let hash = 0;
    for (let at = Math.max(0, key.length - HASHED_BYTES_MAX); at < key.length; at++) {
      hash = Math.imul(hash ^ key.charCodeAt(at), MULTIPLIER);
    }
    return hash >>> (Math.clz32(this.#slots.length) + 1);
  }

  /** Returns the index to look at first, or -1 if there is no hint. */
  get(slot: number): number {
    return (this.#slots[slot] as number) - 1;
  }

  set(slot: number, index: number): void {
    this.#slots[slot] = index + 1;
  }
}

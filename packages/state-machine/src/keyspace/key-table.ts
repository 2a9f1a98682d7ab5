/**
 * Stores each key once, outside the JavaScript heap. With a string per key, every full garbage collection would visit
 * all keys, and writes would slow down as the store grows.
 *
 * Keys of the same length share pages, so a key takes exactly its own bytes. A KeyHandle names a page and a slot in
 * that page. Readers get copies of the bytes, so a freed slot can be reused. compaction.ts decides when a key is freed
 * or moved.
 *
 * Keys longer than PACKED_BYTES_MAX stay strings, which all readers share. A copy for each reader could exhaust the
 * heap.
 */

import { Copier } from '../bytes/copier.js';
import type { Platform } from '../model/platform.js';
import type { Key } from '../model/types.js';

/** Handle of a key, valid only in the table that issued it. */
export type KeyHandle = number & { readonly kind: 'key' };

export const PACKED_BYTES_MAX = 128;

const SLOT_BITS = 12;
const SLOTS_MAX: number = 1 << SLOT_BITS;
/**
 * Slots in the first page for a key length. Each later page is as large as all existing pages for that length together.
 */
const SLOTS_MIN = 16;
/** Handles are limited to 31 bits, so that they fit into an Int32Array and V8 does not box them. */
const PAGES_MAX: number = 1 << (31 - SLOT_BITS);
/** The `keyBytes` of a page that holds strings. No key is empty, so this length is otherwise unused. */
const STRING_PAGE = 0;
/** A page is sparse if at most one slot in this many is used. */
const SPARSE_DIVISOR = 4;
const DIGIT_ZERO = 0x30;

class Page {
  readonly number: number;
  /** Length of every key in this page, or STRING_PAGE. */
  readonly keyBytes: number;
  readonly slots: number;
  /** Kept beside `bytes`, because reading `bytes.buffer` calls into C++. */
  readonly buffer: ArrayBuffer;
  readonly bytes: Uint8Array;
  readonly strings: Key[] = [];
  /** Slots that were used and have been freed. */
  readonly freed: number[] = [];
  used = 0;

  constructor(number: number, keyBytes: number, slots: number) {
    this.number = number;
    this.keyBytes = keyBytes;
    this.slots = slots;
    this.buffer = new ArrayBuffer(keyBytes * slots);
    this.bytes = new Uint8Array(this.buffer);
  }
}

/** Empty placeholder for dropped pages. */
const NO_PAGE: Page = new Page(0, STRING_PAGE, 0);

/** The pages for one key length. */
class PageGroup {
  /** The page that receives new keys. This page is never dropped, even if rolling back a put leaves it empty. */
  current: Page = NO_PAGE;
  /** Partly filled pages, excluding the current page. */
  readonly partialPages: Page[] = [];
  slots = 0;
}

export class KeyTable {
  readonly #platform: Platform;
  readonly #pages: Page[] = [NO_PAGE];
  readonly #copier: Copier = new Copier();
  readonly #freePageNumbers: number[] = [];
  /** Groups of pages, by `keyBytes`. */
  readonly #groups: Map<number, PageGroup> = new Map();
  /** Number of keys. */
  count = 0;
  /** Total length of the keys that are stored as strings. */
  stringBytes = 0;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  add(key: Key): KeyHandle {
    const isLong = key.length > PACKED_BYTES_MAX;
    const handle = this.#allocate(isLong ? STRING_PAGE : key.length);
    const page = this.#pageOf(handle);
    if (isLong) {
      page.strings[slotOf(handle)] = key;
      this.stringBytes += key.length;
    } else {
      this.#platform.writeLatin1(key, page.bytes, slotOf(handle) * key.length);
    }
    return handle;
  }

  /** Adds the key in source[start, end), without creating a string for a short key. */
  addBytes(source: Uint8Array, start: number, end: number): KeyHandle {
    const length = end - start;
    if (length > PACKED_BYTES_MAX) return this.add(this.#platform.latin1(source, start, end));
    const handle = this.#allocate(length);
    this.#copier.copy(source, start, length, this.#pageOf(handle).bytes, slotOf(handle) * length);
    return handle;
  }

  free(handle: KeyHandle): void {
    const page = this.#pageOf(handle);
    if (page.used === 0) throw new Error('cannot free a key that is not allocated');

    if (page.keyBytes === STRING_PAGE) {
      this.stringBytes -= this.length(handle);
      page.strings[slotOf(handle)] = '';
    }
    page.freed.push(slotOf(handle));
    page.used--;
    this.count--;

    const group = this.#groups.get(page.keyBytes) as PageGroup;
    if (page === group.current) return;
    if (page.used === page.slots - 1) group.partialPages.push(page);
    if (page.used > 0) return;

    group.partialPages.splice(group.partialPages.lastIndexOf(page), 1);
    group.slots -= page.slots;
    this.#pages[page.number] = NO_PAGE;
    this.#freePageNumbers.push(page.number);
  }

  /** Whether the key is one of the few that keep a mostly empty page in memory. */
  isInSparsePage(handle: KeyHandle): boolean {
    return this.#isSparse(this.#pageOf(handle));
  }

  /** Number of unused slots in mostly empty pages. Takes time linear in the number of pages. */
  get sparseSlots(): number {
    return this.#pages.reduce((sum, page) => sum + (this.#isSparse(page) ? page.slots - page.used : 0), 0);
  }

  #isSparse(page: Page): boolean {
    return page.used * SPARSE_DIVISOR <= page.slots && page !== this.#groups.get(page.keyBytes)?.current;
  }

  length(handle: KeyHandle): number {
    const { keyBytes, strings } = this.#pageOf(handle);
    return keyBytes === STRING_PAGE ? (strings[slotOf(handle)] as Key).length : keyBytes;
  }

  /** Returns the key as a string. For a short key, each call creates a new string. */
  text(handle: KeyHandle): Key {
    const { keyBytes, bytes, strings } = this.#pageOf(handle);
    if (keyBytes === STRING_PAGE) return strings[slotOf(handle)] as Key;
    const start = slotOf(handle) * keyBytes;
    return this.#platform.latin1(bytes, start, start + keyBytes);
  }

  /**
   * Returns the rest of a key from `from` on, if that is a safe integer in decimal without leading zeros. Creates no
   * string.
   */
  numberFrom(handle: KeyHandle, from: number): number | undefined {
    const { keyBytes, bytes, strings } = this.#pageOf(handle);
    const text = keyBytes === STRING_PAGE ? (strings[slotOf(handle)] as Key) : undefined;
    const length = text?.length ?? keyBytes;
    const start = slotOf(handle) * keyBytes;
    let number = 0;
    for (let at = from; at < length; at++) {
      const digit = (text === undefined ? (bytes[start + at] as number) : text.charCodeAt(at)) - DIGIT_ZERO;
      if (digit < 0 || digit > 9 || (number === 0 && at > from)) return undefined;
      number = 10 * number + digit;
    }
    return from < length && Number.isSafeInteger(number) ? number : undefined;
  }

  /** Copies the key's bytes to `offset` in `into`, and returns their number. */
  copy(handle: KeyHandle, into: Uint8Array, offset: number): number {
    const { keyBytes, buffer, strings } = this.#pageOf(handle);
    if (keyBytes === STRING_PAGE) return this.#platform.writeLatin1(strings[slotOf(handle)] as Key, into, offset);
    into.set(new Uint8Array(buffer, slotOf(handle) * keyBytes, keyBytes), offset);
    return keyBytes;
  }

  /**
   * Returns a negative number if the stored key is less than `key`, 0 if they are equal, and otherwise a positive
   * number.
   *
   * The comparison skips the first `equalBytes` bytes, which the caller knows to be equal. At least
   * `Math.abs(result) - 1` leading bytes of unequal keys are equal.
   */
  compare(handle: KeyHandle, key: Key, equalBytes = 0): number {
    const { keyBytes, bytes, strings } = this.#pageOf(handle);
    if (keyBytes === STRING_PAGE) {
      const stored = strings[slotOf(handle)] as Key;
      if (stored < key) return -1;
      return stored === key ? 0 : 1;
    }

    const start = slotOf(handle) * keyBytes;
    const length = Math.min(keyBytes, key.length);
    for (let at = equalBytes; at < length; at++) {
      const difference = (bytes[start + at] as number) - key.charCodeAt(at);
      if (difference !== 0) return difference < 0 ? -1 - at : 1 + at;
    }

    if (keyBytes === key.length) return 0;
    return keyBytes < key.length ? -1 - length : 1 + length;
  }

  /** Memory of the pages outside the heap, in bytes. */
  get allocatedBytes(): number {
    return this.#pages.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /**
   * Returns true if `handles` lists every key of the table exactly once, and the counts agree. Takes linear time; used
   * by tests.
   */
  holdsExactly(handles: readonly KeyHandle[]): boolean {
    const unseen = new Set<number>(handles);
    let stringBytes = 0;
    for (const page of this.#pages) {
      const freed = new Set(page.freed);
      for (let slot = 0; slot < page.used + page.freed.length; slot++) {
        if (!freed.has(slot) && !unseen.delete((page.number << SLOT_BITS) | slot)) return false;
      }
      for (const { length } of page.strings) stringBytes += length;
    }
    return unseen.size === 0 && handles.length === this.count && stringBytes === this.stringBytes;
  }

  #pageOf(handle: KeyHandle): Page {
    return this.#pages[handle >>> SLOT_BITS] as Page;
  }

  #allocate(keyBytes: number): KeyHandle {
    let group = this.#groups.get(keyBytes);
    if (group === undefined) {
      group = new PageGroup();
      this.#groups.set(keyBytes, group);
    }
    if (group.current.used === group.current.slots) {
      group.current = group.partialPages.pop() ?? this.#newPage(group, keyBytes);
    }

    const page = group.current;
    // Without freed slots, the used slots are the first ones.
    const slot = page.freed.pop() ?? page.used;
    page.used++;
    this.count++;
    return ((page.number << SLOT_BITS) | slot) as KeyHandle;
  }

  #newPage(group: PageGroup, keyBytes: number): Page {
    const number = this.#freePageNumbers.pop() ?? this.#pages.length;
    if (number >= PAGES_MAX) throw new Error(`the key table exceeds the maximum of ${PAGES_MAX} pages`);
    const page = new Page(number, keyBytes, Math.min(SLOTS_MAX, Math.max(SLOTS_MIN, group.slots)));
    this.#pages[number] = page;
    group.slots += page.slots;
    return page;
  }
}

function slotOf(handle: KeyHandle): number {
  return handle & (SLOTS_MAX - 1);
}

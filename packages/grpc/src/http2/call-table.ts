/**
 * A hash table from HTTP/2 stream ids to calls. It uses linear probing, and a deletion shifts later entries back to
 * close the gap (Knuth, TAOCP 3, 6.4, algorithm R).
 *
 * A built-in Map would cause more garbage collection (GC) work. When entries come and go quickly, V8 keeps replacing
 * the Map's internal table, and each discarded table points to its successor. Minor GCs treat the old generation as
 * alive, so one discarded table there keeps all later tables and their calls alive. Until the next full GC, minor GCs
 * must copy those finished calls instead of freeing them.
 */

/** A call of the server or of the client. */
export interface StreamState {
  readonly id: number;
  /** The stream's send window minus the peer's initial window size, in bytes. */
  readonly sendCredit: number;
}

/** Initial number of slots. The slot count is always a power of two. */
const SLOTS_MIN = 8;

/**
 * The multiplier for multiply-shift hashing (Dietzfelbinger et al., 1997). It must be odd. It is random, so that
 * clients cannot choose stream ids that collide.
 *
 * Stream ids are hashed because ascending ids would otherwise fill one long run of slots, which slows down lookups.
 */
const HASH_MULTIPLIER = Math.floor(Math.random() * 0x80000000) * 2 + 1;
const HASH_BITS = 32;

export class CallTable<Call extends StreamState> {
  #slots: (Call | undefined)[] = emptySlots(SLOTS_MIN);
  /** Number of bits by which a hash is shifted right to get a slot index. */
  #shift = HASH_BITS - Math.log2(SLOTS_MIN);
  #count = 0;

  get size(): number {
    return this.#count;
  }

  get(streamId: number): Call | undefined {
    return this.#slots[this.#find(streamId)];
  }

  /** Adds a call. The table must not contain its id. */
  add(call: Call): void {
    if ((this.#count + 1) * 2 > this.#slots.length) this.#resize(this.#slots.length * 2);
    this.#slots[this.#find(call.id)] = call;
    this.#count += 1;
  }

  delete(streamId: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let gap = this.#find(streamId);
    if (slots[gap] === undefined) return;

    this.#count -= 1;
    for (let slot = (gap + 1) & mask; slots[slot] !== undefined; slot = (slot + 1) & mask) {
      // Move this call back into the freed slot (`gap`), unless its hash points to a slot after the gap. A lookup for
      // such a call would start after the gap and miss it.
      const distance = (slot - this.#hashSlot((slots[slot] as Call).id)) & mask;
      if (distance < ((slot - gap) & mask)) continue;
      slots[gap] = slots[slot];
      gap = slot;
    }
    slots[gap] = undefined;
  }

  /** Frees the slots that a past burst of calls has left. delete() does not, because bursts tend to repeat. */
  trim(): void {
    let length = this.#slots.length;
    while (length > SLOTS_MIN && this.#count * 8 < length) length /= 2;
    if (length < this.#slots.length) this.#resize(length);
  }

  /** Returns the calls sorted by stream id. The result is a copy, so calls may end during iteration. */
  all(): readonly Call[] {
    const calls = this.#slots.filter((call) => call !== undefined);
    return calls.toSorted((a, b) => a.id - b.id);
  }

  /** The highest `sendCredit` of any call. Visits every slot. */
  highestCredit(): number {
    let highest = 0;
    for (const call of this.#slots) if (call !== undefined && call.sendCredit > highest) highest = call.sendCredit;
    return highest;
  }

  /** Returns the slot that holds `streamId`, or the empty slot where the id would be inserted. */
  #find(streamId: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = this.#hashSlot(streamId);
    for (let call = slots[slot]; call !== undefined && call.id !== streamId; call = slots[slot]) {
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  #resize(length: number): void {
    const before = this.#slots;
    this.#slots = emptySlots(length);
    this.#shift = HASH_BITS - Math.log2(length);
    for (const call of before) if (call !== undefined) this.#slots[this.#find(call.id)] = call;
  }

  /** The slot where the search for an id begins. */
  #hashSlot(streamId: number): number {
    return Math.imul(streamId, HASH_MULTIPLIER) >>> this.#shift;
  }
}

function emptySlots<Call>(length: number): (Call | undefined)[] {
  return Array.from<undefined>({ length }).fill(undefined);
}

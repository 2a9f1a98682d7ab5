/**
 * The append messages in flight to one follower (Raft thesis 10.2.1, pipelining).
 *
 * A ring buffer stores the last index and the size of each message, oldest first. The ring is full once it holds
 * `messagesMax` messages or `bytesMax` bytes. The last message may exceed the byte limit; otherwise a very large
 * message could never be sent.
 *
 * Example: after add(4), add(6) and add(9), the ring holds [4 6 9]. An acknowledgement up to index 6 leaves [9].
 *
 * The byte count must return to 0 when the ring is empty. A leftover count could stall replication to the follower
 * forever [B57].
 */
import { assert } from '@quorate/common/assert';

/** Initial capacity. The ring doubles when needed, so idle followers use little memory. */
const SLOTS_MIN = 4;

export class Inflights {
  readonly messagesMax: number;
  readonly bytesMax: number;
  #lastIndexes: Float64Array = new Float64Array(0);
  #sizes: Float64Array = new Float64Array(0);
  #start = 0;
  #count = 0;
  #bytes = 0;

  /** @param bytesMax Most bytes in flight; Infinity for no limit. */
  constructor(messagesMax: number, bytesMax: number) {
    assert(Number.isSafeInteger(messagesMax) && messagesMax > 0, () => `invalid messagesMax: ${messagesMax}`);
    assert(bytesMax > 0, () => `invalid bytesMax: ${bytesMax}`);
    this.messagesMax = messagesMax;
    this.bytesMax = bytesMax;
  }

  /** Number of messages in flight. */
  get count(): number {
    return this.#count;
  }

  /** Bytes of entries in flight. */
  get bytes(): number {
    return this.#bytes;
  }

  full(): boolean {
    return this.#count === this.messagesMax || this.#bytes >= this.bytesMax;
  }

  /** Adds a message whose last entry is `lastIndex`. The window must not be full, and indexes must ascend. */
  add(lastIndex: number, bytes: number): void {
    assert(!this.full(), () => 'cannot add to a full window');
    assert(Number.isSafeInteger(bytes) && bytes >= 0, () => `invalid message size: ${bytes} bytes`);
    if (this.#count > 0) {
      const previous = this.#lastIndexes[this.#slot(this.#count - 1)] as number;
      assert(lastIndex > previous, () => `index ${lastIndex} added after ${previous}`);
    }
    if (this.#count === this.#lastIndexes.length) this.#grow();
    const slot = this.#slot(this.#count);
    this.#lastIndexes[slot] = lastIndex;
    this.#sizes[slot] = bytes;
    this.#count++;
    this.#bytes += bytes;
  }

  /** Frees all messages whose last entry is at or before `index`. */
  freeUpTo(index: number): void {
    while (this.#count > 0 && (this.#lastIndexes[this.#start] as number) <= index) {
      this.#bytes -= this.#sizes[this.#start] as number;
      this.#count--;
      this.#start = this.#slot(1);
    }
    assert(this.#count > 0 || this.#bytes === 0, () => `empty window counts ${this.#bytes} bytes`);
  }

  /** Forgets all messages in flight. */
  reset(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }

  /** Returns a message's slot in the ring. The oldest message has offset 0, the next has offset 1, and so on. */
  #slot(offset: number): number {
    const slot = this.#start + offset;
    const slots = this.#lastIndexes.length;
    return slot < slots ? slot : slot - slots;
  }

  #grow(): void {
    const slots = this.#lastIndexes.length;
    const slotsNew = Math.min(this.messagesMax, Math.max(SLOTS_MIN, slots * 2));
    const lastIndexes = new Float64Array(slotsNew);
    const sizes = new Float64Array(slotsNew);
    for (let offset = 0; offset < this.#count; offset++) {
      const slot = this.#slot(offset);
      lastIndexes[offset] = this.#lastIndexes[slot] as number;
      sizes[offset] = this.#sizes[slot] as number;
    }
    this.#lastIndexes = lastIndexes;
    this.#sizes = sizes;
    this.#start = 0;
  }
}

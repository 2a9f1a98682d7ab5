/**
 * Allocates memory for records (record.ts). Records are packed one after another into slabs of up to 1 MiB, so the
 * garbage collector sees only a few hundred objects for a million values.
 *
 * Written bytes are never overwritten. Responses, events and frozen views may therefore point directly into a slab. The
 * garbage collector frees the slab once nothing points into it. Copy any data that you keep for long, because one
 * reference keeps the whole slab in memory.
 *
 * Each slab counts its live bytes: those that the current state or its history still needs. A slab without live bytes
 * is dropped. A slab that is at most half live is called sparse. A background pass (compaction.ts) moves records from
 * sparse slabs into fresh ones, a few at a time, so no command waits for a defragmentation.
 *
 * Total slab memory stays below twice the live bytes, plus a margin. The margin is 1/RECLAIM_SHARE of all slab memory.
 */
import type { Platform } from '../model/platform.js';

export const SLAB_BYTES_DEFAULT: number = 1024 * 1024;
/**
 * Size of the first slab, kept low so that a small store uses little memory. Each new slab is as large as all existing
 * slabs together, up to the full slab size.
 */
const FIRST_SLAB_BYTES = 64 * 1024;
/**
 * Threshold for a dedicated slab, as a fraction of the slab size: one eighth. A larger record gets its own slab if it
 * does not fit into the current one. This limits the space wasted at the end of shared slabs.
 */
const DEDICATED_SLAB_DIVISOR = 8;
/** Defragmentation starts only when half-empty (sparse) slabs waste at least an eighth of all slab memory. */
const RECLAIM_SHARE = 8;
/**
 * Minimum wasted memory at which defragmentation starts, in full-size slabs. The RECLAIM_SHARE threshold must be
 * reached too.
 */
const RECLAIM_SLABS_MIN = 2;

export class Slab {
  readonly bytes: Uint8Array;
  /** Offset at which the next record will be written. */
  usedBytes = 0;
  /** Bytes of records that the present state or its history still needs. */
  liveBytes = 0;
  /** The slab's index in Slabs.byNumber. A key's versions refer to their slabs by this number. */
  readonly number: number;
  /** True while defragmentation is moving records out of this slab. Such a slab accepts no new records. */
  evacuating = false;

  constructor(bytes: Uint8Array, number: number) {
    this.bytes = bytes;
    this.number = number;
  }
}

/** Placeholder slab for tombstones, which have no record, and for unused entries of Slabs.byNumber. */
export const NO_SLAB: Slab = new Slab(new Uint8Array(0), 0);

export class Slabs {
  readonly #platform: Platform;
  readonly slabBytes: number;
  /**
   * All slabs, indexed by number. Reusing a number is safe, because a slab is dropped only when no version refers to
   * it.
   */
  readonly byNumber: Slab[] = [NO_SLAB];
  readonly #freeSlabNumbers: number[] = [];
  #current: Slab = NO_SLAB;
  /** Preallocated buffers for full-size slabs: see preallocate(). */
  #spareBuffers: Uint8Array[] = [];
  /** Bytes allocated for slabs of other sizes, for which no preallocated buffer has been released yet. */
  #unmatchedBytes = 0;
  /** Memory of all slabs, in bytes. */
  allocatedBytes = 0;
  /** Bytes of all records that are still needed. */
  liveBytes = 0;

  constructor(platform: Platform, slabBytes: number) {
    if (!(Number.isSafeInteger(slabBytes) && slabBytes >= 64)) throw new Error(`invalid slab size: ${slabBytes} bytes`);
    this.#platform = platform;
    this.slabBytes = slabBytes;
  }

  /**
   * Preallocates slabs for this many bytes of records, before a snapshot is loaded. V8 runs a full garbage collection
   * after every 64 MB of new arrays. These collections are much cheaper before the key tree is on the heap.
   *
   * Unused buffers cost only address space, because the OS commits memory on first write.
   */
  preallocate(bytes: number): void {
    for (let left = bytes; left >= this.slabBytes; left -= this.slabBytes) {
      this.#spareBuffers.push(this.#platform.allocate(this.slabBytes));
    }
  }

  /** Releases the unused buffers that preallocate() created, except for `keptBytes` of them. */
  releasePreallocated(keptBytes: number): void {
    this.#spareBuffers.splice(Math.floor(keptBytes / this.slabBytes));
  }

  /**
   * Returns a slab with at least `bytesMax` free bytes, starting at offset `usedBytes`. Call commit() after writing.
   */
  reserve(bytesMax: number): Slab {
    const current = this.#current;
    if (current.usedBytes + bytesMax <= current.bytes.length) return current;
    const slabBytes = Math.min(this.slabBytes, Math.max(FIRST_SLAB_BYTES, this.allocatedBytes));
    if (bytesMax > slabBytes / DEDICATED_SLAB_DIVISOR) return this.#add(bytesMax);
    const slab = this.#add(slabBytes);
    this.#current = slab;
    if (current !== NO_SLAB && current.liveBytes === 0) this.#drop(current);
    return slab;
  }

  /** Accounts for a record that was just written to the slab at [usedBytes, end). */
  commit(slab: Slab, end: number): void {
    const bytes = end - slab.usedBytes;
    slab.usedBytes = end;
    slab.liveBytes += bytes;
    this.liveBytes += bytes;
  }

  /** Frees a record of `bytes` bytes. */
  release(slab: Slab, bytes: number): void {
    slab.liveBytes -= bytes;
    this.liveBytes -= bytes;
    if (slab.liveBytes === 0 && slab !== this.#current) this.#drop(slab);
  }

  /**
   * Returns true if half-empty (sparse) slabs waste enough memory to justify defragmentation, which scans all versions.
   * Takes time linear in the number of slabs.
   */
  worthEvacuating(): boolean {
    let deadBytes = 0;
    for (const slab of this.byNumber) {
      if (this.#isSparse(slab)) deadBytes += slab.bytes.length - slab.liveBytes;
    }
    return deadBytes >= Math.max(RECLAIM_SLABS_MIN * this.slabBytes, this.allocatedBytes / RECLAIM_SHARE);
  }

  /**
   * Marks all half-empty (sparse) slabs for defragmentation. The sweep's next scan of the versions moves the
   * records out of those slabs.
   */
  beginEvacuation(): void {
    for (const slab of this.byNumber) slab.evacuating = this.#isSparse(slab);
  }

  all(): readonly Slab[] {
    return this.byNumber.filter((slab) => slab !== NO_SLAB);
  }

  #isSparse(slab: Slab): boolean {
    return slab !== this.#current && slab !== NO_SLAB && slab.liveBytes * 2 <= slab.bytes.length;
  }

  #add(bytes: number): Slab {
    const number = this.#freeSlabNumbers.pop() ?? this.byNumber.length;
    const spare = bytes === this.slabBytes ? this.#spareBuffers.pop() : undefined;
    if (spare === undefined && this.#spareBuffers.length > 0) this.#shrinkPreallocation(bytes);
    const slab = new Slab(spare ?? this.#platform.allocate(bytes), number);
    this.byNumber[number] = slab;
    this.allocatedBytes += bytes;
    return slab;
  }

  /**
   * Releases as much preallocated memory as a slab of another size has taken. Otherwise a store of large values would
   * need twice its address space, which `ulimit` may not allow.
   */
  #shrinkPreallocation(bytes: number): void {
    this.#unmatchedBytes += bytes;
    for (; this.#unmatchedBytes >= this.slabBytes; this.#unmatchedBytes -= this.slabBytes) this.#spareBuffers.pop();
  }

  #drop(slab: Slab): void {
    if (this.byNumber[slab.number] !== slab) throw new Error('a slab was freed twice');
    this.byNumber[slab.number] = NO_SLAB;
    this.#freeSlabNumbers.push(slab.number);
    this.allocatedBytes -= slab.bytes.length;
  }
}

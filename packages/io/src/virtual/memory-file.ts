/**
 * One file of the simulated disk. Tracks the durable content, the content visible to reads, and the possible outcomes
 * of a crash.
 *
 * Each write since the last sync adds a version of every sector that it touches. After a crash, each sector has one of
 * these versions or its durable version, as with a page cache over a disk. Crashes are rare, so a write is stored in
 * one piece and split into sectors only when a crash happens.
 *
 * The simulation is harsher than real disks in one case. If a file is truncated and extended again before a sync, a
 * crash may bring the truncated data back.
 */
import type { RandomStream } from '../interfaces/random.js';
import { type Allocate, allocate, matchesAt } from './chunks.js';

export const MEMORY_SECTOR_BYTES = 512;

const NO_BYTES = new Uint8Array(0);
/** Initial capacity of a file's content buffer (Image), in sectors. */
const SECTORS_MIN = 4;

/** Content of a file in sectors. Sectors that were never written read as zeros. */
class Image {
  readonly #allocate: Allocate;
  #bytes: Uint8Array = NO_BYTES;
  /** One flag per sector: 1 if the sector exists, otherwise 0. */
  #sectorExists = new Uint8Array(0);
  /** One past the highest existing sector number. */
  end = 0;

  constructor(allocateBytes: Allocate) {
    this.#allocate = allocateBytes;
  }

  read(offset: number, length: number): Uint8Array {
    const existing = this.#bytes.subarray(offset, offset + length);
    const bytes = this.#allocate(length).fill(0, existing.length);
    bytes.set(existing);
    return bytes;
  }

  write(offset: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const first = Math.floor(offset / MEMORY_SECTOR_BYTES);
    const end = Math.ceil((offset + bytes.length) / MEMORY_SECTOR_BYTES);
    if (end > this.#sectorExists.length) this.#reserve(Math.max(end, 2 * this.#sectorExists.length, SECTORS_MIN));
    this.#bytes.set(bytes, offset);
    for (let number = first; number < end; number += 1) this.#sectorExists[number] = 1;
    if (end > this.end) this.end = end;
  }

  /** A view of the sector; undefined if it does not exist. */
  sector(number: number): Uint8Array | undefined {
    if (this.#sectorExists[number] !== 1) return undefined;
    return this.#bytes.subarray(number * MEMORY_SECTOR_BYTES, (number + 1) * MEMORY_SECTOR_BYTES);
  }

  /** Removes the given sector and all later sectors. */
  cut(number: number): void {
    if (number >= this.end) return;
    this.#sectorExists.fill(0, number);
    this.#bytes.fill(0, number * MEMORY_SECTOR_BYTES);
    this.end = number;
  }

  copy(): Image {
    const image = new Image(this.#allocate);
    image.#bytes = this.read(0, this.end * MEMORY_SECTOR_BYTES);
    image.#sectorExists = this.#sectorExists.slice(0, this.end);
    image.end = this.end;
    return image;
  }

  isEqual(other: Image): boolean {
    const end = Math.max(this.end, other.end);
    for (let number = 0; number < end; number += 1) {
      const [one, another] = [this.sector(number), other.sector(number)];
      if (one === undefined || another === undefined ? one !== another : !matchesAt(one, another, 0)) return false;
    }
    return true;
  }

  #reserve(sectors: number): void {
    this.#bytes = this.read(0, sectors * MEMORY_SECTOR_BYTES);
    const existing = new Uint8Array(sectors);
    existing.set(this.#sectorExists);
    this.#sectorExists = existing;
  }
}

/** A write, or a truncation if `sizeBytes` is set. */
interface Change {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly sizeBytes: number | undefined;
}

/**
 * Limit on the synced writes that wait to be merged into a file's durable content. The writes are merged once their
 * total size exceeds the file's size by this many bytes.
 */
const UNMERGED_BYTES_MAX = 64 * 1024;

export class MemoryFile {
  sizeBytes = 0;
  #durableSizeBytes = 0;
  readonly #durable: Image;
  /**
   * Durable writes that are not merged into #durable yet. Merging is lazy because most files are removed without ever
   * being read.
   */
  #unmerged: Change[] = [];
  #unmergedBytes = 0;
  /** Changes since the last sync, oldest first. */
  #changes: Change[] = [];
  #hasShrunk = false;
  /**
   * The content that reads see. It is built lazily, from the durable content plus the first #visibleChanges unsynced
   * changes.
   */
  #visible: Image | undefined;
  #visibleChanges = 0;
  /**
   * The content that reads saw at the last sync, if a failed sync made it differ from the durable content; otherwise
   * undefined. Whenever this field is set, #visible is set too.
   */
  #visibleAtLastSync: Image | undefined;

  /** `allocateBytes` provides the memory for the file's content and for the arrays that read() returns. */
  constructor(allocateBytes: Allocate = allocate) {
    this.#durable = new Image(allocateBytes);
  }

  /** Returns an independent, fully durable copy of the visible content. */
  copy(allocateBytes?: Allocate): MemoryFile {
    const copy = new MemoryFile(allocateBytes);
    copy.write(0, this.read(0, this.sizeBytes));
    copy.resize(this.sizeBytes);
    copy.sync();
    return copy;
  }

  read(offset: number, length: number): Uint8Array {
    const end = Math.max(offset, Math.min(offset + length, this.sizeBytes));
    const isDurable = this.#visible === undefined && this.#changes.length === 0;
    const image = isDurable ? this.#durableImage() : this.#visibleImage();
    return image.read(offset, end - offset);
  }

  /** Writes `bytes` without copying them. The caller must not modify the array afterwards. */
  write(offset: number, bytes: Uint8Array): void {
    if (bytes.length > 0) this.#changes.push({ offset, bytes, sizeBytes: undefined });
    this.sizeBytes = Math.max(this.sizeBytes, offset + bytes.length);
  }

  resize(sizeBytes: number): void {
    if (sizeBytes < this.sizeBytes) {
      this.#changes.push({ offset: 0, bytes: NO_BYTES, sizeBytes });
      this.#hasShrunk = true;
    }
    this.sizeBytes = sizeBytes;
  }

  sync(): void {
    const end = Math.ceil(this.sizeBytes / MEMORY_SECTOR_BYTES);
    // Persist only the sectors written since the last sync. Data that an earlier, failed sync lost is not written
    // again.
    //
    // The condition below checks that no durable sector lies past the end of the file. The condition need not look at
    // the writes in
    // #unmerged. Only a truncation could leave them past the end, and syncing a truncation merges them first.
    if (this.#visibleAtLastSync === undefined && !this.#hasShrunk && this.#durable.end <= end) {
      this.#markDurable();
    } else {
      const visible = this.#visibleImage();
      for (const [number, versions] of this.#versions()) this.#setDurable(number, versions.at(-1) as Uint8Array);
      this.#durable.cut(end);
      this.#visibleAtLastSync = visible.isEqual(this.#durable) ? undefined : visible.copy();
    }

    if (this.#visibleAtLastSync === undefined) this.#visible = undefined;
    this.#durableSizeBytes = this.sizeBytes;
    this.#clearChanges();
  }

  /** Simulates a failed sync: only some dirty sectors are persisted, but all are marked clean. */
  failSync(random: RandomStream): void {
    const visible = this.#visibleImage();
    for (const [number, versions] of this.#versions()) {
      if (random.integer(2) === 0) this.#persist(number, versions.at(-1));
    }
    this.#visibleAtLastSync = visible.copy();
    this.#clearChanges();
  }

  /** Simulates a power loss with a torn write: a random prefix of the unsynced bytes reaches the disk. */
  tear(random: RandomStream): void {
    const written = this.#changes.reduce((sum, { bytes }) => sum + bytes.length, 0);
    let left = random.integer(written + 1);
    const reached: Change[] = [];
    for (const change of this.#changes) {
      if (left <= 0) break;
      reached.push({ ...change, bytes: change.bytes.subarray(0, left) });
      left -= change.bytes.length;
    }
    this.#changes = reached;
    for (const [number, versions] of this.#versions()) this.#persist(number, versions.at(-1));
    this.#changes = [];
    this.crash(random);
  }

  /** Simulates a power loss. */
  crash(random: RandomStream): void {
    const sizes = [this.#durableSizeBytes, this.sizeBytes];
    this.#durableSizeBytes = sizes[random.integer(sizes.length)] as number;
    for (const [number, versions] of this.#versions()) {
      const survivor = versions[random.integer(versions.length + 1) - 1];
      if (survivor !== undefined) this.#persist(number, survivor);
    }
    this.#clearChanges();
    this.#visibleAtLastSync = undefined;
    this.#visible = undefined;
    this.sizeBytes = this.#durableSizeBytes;
  }

  /** Corrupts one byte in both the durable and the visible content. */
  alter(offset: number, change: (byte: number) => number): void {
    for (const image of [this.#visibleImage(), this.#durableImage(), this.#visibleAtLastSync]) {
      image?.write(offset, Uint8Array.of(change(image.read(offset, 1)[0] as number)));
    }
  }

  #markDurable(): void {
    for (const change of this.#changes) {
      this.#unmerged.push(change);
      this.#unmergedBytes += change.bytes.length;
    }
    if (this.#unmergedBytes > this.sizeBytes + UNMERGED_BYTES_MAX) this.#durableImage();
  }

  #durableImage(): Image {
    if (this.#unmerged.length === 0) return this.#durable;
    for (const { offset, bytes } of this.#unmerged) this.#durable.write(offset, bytes);
    this.#unmerged = [];
    this.#unmergedBytes = 0;
    return this.#durable;
  }

  /** Returns the content that reads see. The result is a separate object from the durable content. */
  #visibleImage(): Image {
    this.#visible ??= this.#durableImage().copy();
    for (; this.#visibleChanges < this.#changes.length; this.#visibleChanges += 1) {
      const { offset, bytes, sizeBytes } = this.#changes[this.#visibleChanges] as Change;
      if (sizeBytes === undefined) this.#visible.write(offset, bytes);
      else cutAt(this.#visible, sizeBytes);
    }
    return this.#visible;
  }

  /** Versions of each sector that was written since the last sync, oldest first. */
  #versions(): ReadonlyMap<number, readonly Uint8Array[]> {
    const before = this.#visibleAtLastSync ?? this.#durableImage();
    let beforeEnd = Number.POSITIVE_INFINITY;
    const versions = new Map<number, Uint8Array[]>();

    const latest = (number: number): Uint8Array | undefined =>
      versions.get(number)?.at(-1) ?? (number < beforeEnd ? before.sector(number) : undefined);
    const add = (number: number, sector: Uint8Array): void => {
      const earlier = versions.get(number);
      if (earlier === undefined) versions.set(number, [sector]);
      else earlier.push(sector);
    };

    for (const { offset, bytes, sizeBytes } of this.#changes) {
      if (sizeBytes !== undefined) {
        const last = Math.floor(sizeBytes / MEMORY_SECTOR_BYTES);
        for (const number of versions.keys()) if (number > last) versions.delete(number);
        beforeEnd = Math.min(beforeEnd, last + 1);
        const cut = latest(last)
          ?.slice()
          .fill(0, sizeBytes % MEMORY_SECTOR_BYTES);
        if (cut !== undefined) add(last, cut);
      }

      for (let at = 0; at < bytes.length; ) {
        const number = Math.floor((offset + at) / MEMORY_SECTOR_BYTES);
        const from = (offset + at) % MEMORY_SECTOR_BYTES;
        const take = Math.min(MEMORY_SECTOR_BYTES - from, bytes.length - at);
        const sector = latest(number)?.slice() ?? new Uint8Array(MEMORY_SECTOR_BYTES);
        sector.set(bytes.subarray(at, at + take), from);
        add(number, sector);
        at += take;
      }
    }
    return versions;
  }

  #clearChanges(): void {
    this.#changes = [];
    this.#visibleChanges = 0;
    this.#hasShrunk = false;
  }

  #setDurable(number: number, sector: Uint8Array): void {
    this.#durableImage().write(number * MEMORY_SECTOR_BYTES, sector);
  }

  #persist(number: number, sector: Uint8Array | undefined): void {
    if (sector === undefined) return;
    this.#setDurable(number, sector);
    const end = Math.min(this.sizeBytes, (number + 1) * MEMORY_SECTOR_BYTES);
    this.#durableSizeBytes = Math.max(this.#durableSizeBytes, end);
  }
}

function cutAt(image: Image, sizeBytes: number): void {
  const last = Math.floor(sizeBytes / MEMORY_SECTOR_BYTES);
  image.cut(last + 1);
  image.sector(last)?.fill(0, sizeBytes % MEMORY_SECTOR_BYTES);
}

/**
 * The sector layer of the log. It distinguishes written sectors from those that never reached the disk.
 *
 * A disk writes sectors of 512 bytes, each atomically, and segment files start out filled with zeros. The last byte of
 * each sector is a marker that is never zero, so written zeros cannot be mistaken for an unwritten sector:
 *
 *     file offset   0 ......... 510  511   512 ......... 1022  1023
 *                   [ 511 data    ] [M]    [ 511 data       ]  [M]
 *
 * Without the markers, the data bytes of all sectors form one continuous stream, which holds the frames. A `position`
 * is the file offset of a data byte; it never points at a marker.
 *
 * A frame's last byte is not zero either. So every portion (the part of a frame within one sector) ends with a nonzero
 * byte. A portion that ends with zero was not written, or not completely.
 */
/**
 * Bytes that every disk writes atomically. On a disk with 4 KiB physical sectors, the log treats each physical sector
 * as eight sectors.
 */
export const SECTOR_BYTES = 512;
export const SECTOR_DATA_BYTES: number = SECTOR_BYTES - 1;
/**
 * The last byte of every written sector. It has five bits set, so one flipped bit cannot make the sector look
 * unwritten.
 */
export const SECTOR_MARKER = 0xb5;

/** Advances a file offset by the given number of data bytes. Sector markers are skipped and do not count. */
export function advance(position: number, count: number): number {
  const stream = Math.floor(position / SECTOR_BYTES) * SECTOR_DATA_BYTES + (position % SECTOR_BYTES) + count;
  return Math.floor(stream / SECTOR_DATA_BYTES) * SECTOR_BYTES + (stream % SECTOR_DATA_BYTES);
}

/** Maximum size on disk of `count` data bytes, including the sector markers. */
export function fileBytesMax(count: number): number {
  return count + Math.ceil(count / SECTOR_DATA_BYTES) + 1;
}

/**
 * Copies data bytes, starting at the file offset `position` and skipping the sector markers. `base` is the file offset
 * of the source buffer's first byte.
 */
export function copyStream(
  bytes: Uint8Array,
  base: number,
  position: number,
  into: Uint8Array,
  offset: number,
  count: number,
): void {
  let from = position - base;
  let to = offset;
  let left = count;

  while (left > 0) {
    const free = SECTOR_DATA_BYTES - ((base + from) % SECTOR_BYTES);
    const take = left < free ? left : free;
    into.set(bytes.subarray(from, from + take), to);
    from += take === free ? take + 1 : take;
    to += take;
    left -= take;
  }
}

/**
 * Whether any sector of a frame was not fully written. The frame occupies [start, end) in the file. `base` is the file
 * offset of the buffer's first byte.
 */
export function hasUnwrittenPortion(bytes: Uint8Array, base: number, start: number, end: number): boolean {
  let from = start;
  while (from < end) {
    const to = Math.min(end, (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    if (bytes[to - 1 - base] === 0) return true;
    from = to;
  }
  return false;
}

/** Below this many bytes, copying in a loop is faster than Uint8Array.set(). */
const LOOP_COPY_BYTES = 32;

/**
 * Splits data into sectors and inserts the markers. The output is one buffer, which the caller writes to the file at
 * offset `base`.
 *
 * put() copies each piece of data into a staging area of the buffer, without markers. flush() then moves the staged
 * bytes to their sectors in the same buffer. A gap before the staging area leaves room for the markers, so bytes only
 * ever move towards the start of the buffer:
 *
 *     | sectors, with markers | free: one byte for each marker that may follow | pieces that are not in sectors yet |
 */
export class SectorWriter {
  /**
   * The output buffer. After a call of flush(), the finished output is bytes[0, position - base). Valid until the next
   * begin().
   */
  bytes: Uint8Array = new Uint8Array(0);
  base = 0;
  /** File offset at which the finished output ends. flush() advances this offset. */
  position = 0;
  /**
   * Start and end of the staged bytes in the buffer. put() adds bytes to this range, and flush() moves them into
   * sectors.
   */
  #from = 0;
  #to = 0;

  /** Starts a write at file offset `base`. `streamBytes` is an upper bound on the total passed to put(). */
  begin(base: number, streamBytes: number, allocate: (bytes: number) => Uint8Array): void {
    const capacityBytes = fileBytesMax(streamBytes);
    if (this.bytes.length < capacityBytes) this.bytes = allocate(Math.max(capacityBytes, 2 * this.bytes.length));
    this.base = base;
    this.position = base;
    this.#from = capacityBytes - streamBytes;
    this.#to = this.#from;
  }

  put(source: Uint8Array, count: number): void {
    const { bytes } = this;
    const to = this.#to;
    if (count === source.length && count >= LOOP_COPY_BYTES) bytes.set(source, to);
    else for (let i = 0; i < count; i += 1) bytes[to + i] = source[i] as number;
    this.#to = to + count;
  }

  /** Moves the bytes staged by put() into sectors, inserting the sector markers. */
  flush(): void {
    const { bytes } = this;
    let from = this.#from;
    let to = this.position - this.base;
    let free = SECTOR_DATA_BYTES - (this.position % SECTOR_BYTES);

    while (this.#to - from >= free) {
      bytes.copyWithin(to, from, from + free);
      from += free;
      to += free;
      // The buffer has a free byte for each marker (see fileBytesMax()), so this marker cannot overwrite data that is
      // still waiting to be moved.
      bytes[to] = SECTOR_MARKER;
      to += 1;
      free = SECTOR_DATA_BYTES;
    }

    bytes.copyWithin(to, from, this.#to);
    this.position = this.base + to + this.#to - from;
    this.#from = this.#to;
  }

  /** Overwrites `count` bytes at file offset `position`, skipping the sector markers. */
  patch(position: number, source: Uint8Array, count: number): void {
    let to = position - this.base;
    for (let i = 0; i < count; i += 1) {
      this.bytes[to] = source[i] as number;
      to += (this.base + to) % SECTOR_BYTES === SECTOR_DATA_BYTES - 1 ? 2 : 1;
    }
  }
}

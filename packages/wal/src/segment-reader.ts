/** Reads one segment file. Reads past the end return zeros, as if the file were preallocated. */
import type { Disk, Platform } from '@quorate/io';
import {
  decodeFrameHeader,
  FRAME_HEADER_BYTES,
  type FrameHeader,
  frameScratch,
  mayBeginFrame,
} from './format/frame.js';
import { FRAME_PAYLOAD_BYTES } from './format/frame-writer.js';
import { ENTRY_DATA_BYTES_MAX, ENTRY_OVERHEAD_BYTES, HARD_STATE_BYTES } from './format/record.js';
import { advance, copyStream, hasUnwrittenPortion, SECTOR_BYTES, SECTOR_DATA_BYTES } from './format/sectors.js';
import { firstNonZero } from './format/zeros.js';
import type { PayloadMemory } from './payload-memory.js';
import { READ_WINDOW_BYTES, ReadWindow } from './read-window.js';

/** Longest payload that FrameWriter makes: an almost full frame plus the largest entry. */
const PAYLOAD_BYTES_MAX: number =
  FRAME_PAYLOAD_BYTES + ENTRY_OVERHEAD_BYTES + ENTRY_DATA_BYTES_MAX + HARD_STATE_BYTES + 1;

/** The result of reading a frame. */
export type FrameReadResult =
  | { readonly kind: 'frame'; readonly header: FrameHeader; readonly payload: Uint8Array; readonly end: number }
  /** Part of the frame was never written. The log ends here, unless a later frame proves that more data was durable. */
  | { readonly kind: 'unwritten' }
  /** The frame was written completely, but is corrupt. */
  | { readonly kind: 'damaged'; readonly detail: string };

/** Result of scanning a segment past the end of the log. */
export interface SearchResult {
  /**
   * Offset of a frame that proves data loss, or undefined if none was found. A frame is proof if its header shows that
   * more data had been synced than recovery could read.
   */
  readonly proof: number | undefined;
  /** Offset after the last byte that is not zero. */
  readonly dirtyEnd: number;
}

export class SegmentReader {
  readonly path: string;
  readonly sizeBytes: number;
  readonly #platform: Platform;
  readonly #sequence: number;
  readonly #scratch = frameScratch();
  readonly #window: ReadWindow;
  readonly #memory: PayloadMemory;

  /** Frame payloads are allocated from `memory`. */
  constructor(
    disk: Pick<Disk, 'read' | 'size'>,
    platform: Platform,
    path: string,
    sequence: number,
    memory: PayloadMemory,
  ) {
    this.#window = new ReadWindow(disk, path);
    this.#platform = platform;
    this.#memory = memory;
    this.path = path;
    this.#sequence = sequence;
    this.sizeBytes = disk.size(path);
  }

  /** The bytes of [offset, offset + length). Valid until the next call. */
  bytes(offset: number, length: number): Uint8Array {
    const read = this.#window.bytes(offset, length);
    if (read.length === length) return read;
    const padded = new Uint8Array(length);
    padded.set(read);
    return padded;
  }

  readFrame(position: number, chainBefore: number): FrameReadResult {
    const payloadStart = advance(position, FRAME_HEADER_BYTES);
    if (this.#isHeaderUnwritten(position, payloadStart)) return { kind: 'unwritten' };

    const header = this.#headerAt(position);
    if (header === undefined) return { kind: 'damaged', detail: 'frame header damaged' };
    if (header.payloadBytes === 0 || header.payloadBytes > PAYLOAD_BYTES_MAX) {
      return { kind: 'damaged', detail: `invalid frame length: ${header.payloadBytes} bytes` };
    }

    const end = advance(payloadStart, header.payloadBytes);
    const extent = this.bytes(position, end - position);
    if (this.#platform.crc32(extent.subarray(payloadStart - position), chainBefore) !== header.chain) {
      return hasUnwrittenPortion(extent, position, position, end)
        ? { kind: 'unwritten' }
        : { kind: 'damaged', detail: 'frame checksum does not match' };
    }
    return { kind: 'frame', header, payload: this.#payload(extent, position, payloadStart, header), end };
  }

  /**
   * Copies a frame's payload without the sector markers. A copy is needed because the decoded entries keep pointing
   * into the payload.
   */
  #payload(extent: Uint8Array, position: number, payloadStart: number, header: FrameHeader): Uint8Array {
    const length = header.payloadBytes - 1;
    const laidOut = extent.subarray(payloadStart - position, extent.length);
    const payload = this.#memory.take(laidOut.length);
    payload.set(laidOut);
    let to = SECTOR_DATA_BYTES - (payloadStart % SECTOR_BYTES);
    for (let from = to + 1; to < length; from += SECTOR_BYTES, to += SECTOR_DATA_BYTES) {
      payload.copyWithin(to, from, from + SECTOR_DATA_BYTES);
    }
    return payload.subarray(0, length);
  }

  /**
   * Searches the rest of the file for nonzero bytes and for frames that prove data loss. Yields after every
   * READ_WINDOW_BYTES bytes.
   */
  *searchAfter(from: number): Generator<void, SearchResult> {
    let dirtyEnd = from;
    for (let offset = from; offset < this.sizeBytes; offset += READ_WINDOW_BYTES) {
      const length = Math.min(READ_WINDOW_BYTES, this.sizeBytes - offset);
      let at = 0;
      for (;;) {
        const window = this.bytes(offset, length);
        at = firstNonZero(window, at, length);
        if (at === length) break;

        dirtyEnd = offset + at + 1;
        if (mayBeginFrame(window[at]) && (offset + at) % SECTOR_BYTES < SECTOR_DATA_BYTES) {
          const header = this.#headerAt(offset + at);
          if (header !== undefined && offset + at - header.unsyncedBytes > from) {
            return { proof: offset + at, dirtyEnd };
          }
        }
        at += 1;
      }
      yield;
    }
    return { proof: undefined, dirtyEnd };
  }

  /**
   * Returns true if any part of the frame header lies in a sector that was not fully written.
   *
   * A fully written sector has a nonzero byte somewhere after the header: the sector marker or FRAME_END. This method
   * looks for that byte.
   */
  #isHeaderUnwritten(position: number, payloadStart: number): boolean {
    const sectorEnd = Math.ceil(payloadStart / SECTOR_BYTES) * SECTOR_BYTES;
    const bytes = this.bytes(position, sectorEnd - position);
    const sector = sectorEnd - SECTOR_BYTES;
    if (sector > position && hasUnwrittenPortion(bytes, position, position, sector)) return true;
    // Look for a nonzero byte after the frame header. If the header ends exactly at the end of the sector's data, only
    // the sector marker follows it, so check the marker.
    const afterHeader = payloadStart === sectorEnd ? sectorEnd - 1 : payloadStart;
    return firstNonZero(bytes, afterHeader - position, bytes.length) === bytes.length;
  }

  #headerAt(position: number): FrameHeader | undefined {
    const end = advance(position, FRAME_HEADER_BYTES);
    const bytes = this.bytes(position, end - position);
    copyStream(bytes, position, position, this.#scratch, 0, FRAME_HEADER_BYTES);
    return decodeFrameHeader(this.#platform, this.#scratch, this.#sequence, position);
  }
}

/**
 * Defines the frame format on a connection: the payload's length (u32), the payload's CRC-32 (u32), and the payload.
 * Integers are little-endian. An empty frame is a keepalive.
 *
 * The CRC is needed because TCP's own checksum misses about one damaged segment in 65,000. TCP also cannot detect
 * damage that happens inside a host. A wrong CRC closes the connection, because the rest of the stream cannot be
 * trusted.
 */

import { readU32, writeU32 } from '@quorate/common/integers';
import type { Platform } from '@quorate/state-machine';
import type { QueuedFrame } from './frame-queue.js';

export const FRAME_HEADER_BYTES = 8;

/** Chunks below this size are copied into one buffer. Larger ones go to the socket uncopied. */
const COPY_BYTES_MAX = 4096;

/** Maximum size of the reusable buffer for reassembling split frames. Large enough for a snapshot chunk. */
const REUSED_BYTES_MAX: number = 320 * 1024;

/** Why a frame was rejected: it is too long (`length`) or corrupt (`checksum`). */
export type FrameErrorCode = 'length' | 'checksum';

export class FrameError extends Error {
  readonly code: FrameErrorCode;
  constructor(code: FrameErrorCode, message: string) {
    super(message);
    this.name = 'FrameError';
    this.code = code;
  }
}

/** A keepalive is an empty frame. Its header is all zeros, because the CRC-32 of an empty payload is 0. */
export const KEEPALIVE_FRAME: Uint8Array = new Uint8Array(FRAME_HEADER_BYTES);

/**
 * Encodes frames for the socket. Small chunks are copied into one shared buffer, and large chunks are passed on without
 * copying.
 */
export function frameBatch(platform: Platform, frames: readonly QueuedFrame[]): readonly Uint8Array[] {
  let copiedBytes = 0;
  for (const { chunks } of frames) {
    copiedBytes += FRAME_HEADER_BYTES;
    for (const chunk of chunks) if (chunk.length < COPY_BYTES_MAX) copiedBytes += chunk.length;
  }

  // It is fine to allocate from Node's shared Buffer pool here, because the buffer lives only until the socket has
  // written it.
  const copied = Buffer.allocUnsafe(copiedBytes);
  const buffers: Uint8Array[] = [];
  let start = 0;
  let offset = 0;

  for (const { chunks, bytes } of frames) {
    let checksum = 0;
    for (const chunk of chunks) checksum = platform.crc32(chunk, checksum);
    writeU32(copied, offset, bytes);
    writeU32(copied, offset + 4, checksum);
    offset += FRAME_HEADER_BYTES;

    for (const chunk of chunks) {
      if (chunk.length < COPY_BYTES_MAX) {
        copied.set(chunk, offset);
        offset += chunk.length;
        continue;
      }
      buffers.push(copied.subarray(start, offset), chunk);
      start = offset;
    }
  }

  if (start === 0) buffers.push(copied);
  else if (offset > start) buffers.push(copied.subarray(start, offset));
  return buffers;
}

/**
 * Finds the frames in a stream of chunks. A frame within one chunk is delivered as a view of it; only split frames are
 * copied.
 */
export class FrameParser {
  readonly #platform: Platform;
  readonly #frameBytesMax: number;
  readonly #header: Uint8Array = new Uint8Array(FRAME_HEADER_BYTES);
  #headerBytes = 0;
  /** Payload of a frame that is split over several chunks. */
  #payload: Uint8Array | undefined;
  #payloadBytes = 0;
  #reusedBuffer: Uint8Array = new Uint8Array(0);

  constructor(platform: Platform, frameBytesMax: number) {
    this.#platform = platform;
    this.#frameBytesMax = frameBytesMax;
  }

  /**
   * Calls `deliver` for each complete frame. Stops if `deliver` returns false, which means that the connection was
   * closed. Frames are valid only during the call. After a FrameError the parser must not be used again.
   */
  push(chunk: Uint8Array, deliver: (frame: Uint8Array) => boolean): void {
    let offset = this.#resumeFrame(chunk, deliver);
    while (offset >= 0 && chunk.length - offset >= FRAME_HEADER_BYTES) {
      const length = this.#length(chunk, offset);
      const start = offset + FRAME_HEADER_BYTES;
      if (chunk.length - start < length) break;
      if (!this.#deliver(chunk.subarray(start, start + length), readU32(chunk, offset + 4), deliver)) return;
      offset = start + length;
    }
    if (offset >= 0 && offset < chunk.length) this.#bufferPartialFrame(chunk.subarray(offset));
  }

  /**
   * Resumes parsing a frame that began in an earlier chunk. Returns the next frame's offset, or -1 if this chunk is
   * exhausted.
   */
  #resumeFrame(chunk: Uint8Array, deliver: (frame: Uint8Array) => boolean): number {
    let offset = 0;
    if (this.#headerBytes === 0) return offset;

    if (this.#headerBytes < FRAME_HEADER_BYTES) {
      offset = Math.min(FRAME_HEADER_BYTES - this.#headerBytes, chunk.length);
      this.#header.set(chunk.subarray(0, offset), this.#headerBytes);
      this.#headerBytes += offset;
      if (this.#headerBytes < FRAME_HEADER_BYTES) return -1;
      this.#payload = this.#payloadBuffer(this.#length(this.#header, 0));
      this.#payloadBytes = 0;
    }

    const payload = this.#payload as Uint8Array;
    const taken = Math.min(payload.length - this.#payloadBytes, chunk.length - offset);
    payload.set(chunk.subarray(offset, offset + taken), this.#payloadBytes);
    this.#payloadBytes += taken;
    if (this.#payloadBytes < payload.length) return -1;

    this.#payload = undefined;
    this.#headerBytes = 0;
    return this.#deliver(payload, readU32(this.#header, 4), deliver) ? offset + taken : -1;
  }

  /** Buffers the beginning of an incomplete frame. */
  #bufferPartialFrame(rest: Uint8Array): void {
    this.#headerBytes = Math.min(rest.length, FRAME_HEADER_BYTES);
    this.#header.set(rest.subarray(0, this.#headerBytes));
    if (this.#headerBytes < FRAME_HEADER_BYTES) return;
    this.#payload = this.#payloadBuffer(this.#length(this.#header, 0));
    this.#payload.set(rest.subarray(FRAME_HEADER_BYTES));
    this.#payloadBytes = rest.length - FRAME_HEADER_BYTES;
  }

  /**
   * Returns a buffer for a frame's payload. The buffer may be reused for later frames, which is safe because receivers
   * may read a frame only during the delivery callback.
   */
  #payloadBuffer(bytes: number): Uint8Array {
    if (bytes > REUSED_BYTES_MAX) return Buffer.allocUnsafe(bytes);
    if (this.#reusedBuffer.length < bytes) {
      this.#reusedBuffer = Buffer.allocUnsafeSlow(Math.min(REUSED_BYTES_MAX, 2 * bytes));
    }
    return this.#reusedBuffer.subarray(0, bytes);
  }

  #length(bytes: Uint8Array, offset: number): number {
    const length = readU32(bytes, offset);
    if (length > this.#frameBytesMax) {
      throw new FrameError('length', `frame too large: ${length} bytes, maximum ${this.#frameBytesMax}`);
    }
    return length;
  }

  #deliver(payload: Uint8Array, checksum: number, deliver: (frame: Uint8Array) => boolean): boolean {
    const actual = this.#platform.crc32(payload, 0);
    if (actual !== checksum) {
      throw new FrameError(
        'checksum',
        `checksum mismatch in a frame of ${payload.length} bytes: got ${actual}, expected ${checksum}`,
      );
    }
    return payload.length === 0 || deliver(payload);
  }
}

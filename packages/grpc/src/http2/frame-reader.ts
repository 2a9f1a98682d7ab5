/**
 * Splits incoming chunks into HTTP/2 frames. A frame that fits in one chunk is delivered without copying. A frame that
 * spans chunks is reassembled in a buffer, and only one such buffer exists at a time.
 */
import { ConnectionError, ErrorCode, FRAME_HEADER_BYTES, FrameType, readU24, readU31 } from '../common/protocol.js';

export interface FrameSink {
  /** Whether the next frame must wait for a later iteration of the event loop. */
  mustWait?(type: number, streamId: number, length: number): boolean;
  /**
   * Receives one frame. Its payload lies in `bytes` between `start` and `end`, and is valid only until this method
   * returns.
   */
  frame(type: number, flags: number, streamId: number, bytes: Buffer, start: number, end: number): void;
}

export class FrameReader {
  readonly #sink: FrameSink;
  readonly #payloadBytesMax: number;
  readonly #header: Uint8Array = new Uint8Array(FRAME_HEADER_BYTES);
  #headerBytes = 0;
  /** The incomplete payload of a frame whose header is complete. */
  #payload: Buffer | undefined;
  #payloadBytes = 0;
  #isStopped = false;

  constructor(sink: FrameSink, payloadBytesMax: number) {
    this.#sink = sink;
    this.#payloadBytesMax = payloadBytesMax;
  }

  /** Stops delivering frames, including any that remain in the current chunk. */
  stop(): void {
    this.#isStopped = true;
    this.#payload = undefined;
  }

  /**
   * Parses `chunk` and delivers each frame that is now complete. Throws a ConnectionError if a frame is too long. If a
   * frame must wait, returns the rest of the chunk, which the caller must push again.
   */
  push(chunk: Buffer): Buffer | undefined {
    if (this.#headerBytes > 0 && this.#mustResumeLater()) return chunk;
    let offset = this.#headerBytes === 0 ? 0 : this.#resume(chunk);

    while (!this.#isStopped && chunk.length - offset >= FRAME_HEADER_BYTES) {
      const start = offset + FRAME_HEADER_BYTES;
      const end = start + this.#checkedLength(chunk, offset);
      if (end > chunk.length) break;

      const type = chunk[offset + 3] as number;
      const streamId = readU31(chunk, offset + 5);
      if (this.#sink.mustWait?.(type, streamId, end - start) === true) return chunk.subarray(offset);
      this.#sink.frame(type, chunk[offset + 4] as number, streamId, chunk, start, end);
      offset = end;
    }

    if (!this.#isStopped && offset < chunk.length) this.#bufferPartial(chunk, offset);
    return undefined;
  }

  /**
   * Returns whether the partly received frame must wait. If its header is incomplete, assumes a DATA frame of maximum
   * size.
   */
  #mustResumeLater(): boolean {
    const header = this.#header;
    if (this.#payload === undefined) return this.#sink.mustWait?.(FrameType.data, 0, this.#payloadBytesMax) === true;
    return this.#sink.mustWait?.(header[3] as number, readU31(header, 5), this.#payload.length) === true;
  }

  /** Continues a frame that started in an earlier chunk. Returns the offset of the next frame. */
  #resume(chunk: Buffer): number {
    let offset = 0;
    if (this.#headerBytes < FRAME_HEADER_BYTES) {
      offset = Math.min(FRAME_HEADER_BYTES - this.#headerBytes, chunk.length);
      this.#header.set(chunk.subarray(0, offset), this.#headerBytes);
      this.#headerBytes += offset;
      if (this.#headerBytes < FRAME_HEADER_BYTES) return offset;
      this.#payload = Buffer.allocUnsafeSlow(this.#checkedLength(this.#header, 0));
      this.#payloadBytes = 0;
    }

    const payload = this.#payload as Buffer;
    const taken = Math.min(payload.length - this.#payloadBytes, chunk.length - offset);
    chunk.copy(payload, this.#payloadBytes, offset, offset + taken);
    this.#payloadBytes += taken;
    if (this.#payloadBytes < payload.length) return offset + taken;

    this.#payload = undefined;
    this.#headerBytes = 0;
    const header = this.#header;
    this.#sink.frame(header[3] as number, header[4] as number, readU31(header, 5), payload, 0, payload.length);
    return offset + taken;
  }

  /** Buffers the partial frame at the end of the chunk. */
  #bufferPartial(chunk: Buffer, offset: number): void {
    const taken = Math.min(FRAME_HEADER_BYTES, chunk.length - offset);
    // Overwriting `#header` is safe, because #resume() has already finished the previous frame.
    this.#header.set(chunk.subarray(offset, offset + taken));
    this.#headerBytes = taken;
    if (taken < FRAME_HEADER_BYTES) return;
    this.#payload = Buffer.allocUnsafeSlow(this.#checkedLength(this.#header, 0));
    this.#payloadBytes = chunk.copy(this.#payload, 0, offset + taken);
  }

  #checkedLength(bytes: Uint8Array, at: number): number {
    const length = readU24(bytes, at);
    if (length > this.#payloadBytesMax) {
      throw new ConnectionError(
        ErrorCode.frameSizeError,
        `frame too large: ${length} bytes (max ${this.#payloadBytesMax})`,
      );
    }
    return length;
  }
}

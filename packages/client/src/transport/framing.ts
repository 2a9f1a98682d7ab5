/** gRPC message framing. Each frame has a one-byte compression flag, a four-byte length, and then the message. */
import { Buffer } from 'node:buffer';
import { readU32 } from '@quorate/grpc/wire';
import { type Codec, GRPC_PREFIX_BYTES, type MessageInit, Writer } from '@quorate/proto';
import { REQUEST_ID_BYTES, type RequestId, writeRequestId } from '@quorate/proto/request-ids';

/** Largest writer that is kept for the next request. */
const WRITER_BYTES_MAX = 65_536;
/** Largest buffer that a small message may keep alive. A message in a larger buffer is copied. */
const SHARED_BYTES_MAX = 8192;
/** First size of the buffer for a message that arrives in pieces, and the factor by which that buffer grows. */
const PARTIAL_BYTES_MIN = 65_536;
const PARTIAL_GROWTH = 4;

/**
 * The writer that requests share. It is taken away while in use, because a getter in a request could start another
 * call.
 */
let spareWriter: Writer | undefined;

/** Encodes a message as a frame. Throws RangeError if it cannot be encoded. */
export function frameOf<Message>(codec: Codec<Message>, message: MessageInit<Message>): Uint8Array {
  const writer = spareWriter ?? new Writer();
  spareWriter = undefined;
  const start = writer.beginFrame();
  codec.encodeInto(writer, message);
  writer.endFrame(start);
  if (writer.capacity > WRITER_BYTES_MAX) return writer.view();
  const frame = Buffer.allocUnsafe(writer.length);
  frame.set(writer.view());
  writer.clear();
  spareWriter = writer;
  return frame;
}

/**
 * Returns a copy of the frame with the request id prepended to its message, and the compression flag set to indicate
 * that.
 */
export function withRequestId(frame: Uint8Array, requestId: RequestId, clusterId: bigint): Uint8Array {
  const copy = Buffer.allocUnsafe(REQUEST_ID_BYTES + frame.length);
  // The request id and the new prefix overwrite the copy's prefix.
  copy.set(frame, REQUEST_ID_BYTES);
  writeRequestId(copy, GRPC_PREFIX_BYTES, requestId, clusterId);
  copy[0] = 1;
  copy.writeUInt32BE(copy.length - GRPC_PREFIX_BYTES, 1);
  return copy;
}

export class FrameError extends Error {
  override readonly name = 'FrameError';
  /** The protocol's code, if the message is too large. */
  refusal: 'AnswerTooLarge' | undefined;
}

export interface MessageSink {
  /** Receives a message. The callee may keep `bytes`. */
  message(bytes: Uint8Array): void;
}

/**
 * Splits received data into messages. Its memory grows with the bytes that arrive, not with the length that a prefix
 * announces.
 */
export class MessageReader {
  readonly #bytesMax: number;
  readonly #sink: MessageSink;
  /** Length of the next message, or -1 until its prefix is complete. */
  #length = -1;
  /** The incomplete prefix or message, and the number of its bytes that have arrived. */
  #partial: Buffer | undefined;
  #partialBytes = 0;

  constructor(bytesMax: number, sink: MessageSink) {
    this.#bytesMax = bytesMax;
    this.#sink = sink;
  }

  /** True if no partial message is buffered. */
  get isEmpty(): boolean {
    return this.#length < 0 && this.#partialBytes === 0;
  }

  /**
   * Delivers each complete message. `bytes` must not change afterwards. Throws FrameError if a message is compressed or
   * too large.
   */
  push(bytes: Buffer, start: number, end: number): void {
    for (let at = start; at < end || this.#length === 0; ) {
      const wanted = this.#length < 0 ? GRPC_PREFIX_BYTES : this.#length;
      const from = at;
      at = Math.min(end, at + wanted - this.#partialBytes);
      if (at - from === wanted) this.#take(bytes, from);
      else this.#bufferPartial(bytes, from, at, wanted);
    }
  }

  #bufferPartial(bytes: Buffer, start: number, end: number, wanted: number): void {
    const total = this.#partialBytes + end - start;
    let partial = this.#partial;
    if (partial === undefined || partial.length < total) {
      partial = Buffer.allocUnsafeSlow(Math.min(wanted, Math.max(PARTIAL_BYTES_MIN, total * PARTIAL_GROWTH)));
      this.#partial?.copy(partial, 0, 0, this.#partialBytes);
    }
    bytes.copy(partial, this.#partialBytes, start, end);
    const isComplete = total === wanted;
    this.#partial = isComplete ? undefined : partial;
    this.#partialBytes = isComplete ? 0 : total;
    if (isComplete) this.#take(partial, 0);
  }

  /** Takes the complete prefix or message that begins at `start`. */
  #take(bytes: Buffer, start: number): void {
    const length = this.#length;
    if (length < 0) {
      this.#length = this.#lengthAt(bytes, start);
      return;
    }
    this.#length = -1;
    const { buffer } = bytes;
    const view = new Uint8Array(buffer, bytes.byteOffset + start, length);
    this.#sink.message(buffer.byteLength > Math.max(SHARED_BYTES_MAX, 2 * length) ? view.slice() : view);
  }

  #lengthAt(bytes: Buffer, start: number): number {
    if (bytes[start] !== 0) {
      throw new FrameError('the response is compressed, but the client did not request compression');
    }
    const length = readU32(bytes, start + 1);
    if (length > this.#bytesMax) {
      const message = `the response is ${length} bytes, which exceeds the limit of ${this.#bytesMax}`;
      const advice = 'read the keys with kv.scan(), or raise messageBytesMax';
      throw Object.assign(new FrameError(`${message}: ${advice}`), { refusal: 'AnswerTooLarge' });
    }
    return length;
  }
}

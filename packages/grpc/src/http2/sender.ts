/**
 * Sends response headers, DATA and trailers on a connection's streams, subject to flow control.
 *
 * A typical response fits the flow-control windows and is written immediately as three frames. Other messages are
 * queued per call. `ready` lists the calls that have queued data and an open stream window. pump() serves them
 * round-robin, one frame at a time, until the connection window is exhausted or the socket is full.
 *
 * A full queue never rejects a message. Instead, handlers with a lot to send wait for space before producing their next
 * message (backpressure.ts).
 */

import type { ServerLimits } from '../common/options.js';
import {
  ConnectionError,
  ErrorCode,
  Flag,
  FRAME_BYTES_DEFAULT,
  FRAME_HEADER_BYTES,
  FrameType,
  INITIAL_WINDOW_BYTES,
  WINDOW_BYTES_MAX,
  writeFrameHeader,
  writeU32,
} from '../common/protocol.js';
import { GrpcStatus } from '../common/status.js';
import type { CallSender, ServerCall, Trailers } from '../grpc/call.js';
import { encodeStatusMessage, type MetadataFields, toHeaderFields } from '../grpc/metadata.js';
import type { EarlyRefusal } from '../grpc/request-head.js';
import { literalFields, type ResponseEncoder } from '../hpack/encoder.js';
import { Backpressure } from './backpressure.js';
import { CallQueue } from './call-queue.js';
import type { CallTable } from './call-table.js';
import type { Output } from './output.js';
import type { QueuedMemory } from './queued-memory.js';

const PREFIX_BYTES = 5;
const NO_BYTES = new Uint8Array(0);
/** Messages of at least this size are queued by reference instead of being copied. */
const COPY_BYTES_MAX = 1024;
/**
 * Maximum DATA payload. Every client accepts this size. Larger frames would be no faster and would delay other streams.
 */
const DATA_BYTES_MAX = FRAME_BYTES_DEFAULT;

export interface SenderDependencies {
  readonly limits: ServerLimits;
  /** Called after END_STREAM has been written. */
  localClosed(call: ServerCall): void;
  /**
   * Called after a DATA frame has been written. The connection then allows the client extra window updates and pings,
   * which are a normal response to data.
   */
  dataSent(): void;
  readonly memory: QueuedMemory;

  resetStream(call: ServerCall, code: number): void;
  abandon(call: ServerCall, code: number): void;
}

export class Sender implements CallSender {
  readonly backpressure: Backpressure;
  readonly #deps: SenderDependencies;
  readonly #output: Output;
  readonly #encoder: ResponseEncoder;
  readonly #ready = new CallQueue<ServerCall>();
  #windowBytes = INITIAL_WINDOW_BYTES;
  #peerInitialWindowBytes = INITIAL_WINDOW_BYTES;
  /**
   * Upper bound on the `sendCredit` of all calls. When the client raises its initial window size, this bound allows a
   * check for window overflow without visiting every call.
   */
  #creditHighest = 0;
  #isPumping = false;

  constructor(deps: SenderDependencies, output: Output, encoder: ResponseEncoder) {
    this.#deps = deps;
    this.#output = output;
    this.#encoder = encoder;
    this.backpressure = new Backpressure(deps.limits, deps.memory, () => output.schedule());
  }

  /** Sends a message and the status OK. The caller may reuse the message's buffer afterwards. */
  reply(call: ServerCall, message: Uint8Array, trailers: MetadataFields | undefined): void {
    const bytes = PREFIX_BYTES + message.length;
    const fits = bytes <= DATA_BYTES_MAX && bytes <= this.#windowOf(call);
    if (fits && call.bytesQueued === 0 && !call.hasSentHead && trailers === undefined) {
      return this.#replyAtOnce(call, message);
    }
    this.send(call, message);
    this.#keepCopy(call, message);
    this.end(call, { code: GrpcStatus.ok, message: '', metadata: trailers });
  }

  /** Like reply(), but the parts are queued by reference and must not change until they are sent. */
  replyParts(call: ServerCall, parts: readonly Uint8Array[], trailers: MetadataFields | undefined): void {
    this.sendParts(call, parts);
    this.end(call, { code: GrpcStatus.ok, message: '', metadata: trailers });
  }

  /** Sends the length prefix for a message of `bytes` bytes. The body follows through replyPart(). */
  replyBegin(call: ServerCall, bytes: number): void {
    if (!call.hasSentHead) this.sendHead(call, undefined);
    const prefix = Buffer.allocUnsafe(PREFIX_BYTES);
    writePrefix(prefix, 0, bytes);
    this.#enqueue(call, [prefix]);
  }

  replyPart(call: ServerCall, part: Uint8Array): void {
    this.#enqueue(call, [part]);
  }

  #replyAtOnce(call: ServerCall, message: Uint8Array): void {
    const head = this.#encoder.head();
    const trailers = this.#encoder.okTrailers();
    const dataBytes = PREFIX_BYTES + message.length;
    const out = this.#output.reserve(3 * FRAME_HEADER_BYTES + head.length + dataBytes + trailers.length);

    let at = this.#output.offset;
    at = writeFrameHeader(out, at, head.length, FrameType.headers, Flag.endHeaders, call.id);
    at = copy(head, out, at);
    at = writeFrameHeader(out, at, dataBytes, FrameType.data, Flag.none, call.id);
    at = writePrefix(out, at, message.length);
    at = copy(message, out, at);
    at = writeFrameHeader(out, at, trailers.length, FrameType.headers, Flag.endHeaders | Flag.endStream, call.id);
    this.#output.offset = copy(trailers, out, at);

    this.#windowBytes -= dataBytes;
    call.hasSentHead = true;
    call.isEnding = true;
    this.#deps.dataSent();
    this.#closeLocal(call);
  }

  /**
   * Sends or queues `head` and `message` as one message. `head` is copied; a large `message` is queued by reference.
   */
  send(call: ServerCall, message: Uint8Array, head: Uint8Array = NO_BYTES): void {
    if (!call.hasSentHead) this.sendHead(call, undefined);
    const messageBytes = head.length + message.length;
    const bytes = PREFIX_BYTES + messageBytes;

    if (call.bytesQueued === 0 && bytes <= DATA_BYTES_MAX && bytes <= this.#windowOf(call)) {
      const out = this.#output.reserve(FRAME_HEADER_BYTES + bytes);
      let at = writeFrameHeader(out, this.#output.offset, bytes, FrameType.data, Flag.none, call.id);
      at = writePrefix(out, at, messageBytes);
      at = copy(head, out, at);
      this.#output.offset = copy(message, out, at);
      this.#consumeWindow(call, bytes);
      return;
    }

    const isSmall = message.length < COPY_BYTES_MAX;
    const headEnd = PREFIX_BYTES + head.length;
    const beginning = Buffer.allocUnsafe(isSmall ? headEnd + message.length : headEnd);
    writePrefix(beginning, 0, messageBytes);
    beginning.set(head, PREFIX_BYTES);
    if (isSmall) beginning.set(message, headEnd);
    this.#enqueue(call, isSmall ? [beginning] : [beginning, message]);
  }

  /** Queues the parts as one message. Concatenate small parts first, because each part takes a queue entry. */
  sendParts(call: ServerCall, parts: readonly Uint8Array[], head: Uint8Array = NO_BYTES): void {
    if (!call.hasSentHead) this.sendHead(call, undefined);
    const beginning = Buffer.allocUnsafe(PREFIX_BYTES + head.length);
    writePrefix(
      beginning,
      0,
      parts.reduce((bytes, part) => bytes + part.length, head.length),
    );
    beginning.set(head, PREFIX_BYTES);
    this.#enqueue(call, [beginning, ...parts]);
  }

  /** Sends the response headers, including the handler's metadata. */
  sendHead(call: ServerCall, metadata: MetadataFields | undefined): void {
    const extra = metadata === undefined ? undefined : literalFields(toHeaderFields(metadata));
    const head = this.#encoder.head();
    call.hasSentHead = true;
    this.#writeHeaders(call.id, extra === undefined ? head : Buffer.concat([head, extra]), Flag.none);
  }

  /** Sends the final status after all queued messages. */
  end(call: ServerCall, trailers: Trailers): void {
    // A plain HTTP request gets here only when aborted. Reset its stream, because its client would not understand a
    // gRPC status.
    if (call.head.isHttp) return this.resetHttp(call, ErrorCode.internalError);
    // Encode the trailers before changing any state. If the handler's metadata is invalid, encoding throws and the call
    // stays open.
    call.trailers = trailerFields(trailers);
    call.isEnding = true;
    if (call.bytesQueued === 0) this.#writeTrailers(call);
  }

  sendHttpHead(call: ServerCall, fields: readonly (readonly [string, string])[]): void {
    this.#writeHeaders(call.id, this.#encoder.fields(fields), Flag.none);
  }

  /** Ends an HTTP response after its queued bytes. */
  endHttp(call: ServerCall): void {
    call.isEnding = true;
    if (call.bytesQueued === 0) this.#writeTrailers(call);
  }

  resetHttp(call: ServerCall, code: number): void {
    call.isEnding = true;
    this.#deps.abandon(call, code);
  }

  /** Rejects a call before it reaches a handler, with a gRPC "Trailers-Only" response. */
  refuse(call: ServerCall, refusal: EarlyRefusal): void {
    const { httpStatus, code, message, fields = [] } = refusal;
    call.isEnding = true;
    call.hasSentHead = true;
    const all: (readonly [string, string])[] = [
      [':status', `${httpStatus}`],
      ['content-type', 'application/grpc'],
      ['grpc-status', `${code}`],
      ['grpc-message', encodeStatusMessage(message)],
      ...fields,
    ];
    this.#writeHeaders(call.id, this.#encoder.fields(all), Flag.endStream);
    this.#closeLocal(call);
  }

  /** Discards a call's queued messages and removes the call from the backpressure wait lists. */
  drop(call: ServerCall): void {
    const { queue } = call;
    if (queue !== undefined) {
      for (let at = call.queueAt; at < queue.length; at++) this.#deps.memory.remove(queue[at] as Uint8Array);
      call.queue = undefined;
      this.#removeFromReady(call);
      this.backpressure.onDequeued(call, call.bytesQueued);
      call.bytesQueued = 0;
    }
    if (call.isBlocked) this.backpressure.forget(call);
    // Schedule a flush, which resumes any handlers waiting for the freed queue space.
    this.#output.schedule();
  }

  /**
   * Adds `bytes` to the connection's send window. Throws a ConnectionError if the window then exceeds 2^31-1 (RFC 9113
   * 6.9.1).
   */
  addConnectionWindow(bytes: number): void {
    this.#windowBytes += bytes;
    if (this.#windowBytes > WINDOW_BYTES_MAX) throw windowOverflow();
    this.pump();
  }

  addStreamWindow(call: ServerCall, bytes: number): void {
    call.sendCredit += bytes;
    if (this.#peerInitialWindowBytes + call.sendCredit > WINDOW_BYTES_MAX) {
      return this.#deps.resetStream(call, ErrorCode.flowControlError);
    }
    if (call.sendCredit > this.#creditHighest) this.#creditHighest = call.sendCredit;
    if (call.bytesQueued > 0 && this.#peerInitialWindowBytes + call.sendCredit > 0) {
      this.#makeReady(call);
      this.pump();
    }
  }

  /**
   * Applies the client's new initial window size to all streams. A stream's window may become negative (RFC 9113
   * 6.9.2).
   *
   * Returns the number of streams that had to be examined, so that the connection can rate-limit this work. Usually
   * these are only the streams with queued messages.
   */
  setPeerInitialWindow(bytes: number, calls: CallTable<ServerCall>): number {
    const isLarger = bytes > this.#peerInitialWindowBytes;
    this.#peerInitialWindowBytes = bytes;

    let callsVisited = 0;
    if (bytes + this.#creditHighest > WINDOW_BYTES_MAX) {
      // `#creditHighest` may be too high, because the call that had this much credit may have ended. Recompute the
      // value before reporting a window overflow.
      this.#creditHighest = calls.highestCredit();
      callsVisited += calls.size;
      if (bytes + this.#creditHighest > WINDOW_BYTES_MAX) throw windowOverflow();
    }

    const { queued } = this.backpressure;
    if (!isLarger || queued.size === 0) return callsVisited;
    callsVisited += queued.size;
    for (const call of queued) if (bytes + call.sendCredit > 0) this.#makeReady(call);
    this.pump();
    return callsVisited;
  }

  /**
   * Sends frames from the ready calls in round-robin order, until flow control or socket backpressure blocks further
   * sending.
   */
  pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    // Each pass takes the first call off the ready queue. #sendQueued() puts the call back at the end if the call has
    // more data to send.
    for (let call = this.#ready.first; call !== undefined; call = this.#ready.first) {
      if (this.#windowBytes <= 0 || this.#output.isBlocked) break;
      this.#removeFromReady(call);
      const streamWindowBytes = this.#peerInitialWindowBytes + call.sendCredit;
      if (streamWindowBytes <= 0) continue;
      this.#sendQueued(call, Math.min(this.#windowBytes, streamWindowBytes, DATA_BYTES_MAX, call.bytesQueued));
    }
    this.#isPumping = false;
  }

  #makeReady(call: ServerCall): void {
    if (call.isReady) return;
    this.#ready.add(call);
    this.backpressure.readyBytes += call.bytesQueued;
  }

  #removeFromReady(call: ServerCall): void {
    if (!call.isReady) return;
    this.#ready.delete(call);
    this.backpressure.readyBytes -= call.bytesQueued;
  }

  /** Bytes of DATA that may be sent on the call now. */
  #windowOf(call: ServerCall): number {
    if (this.#output.isBlocked) return 0;
    return Math.min(this.#windowBytes, this.#peerInitialWindowBytes + call.sendCredit);
  }

  #enqueue(call: ServerCall, parts: readonly Uint8Array[]): void {
    if (call.queue === undefined) {
      call.queue = [];
      call.queueAt = 0;
      call.queueOffset = 0;
    }

    let bytes = 0;
    for (const part of parts) {
      if (part.length === 0) continue;
      call.queue.push(part);
      this.#deps.memory.add(part);
      bytes += part.length;
    }

    this.#removeFromReady(call);
    this.backpressure.onEnqueued(call, bytes);
    call.bytesQueued += bytes;
    if (this.#peerInitialWindowBytes + call.sendCredit > 0) this.#makeReady(call);
    this.pump();
  }

  /** Copies the part of `message` that is still queued, because the handler may reuse its buffer. */
  #keepCopy(call: ServerCall, message: Uint8Array): void {
    const { queue } = call;
    if (queue === undefined || queue.at(-1) !== message) return;
    const last = queue.length - 1;
    const sentBytes = call.queueAt === last ? call.queueOffset : 0;
    const rest = Uint8Array.prototype.slice.call(message, sentBytes);
    queue[last] = rest;
    if (call.queueAt === last) call.queueOffset = 0;
    this.#deps.memory.remove(message);
    this.#deps.memory.add(rest);
  }

  #sendQueued(call: ServerCall, bytes: number): void {
    const out = this.#output.reserve(FRAME_HEADER_BYTES + bytes);
    let at = writeFrameHeader(out, this.#output.offset, bytes, FrameType.data, Flag.none, call.id);

    const end = at + bytes;
    const queue = call.queue as Uint8Array[];
    while (at < end) {
      const chunk = queue[call.queueAt] as Uint8Array;
      const taken = Math.min(chunk.length - call.queueOffset, end - at);
      out.set(chunk.subarray(call.queueOffset, call.queueOffset + taken), at);
      at += taken;
      call.queueOffset += taken;
      if (call.queueOffset < chunk.length) continue;
      this.#deps.memory.remove(chunk);
      call.queueAt += 1;
      call.queueOffset = 0;
    }
    this.#output.offset = at;

    this.backpressure.onDequeued(call, bytes);
    call.bytesQueued -= bytes;
    this.#consumeWindow(call, bytes);
    this.#afterQueued(call, queue);
  }

  #afterQueued(call: ServerCall, queue: Uint8Array[]): void {
    if (call.bytesQueued === 0) {
      call.queue = undefined;
      if (call.isEnding) this.#writeTrailers(call);
    } else {
      if (call.queueAt * 2 > queue.length) {
        queue.splice(0, call.queueAt);
        call.queueAt = 0;
      }
      this.#makeReady(call);
    }
    this.backpressure.resumeIfDrained(call);
  }

  #consumeWindow(call: ServerCall, bytes: number): void {
    this.#windowBytes -= bytes;
    call.sendCredit -= bytes;
    this.#deps.dataSent();
  }

  #writeTrailers(call: ServerCall): void {
    if (call.head.isHttp) {
      const out = this.#output.reserve(FRAME_HEADER_BYTES);
      this.#output.offset = writeFrameHeader(out, this.#output.offset, 0, FrameType.data, Flag.endStream, call.id);
      return this.#closeLocal(call);
    }
    // Encode the headers before the trailers, because HPACK blocks must be encoded in the order in which they are sent.
    const head = call.hasSentHead ? undefined : this.#encoder.head();
    const trailers = call.trailers === undefined ? this.#encoder.okTrailers() : this.#encoder.begin(call.trailers);
    call.hasSentHead = true;
    this.#writeHeaders(call.id, head === undefined ? trailers : Buffer.concat([head, trailers]), Flag.endStream);
    this.#closeLocal(call);
  }

  #writeHeaders(streamId: number, block: Uint8Array, flags: number): void {
    let type: number = FrameType.headers;
    let flagsNow = flags;
    let from = 0;
    do {
      const to = Math.min(block.length, from + FRAME_BYTES_DEFAULT);
      const out = this.#output.reserve(FRAME_HEADER_BYTES + to - from);
      const flagsEnd = to === block.length ? Flag.endHeaders : Flag.none;
      const at = writeFrameHeader(out, this.#output.offset, to - from, type, flagsNow | flagsEnd, streamId);
      this.#output.offset = copy(block.subarray(from, to), out, at);
      type = FrameType.continuation;
      flagsNow = Flag.none;
      from = to;
    } while (from < block.length);
  }

  #closeLocal(call: ServerCall): void {
    call.isLocalClosed = true;
    call.trailers = undefined;
    this.#deps.localClosed(call);
  }
}

/** Encodes the trailers. Returns undefined for a plain OK status with no message or metadata. */
function trailerFields({ code, message, metadata }: Trailers): Uint8Array | undefined {
  const isUsual = code === GrpcStatus.ok && message === '' && metadata === undefined;
  if (isUsual) return undefined;
  const fields: [string, string][] = [['grpc-status', `${code}`]];
  if (message !== '') fields.push(['grpc-message', encodeStatusMessage(message)]);
  if (metadata !== undefined) fields.push(...toHeaderFields(metadata));
  return literalFields(fields);
}

function writePrefix(out: Uint8Array, at: number, messageBytes: number): number {
  out[at] = 0;
  writeU32(out, at + 1, messageBytes);
  return at + PREFIX_BYTES;
}

/** Copies short arrays in a loop, which is faster than set(). */
function copy(source: Uint8Array, target: Uint8Array, at: number): number {
  const length = source.length;
  if (length > 48) target.set(source, at);
  else for (let index = 0; index < length; index++) target[at + index] = source[index] as number;
  return at + length;
}

function windowOverflow(): ConnectionError {
  return new ConnectionError(ErrorCode.flowControlError, 'flow-control window exceeds 2^31-1');
}

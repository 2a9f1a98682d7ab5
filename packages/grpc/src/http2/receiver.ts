/**
 * Handles each frame from the client (RFC 9113 6), and controls the flow of incoming data.
 *
 * A connection-level error is thrown as a ConnectionError, and the connection sends GOAWAY. A stream-level error resets
 * only that stream.
 */

import { COSTLY_BYTES, eventLoopBudget } from '../common/event-loop-budget.js';
import type { ServerLimits } from '../common/options.js';
import { ConnectionError, ErrorCode, Flag, FrameType, readU31 } from '../common/protocol.js';
import type { ServerCall } from '../grpc/call.js';
import type { MethodTable } from '../grpc/method-table.js';
import { areTrailersValid, type RequestHead } from '../grpc/request-head.js';
import type { CallTable } from './call-table.js';
import { type ClosedStreams, StreamEnding } from './closed-streams.js';
import { type ControlWriter, PING_BYTES } from './control-writer.js';
import type { FrameSink } from './frame-reader.js';
import { HeaderBlocks, type HeadSize } from './header-blocks.js';
import { PartialHeaderBlock } from './partial-header-block.js';
import type { Sender } from './sender.js';
import { type PeerSettings, parsePeerSettings } from './settings.js';

const PRIORITY_BYTES = 5;

export interface ReceiverDependencies {
  readonly limits: ServerLimits;
  readonly methods: MethodTable;
  readonly calls: CallTable<ServerCall>;
  readonly closed: ClosedStreams;
  readonly sender: Sender;
  readonly control: ControlWriter;
  begin(streamId: number, head: RequestHead | undefined, isLast: boolean, size: HeadSize): void;
  complete(call: ServerCall): void;
  credit(call: ServerCall): void;
  resetAfterResponse(call: ServerCall): void;
  resetStream(call: ServerCall, code: number): void;
  resetClosedStream(streamId: number, code: number): void;
  resetByClient(call: ServerCall): void;
  resetAfterEnd(): void;
  applySettings(settings: PeerSettings): void;
  onPing(payload: Uint8Array): void;
  onPingAck(payload: Uint8Array): void;
  countControlFrame(): void;
  /** Reports the size of the unfinished header block, or 0. */
  setHeaderBlockBytes(bytes: number): void;
}

export class Receiver implements FrameSink {
  /** Whether the client's initial SETTINGS frame has arrived (RFC 9113 3.4). */
  hasSettings = false;
  /** The highest stream id that the client has opened. */
  lastStreamId = 0;
  readonly #deps: ReceiverDependencies;
  readonly #blocks: HeaderBlocks;
  #partialBlock: PartialHeaderBlock | undefined;
  /** Bytes that the client may still send on the connection. */
  #windowBytes: number;
  /** Received bytes not yet acknowledged with a WINDOW_UPDATE. */
  #uncreditedBytes = 0;

  constructor(deps: ReceiverDependencies) {
    this.#deps = deps;
    this.#blocks = new HeaderBlocks(deps.limits, deps.methods);
    this.#windowBytes = deps.limits.connectionWindowBytes;
  }

  mustWait(type: number, streamId: number, length: number): boolean {
    if (!eventLoopBudget.isSpent || type !== FrameType.data) return false;
    return length >= COSTLY_BYTES || this.#deps.calls.get(streamId)?.mayBeCostly === true;
  }

  frame(type: number, flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    if (this.#partialBlock !== undefined && type !== FrameType.continuation) {
      throw protocolError('a header block was interrupted by another frame');
    }
    if (!this.hasSettings && type !== FrameType.settings) {
      throw protocolError('the first frame must be a SETTINGS frame');
    }

    switch (type) {
      case FrameType.data:
        return this.#data(flags, streamId, bytes, start, end);
      case FrameType.headers:
        return this.#headers(flags, streamId, bytes, start, end);
      case FrameType.priority:
        return this.#priority(streamId, end - start);
      case FrameType.resetStream:
        return this.#resetStream(streamId, end - start);
      case FrameType.settings:
        return this.#settings(flags, streamId, bytes, start, end);
      case FrameType.pushPromise:
        throw protocolError('clients must not send PUSH_PROMISE frames');
      case FrameType.ping:
        return this.#ping(flags, streamId, bytes, start, end);
      case FrameType.goAway:
        if (streamId !== 0) throw protocolError('GOAWAY frame must be sent on stream 0');
        if (end - start < 8) throw frameSizeError('GOAWAY');
        return this.#deps.countControlFrame();
      case FrameType.windowUpdate:
        return this.#windowUpdate(streamId, bytes, start, end);
      case FrameType.continuation:
        return this.#continuation(flags, streamId, bytes, start, end);
      default:
        // Frames of unknown types are ignored (RFC 9113 4.1).
        return this.#deps.countControlFrame();
    }
  }

  #data(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    if (streamId === 0) throw protocolError('DATA frame is not allowed on stream 0');

    const frameBytes = end - start;
    this.#windowBytes -= frameBytes;
    if (this.#windowBytes < 0) {
      throw new ConnectionError(ErrorCode.flowControlError, 'DATA frame exceeds the connection flow-control window');
    }
    this.#creditConnection(frameBytes);

    const from = start + ((flags & Flag.padded) !== 0 ? 1 : 0);
    const to = end - paddingBytes(flags, bytes, start, end);
    const isLast = (flags & Flag.endStream) !== 0;
    // A DATA frame that carries no data and does not end the stream counts against the rate limit. Padding is not data.
    if (from === to && !isLast) this.#deps.countControlFrame();

    const call = this.#deps.calls.get(streamId);
    if (call === undefined) return this.#dataAfterEnd(streamId);
    if (call.isRemoteClosed) return this.#deps.resetStream(call, ErrorCode.streamClosed);
    call.receiveWindow -= frameBytes;
    if (call.receiveWindow < 0) return this.#deps.resetStream(call, ErrorCode.flowControlError);
    call.uncreditedBytes += frameBytes;

    call.dataBytes += to - from;
    const announced = call.head.contentLength;
    if (announced >= 0 && (call.dataBytes > announced || (isLast && call.dataBytes < announced))) {
      return this.#deps.resetStream(call, ErrorCode.protocolError);
    }

    this.#content(call, isLast, bytes, from, to);
  }

  #content(call: ServerCall, isLast: boolean, bytes: Buffer, from: number, to: number): void {
    call.isRemoteClosed = isLast;
    if (call.isLocalClosed) {
      if (isLast) this.#deps.complete(call);
      else if (from < to) this.#deps.resetAfterResponse(call);
      return;
    }
    if (from < to) call.receive(bytes, from, to);
    if (call.isRemoved) return;
    if (isLast) call.receiveEnd();
    else if (call.isReceiving) this.#deps.credit(call);
  }

  /** Handles DATA for a stream that has ended or has never begun (RFC 9113 5.1). */
  #dataAfterEnd(streamId: number): void {
    if (streamId > this.lastStreamId || streamId % 2 === 0) {
      throw protocolError('DATA frame is not allowed on an idle stream');
    }
    this.#deps.countControlFrame();
    const ending = this.#deps.closed.ending(streamId);
    if (ending === StreamEnding.resetByUs) return;
    if (ending === StreamEnding.complete) throw streamClosed();
    this.#deps.resetClosedStream(streamId, ErrorCode.streamClosed);
  }

  #headers(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    if (streamId % 2 === 0) throw protocolError(`HEADERS frame has invalid stream id ${streamId}`);
    const priorityBytes = (flags & Flag.priority) !== 0 ? PRIORITY_BYTES : 0;
    const from = start + ((flags & Flag.padded) !== 0 ? 1 : 0) + priorityBytes;
    const to = end - paddingBytes(flags, bytes, start, end);
    if (from > to) {
      throw (flags & Flag.padded) !== 0 ? protocolError('padding exceeds the frame length') : frameSizeError('HEADERS');
    }
    if ((flags & Flag.endHeaders) !== 0) return this.#headerBlock(flags, streamId, bytes, from, to);
    this.#partialBlock = new PartialHeaderBlock(streamId, flags, this.#deps.limits.headerBlockBytesMax);
    this.#partialBlock.append(bytes, from, to);
    this.#deps.setHeaderBlockBytes(this.#partialBlock.bytes);
  }

  /** Frees the unfinished header block of a connection that reads no more. */
  stop(): void {
    this.#partialBlock = undefined;
    this.#deps.setHeaderBlockBytes(0);
  }

  #continuation(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    const open = this.#partialBlock;
    if (open === undefined || open.streamId !== streamId) {
      throw protocolError('CONTINUATION frame without a preceding HEADERS frame');
    }
    open.append(bytes, start, end);
    if ((flags & Flag.endHeaders) === 0) return this.#deps.setHeaderBlockBytes(open.bytes);
    this.#partialBlock = undefined;
    this.#deps.setHeaderBlockBytes(0);
    const block = open.concat();
    this.#headerBlock(open.flags, streamId, block, 0, block.length);
  }

  /**
   * Handles a complete header block. Decodes it even if its stream is closed, to keep the HPACK dynamic table in sync.
   */
  #headerBlock(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    const isLast = (flags & Flag.endStream) !== 0;
    if (streamId > this.lastStreamId) {
      this.lastStreamId = streamId;
      const head = this.#blocks.request(bytes, start, end);
      return this.#deps.begin(streamId, head, isLast, this.#blocks);
    }

    const fields = this.#blocks.fields(bytes, start, end);
    const call = this.#deps.calls.get(streamId);
    if (call !== undefined) return this.#trailers(call, isLast, fields);

    this.#deps.countControlFrame();
    const ending = this.#deps.closed.ending(streamId);
    if (ending === StreamEnding.resetByUs) return;
    if (ending === StreamEnding.resetByPeer) return this.#deps.resetClosedStream(streamId, ErrorCode.streamClosed);
    // Stream ids must increase (RFC 9113 5.1.1), so a client may not go back and open a stream with an id that it
    // skipped.
    throw ending === StreamEnding.complete
      ? streamClosed()
      : protocolError(`HEADERS frame has out-of-order stream id ${streamId}`);
  }

  #trailers(call: ServerCall, isLast: boolean, fields: readonly string[]): void {
    if (call.isRemoteClosed) return this.#deps.resetStream(call, ErrorCode.streamClosed);
    const announced = call.head.contentLength;
    const isComplete = announced < 0 || announced === call.dataBytes;
    if (!isLast || !isComplete || !areTrailersValid(fields)) {
      return this.#deps.resetStream(call, ErrorCode.protocolError);
    }
    call.isRemoteClosed = true;
    if (call.isLocalClosed) this.#deps.complete(call);
    else call.receiveEnd();
  }

  /** Checks a PRIORITY frame's form and ignores its content (RFC 9113 5.3.2). */
  #priority(streamId: number, payloadBytes: number): void {
    if (streamId === 0) throw protocolError('PRIORITY frame is not allowed on stream 0');
    this.#deps.countControlFrame();
    if (payloadBytes === PRIORITY_BYTES) return;
    const call = this.#deps.calls.get(streamId);
    if (call === undefined) this.#deps.resetClosedStream(streamId, ErrorCode.frameSizeError);
    else this.#deps.resetStream(call, ErrorCode.frameSizeError);
  }

  #resetStream(streamId: number, payloadBytes: number): void {
    if (streamId === 0) throw protocolError('RST_STREAM frame is not allowed on stream 0');
    if (payloadBytes !== 4) throw frameSizeError('RST_STREAM');
    const call = this.#deps.calls.get(streamId);
    if (call !== undefined) return this.#deps.resetByClient(call);
    this.#mustNotBeIdle(streamId, 'RST_STREAM');
    this.#deps.resetAfterEnd();
  }

  #settings(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    if (streamId !== 0) throw protocolError('SETTINGS frame must be sent on stream 0');
    if ((flags & Flag.ack) !== 0) {
      if (!this.hasSettings) throw protocolError('the first frame must be a SETTINGS frame');
      if (end !== start) throw frameSizeError('SETTINGS acknowledgement');
      return this.#deps.countControlFrame();
    }
    this.#deps.countControlFrame();
    this.hasSettings = true;
    this.#deps.applySettings(parsePeerSettings(bytes, start, end));
  }

  #ping(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    if (streamId !== 0) throw protocolError('PING frame must be sent on stream 0');
    if (end - start !== PING_BYTES) throw frameSizeError('PING');
    this.#deps.countControlFrame();
    const payload = bytes.subarray(start, end);
    if ((flags & Flag.ack) !== 0) this.#deps.onPingAck(payload);
    else this.#deps.onPing(payload);
  }

  #windowUpdate(streamId: number, bytes: Buffer, start: number, end: number): void {
    if (end - start !== 4) throw frameSizeError('WINDOW_UPDATE');
    this.#deps.countControlFrame();
    const increment = readU31(bytes, start);
    if (streamId === 0) {
      if (increment === 0) throw protocolError('WINDOW_UPDATE increment must not be 0');
      return this.#deps.sender.addConnectionWindow(increment);
    }
    const call = this.#deps.calls.get(streamId);
    if (call === undefined) return this.#mustNotBeIdle(streamId, 'WINDOW_UPDATE');
    if (increment === 0) return this.#deps.resetStream(call, ErrorCode.protocolError);
    this.#deps.sender.addStreamWindow(call, increment);
  }

  #mustNotBeIdle(streamId: number, frame: string): void {
    if (streamId > this.lastStreamId || streamId % 2 === 0) {
      throw protocolError(`${frame} frame is not allowed on an idle stream`);
    }
  }

  /**
   * Replenishes the connection's flow-control window as bytes arrive. If the window were replenished only once a
   * handler had consumed the bytes, one paused call could block all others.
   *
   * Paused calls still cannot buffer without limit: their stream windows and `heldBytesMax` apply.
   */
  #creditConnection(bytes: number): void {
    this.#uncreditedBytes += bytes;
    if (this.#uncreditedBytes * 2 < this.#deps.limits.connectionWindowBytes) return;
    this.#windowBytes += this.#uncreditedBytes;
    this.#deps.control.windowUpdate(0, this.#uncreditedBytes);
    this.#uncreditedBytes = 0;
  }
}

/** Returns the number of padding bytes, excluding the Pad Length field (RFC 9113 6.1). */
function paddingBytes(flags: number, bytes: Buffer, start: number, end: number): number {
  if ((flags & Flag.padded) === 0) return 0;
  if (start === end) throw frameSizeError('padded frame');
  const padding = bytes[start] as number;
  if (padding > end - start - 1) throw protocolError('padding exceeds the frame length');
  return padding;
}

function protocolError(message: string): ConnectionError {
  return new ConnectionError(ErrorCode.protocolError, message);
}

function frameSizeError(frame: string): ConnectionError {
  return new ConnectionError(ErrorCode.frameSizeError, `${frame} has the wrong size`);
}

function streamClosed(): ConnectionError {
  return new ConnectionError(ErrorCode.streamClosed, 'received a frame on a closed stream');
}

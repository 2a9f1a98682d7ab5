/** Handles each frame from the server (RFC 9113 6). A frame that breaks the protocol throws a ConnectionError. */
import {
  ConnectionError,
  type ControlWriter,
  ErrorCode,
  Flag,
  type FrameSink,
  FrameType,
  PartialHeaderBlock,
  PING_BYTES,
  parsePeerSettings,
  readU31,
  readU32,
} from '@quorate/grpc/wire';
import type { GrpcCall } from './grpc-call.js';
import { HEADER_BYTES_MAX, ResponseDecoder } from './response-headers.js';
import type { Sender } from './sender.js';

/** Flow-control window of the connection. It is refilled as data arrives, so a paused call never stalls the others. */
export const CONNECTION_WINDOW_BYTES: number = 16 * 1024 * 1024;
const PRIORITY_BYTES = 5;
/** Longest part of a GOAWAY's debug text that goes into error messages. */
const DEBUG_BYTES_MAX = 256;

export interface ReceiverDependencies {
  /** Called when the server's first SETTINGS frame has been applied. */
  ready(): void;
  /** Called for the headers and the data of responses. */
  onResponse(): void;
  onPingAck(): void;
  /** Called for a GOAWAY. The server will not process streams above `lastStreamId`. */
  onGoAway(lastStreamId: number, reason: string): void;
}

export class Receiver implements FrameSink {
  hasSettings = false;
  readonly #deps: ReceiverDependencies;
  readonly #sender: Sender;
  readonly #control: ControlWriter;
  readonly #decoder = new ResponseDecoder();
  #partialBlock: PartialHeaderBlock | undefined;
  /** Received bytes that have not been given back to the connection's window. */
  #uncreditedBytes = 0;

  constructor(deps: ReceiverDependencies, sender: Sender, control: ControlWriter) {
    this.#deps = deps;
    this.#sender = sender;
    this.#control = control;
  }

  frame(type: number, flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    if (this.#partialBlock !== undefined) {
      expect(
        type === FrameType.continuation && streamId === this.#partialBlock.streamId,
        'header block interrupted by another frame',
      );
      return this.#continuation(this.#partialBlock, flags, bytes, start, end);
    }

    expect(
      this.hasSettings || (type === FrameType.settings && flags === Flag.none),
      'expected SETTINGS as the first frame',
    );
    switch (type) {
      case FrameType.data:
        return this.#data(flags, streamId, bytes, start, end);
      case FrameType.headers:
        return this.#headers(flags, streamId, bytes, start, end);
      case FrameType.resetStream:
        expectSize(end - start === 4, 'RST_STREAM');
        return this.#reset(streamId, readU32(bytes, start));
      case FrameType.windowUpdate:
        expectSize(end - start === 4, 'WINDOW_UPDATE');
        expect(readU31(bytes, start) > 0, 'received a WINDOW_UPDATE with an increment of 0');
        return this.#sender.applyWindowUpdate(streamId, readU31(bytes, start));
      case FrameType.settings:
      case FrameType.ping:
      case FrameType.goAway:
        expect(streamId === 0, 'received a connection-level frame with a non-zero stream ID');
        return this.#connectionFrame(type, flags, bytes.subarray(start, end));
      default:
        // PRIORITY and unknown frames are ignored (RFC 9113 4.1).
        expect(type !== FrameType.pushPromise && type !== FrameType.continuation, 'received an unexpected frame');
    }
  }

  /** Returns a stream's call, or undefined if the call has ended. */
  #callOf(streamId: number): GrpcCall | undefined {
    expect(
      streamId % 2 === 1 && streamId < this.#sender.nextStreamId,
      'received a frame on a stream that was never opened',
    );
    return this.#sender.streams.get(streamId);
  }

  #data(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    this.#deps.onResponse();
    this.#uncreditedBytes += end - start;
    if (this.#uncreditedBytes >= CONNECTION_WINDOW_BYTES / 2) {
      this.#control.windowUpdate(0, this.#uncreditedBytes);
      this.#uncreditedBytes = 0;
    }
    const from = (flags & Flag.padded) === 0 ? start : start + 1;
    const to = unpaddedEnd(flags, bytes, start, from, end);
    this.#callOf(streamId)?.receiveData(bytes, from, to, end - start, (flags & Flag.endStream) !== 0);
  }

  #headers(flags: number, streamId: number, bytes: Buffer, start: number, end: number): void {
    const from = start + ((flags & Flag.padded) === 0 ? 0 : 1) + ((flags & Flag.priority) === 0 ? 0 : PRIORITY_BYTES);
    const to = unpaddedEnd(flags, bytes, start, from, end);
    if ((flags & Flag.endHeaders) !== 0) return this.#headerBlock(flags, streamId, bytes, from, to);
    this.#partialBlock = new PartialHeaderBlock(streamId, flags, HEADER_BYTES_MAX);
    this.#partialBlock.append(bytes, from, to);
  }

  #continuation(open: PartialHeaderBlock, flags: number, bytes: Buffer, start: number, end: number): void {
    open.append(bytes, start, end);
    if ((flags & Flag.endHeaders) === 0) return;
    this.#partialBlock = undefined;
    const block = open.concat();
    this.#headerBlock(open.flags, open.streamId, block, 0, block.length);
  }

  #headerBlock(flags: number, streamId: number, block: Buffer, start: number, end: number): void {
    this.#deps.onResponse();
    // A block for an ended call is decoded too, because it may change HPACK's dynamic table.
    const head = this.#decoder.decode(block, start, end);
    this.#callOf(streamId)?.receiveHeaders(head, (flags & Flag.endStream) !== 0);
  }

  #reset(streamId: number, code: number): void {
    const call = this.#callOf(streamId);
    if (call === undefined) return;
    // A reset closes both sides, and must not be answered with another reset.
    this.#sender.remove(call);
    call.isLocalClosed = true;
    call.isRemoteClosed = true;
    if (code === ErrorCode.refusedStream) call.failAsRefused('the server refused the stream');
    else call.failAsLost(`the server reset the stream with HTTP/2 error ${code}`);
  }

  #connectionFrame(type: number, flags: number, payload: Buffer): void {
    const isAck = (flags & Flag.ack) !== 0;
    if (type === FrameType.ping) {
      expectSize(payload.length === PING_BYTES, 'PING');
      if (isAck) this.#deps.onPingAck();
      else this.#control.ping(payload, true);
    } else if (type === FrameType.goAway) {
      expectSize(payload.length >= 8, 'GOAWAY');
      const debug = payload.toString('utf8', 8, 8 + DEBUG_BYTES_MAX);
      const reason = `the server sent GOAWAY with code ${readU32(payload, 4)}${debug === '' ? '' : ` (${debug})`}`;
      this.#deps.onGoAway(readU31(payload, 0), reason);
    } else if (!isAck) {
      this.#sender.applySettings(parsePeerSettings(payload, 0, payload.length));
      this.#control.settingsAck();
      if (this.hasSettings) return;
      this.hasSettings = true;
      this.#deps.ready();
    }
  }
}

/**
 * Returns the end of a frame's content, which begins at `from`. A padded frame has the padding's length in its first
 * byte.
 */
function unpaddedEnd(flags: number, bytes: Buffer, start: number, from: number, end: number): number {
  const to = (flags & Flag.padded) === 0 ? end : end - (bytes[start] ?? 0);
  expect(from <= to, 'frame padding exceeds the frame length');
  return to;
}

function expect(isRight: boolean, fault: string): void {
  if (!isRight) throw new ConnectionError(ErrorCode.protocolError, fault);
}

function expectSize(isRight: boolean, frame: string): void {
  if (!isRight) throw new ConnectionError(ErrorCode.frameSizeError, `invalid ${frame} frame size`);
}

/**
 * Writes a connection's requests, within the server's limits on streams and flow control.
 *
 * A request stays an object in a queue until the socket can take it. The requests of one event-loop iteration are then
 * framed and written in batches. Until that moment a call can be canceled without a trace, so a request whose lease has
 * expired never leaves the process.
 */
import {
  CallQueue,
  CallTable,
  ConnectionError,
  ErrorCode,
  Flag,
  FRAME_BYTES_DEFAULT,
  FRAME_HEADER_BYTES,
  FrameType,
  INITIAL_WINDOW_BYTES,
  type Output,
  type PeerSettings,
  WINDOW_BYTES_MAX,
  writeFrameHeader,
} from '@quorate/grpc/wire';
import type { GrpcCall } from './grpc-call.js';
import type { RequestEncoder } from './request-headers.js';

/** Maximum bytes of requests per socket write. The rest waits in the queue, where it can still be canceled. */
const WRITE_BYTES_MAX = 131_072;
const NO_BYTES = new Uint8Array(0);

export class Sender {
  /** Calls whose headers have been written, by stream id. */
  readonly streams: CallTable<GrpcCall> = new CallTable();
  /** Calls that have no stream yet, oldest first. */
  readonly queued: CallQueue<GrpcCall> = new CallQueue();
  nextStreamId = 1;
  readonly #output: Output;
  readonly #encoder: RequestEncoder;
  /** Calls that have a stream and something to send, oldest first. */
  readonly #sending = new Set<GrpcCall>();
  #streamsMax = Infinity;
  #initialWindow: number = INITIAL_WINDOW_BYTES;
  /** Bytes that the server allows on the whole connection. */
  #window: number = INITIAL_WINDOW_BYTES;
  /** Bytes that still fit into the current write. */
  #writeBytesLeft = 0;

  constructor(output: Output, encoder: RequestEncoder) {
    this.#output = output;
    this.#encoder = encoder;
  }

  /** The server's limit on concurrent streams. */
  get streamsMax(): number {
    return this.#streamsMax;
  }

  /** Whether any call has something to send. */
  get hasWork(): boolean {
    return this.queued.first !== undefined || this.#sending.size > 0;
  }

  /** Returns every call, as a copy. */
  all(): readonly GrpcCall[] {
    const calls = [...this.streams.all()];
    for (let call = this.queued.first; call !== undefined; call = call.readyNext) calls.push(call);
    return calls;
  }

  /** Notes that a call with a stream has more to send. */
  add(call: GrpcCall): void {
    this.#sending.add(call);
  }

  remove(call: GrpcCall): void {
    if (call.id === 0) this.queued.delete(call);
    else this.streams.delete(call.id);
    if (!call.isLocalClosed) this.#sending.delete(call);
  }

  applySettings({ headerTableBytes, initialWindowBytes, streamsMax }: PeerSettings): void {
    if (headerTableBytes !== undefined) this.#encoder.setTableBytesMax(headerTableBytes);
    if (streamsMax !== undefined) this.#streamsMax = streamsMax;
    if (initialWindowBytes === undefined) return;
    // A new initial size also moves the windows of open streams, possibly below zero (RFC 9113 6.9.2).
    this.#initialWindow = initialWindowBytes;
    checkWindow(initialWindowBytes + this.streams.highestCredit());
  }

  /** Applies a WINDOW_UPDATE. Stream 0 stands for the connection. */
  applyWindowUpdate(streamId: number, bytes: number): void {
    const call = this.streams.get(streamId);
    if (streamId === 0) this.#window += bytes;
    else if (call !== undefined) call.sendCredit += bytes;
    checkWindow(call === undefined ? this.#window : this.#initialWindow + call.sendCredit);
  }

  /**
   * Writes as many frames as flow control and WRITE_BYTES_MAX allow. Calls without a stream stay queued unless
   * `mayOpen`.
   */
  fill(mayOpen: boolean): void {
    this.#writeBytesLeft = WRITE_BYTES_MAX;
    const nowMs = performance.now();

    // Older calls go first, so that the server holds few incomplete requests.
    for (const call of this.#sending) {
      call.request.limits.check(nowMs);
      if (!call.isOver && this.#writeData(call)) this.#sending.delete(call);
    }

    for (let call = this.queued.first; call !== undefined; call = this.queued.first) {
      if (!mayOpen || this.#writeBytesLeft <= 0 || this.#window <= 0 || this.streams.size >= this.#streamsMax) break;
      call.request.limits.check(nowMs);
      if (call.isOver) continue;
      this.#open(call, nowMs);
      if (!this.#writeData(call)) this.#sending.add(call);
    }
  }

  #open(call: GrpcCall, nowMs: number): void {
    this.queued.delete(call);
    call.id = this.nextStreamId;
    this.nextStreamId += 2;
    this.streams.add(call);
    const { deadlineMs, onProgress } = call.request.limits;
    let rest = this.#encoder.encode(call.request, onProgress === undefined ? deadlineMs - nowMs : Infinity);
    let type: number = FrameType.headers;
    while (rest.length > FRAME_BYTES_DEFAULT) {
      this.#writeFrame(type, Flag.none, call.id, rest.subarray(0, FRAME_BYTES_DEFAULT));
      rest = rest.subarray(FRAME_BYTES_DEFAULT);
      type = FrameType.continuation;
    }
    this.#writeFrame(type, Flag.endHeaders, call.id, rest);
  }

  /** Frames the call's queued data. Returns true if nothing is left. */
  #writeData(call: GrpcCall): boolean {
    const { outbox } = call;
    for (let first = outbox[0]; first !== undefined; first = outbox[0]) {
      const bytes = Math.min(first.length, FRAME_BYTES_DEFAULT, this.#initialWindow + call.sendCredit, this.#window);
      if (bytes <= 0 || this.#writeBytesLeft <= 0) return false;

      const isWhole = bytes === first.length;
      if (isWhole) outbox.shift();
      else outbox[0] = first.subarray(bytes);

      call.queuedBytes -= bytes;
      call.sendCredit -= bytes;
      call.reportProgress(bytes);
      this.#window -= bytes;

      call.isLocalClosed = call.isEnding && outbox.length === 0;
      const flags = call.isLocalClosed ? Flag.endStream : Flag.none;
      this.#writeFrame(FrameType.data, flags, call.id, isWhole ? first : first.subarray(0, bytes));
    }

    if (call.isEnding && !call.isLocalClosed) {
      call.isLocalClosed = true;
      this.#writeFrame(FrameType.data, Flag.endStream, call.id, NO_BYTES);
    }
    call.drained();
    return true;
  }

  #writeFrame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const output = this.#output;
    const frameBytes = FRAME_HEADER_BYTES + payload.length;
    const block = output.reserve(frameBytes);
    block.set(payload, writeFrameHeader(block, output.offset, payload.length, type, flags, streamId));
    output.offset += frameBytes;
    this.#writeBytesLeft -= frameBytes;
  }
}

function checkWindow(bytes: number): void {
  if (bytes > WINDOW_BYTES_MAX) {
    throw new ConnectionError(ErrorCode.flowControlError, 'the flow-control window exceeds 2^31-1 bytes');
  }
}

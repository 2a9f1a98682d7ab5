/**
 * A request that is not gRPC. It shares a call's flow control and limits, but its bodies are plain bytes and it ends
 * without trailers.
 */
import { ErrorCode } from '../common/protocol.js';
import type { ServerCall } from '../grpc/call.js';
import type { Sender } from './sender.js';

/** Takes over a request. The handler must respond to the stream or reset it. */
export type HttpHandler = (stream: HttpStream) => void;

/** The server's side of one HTTP request and its response. */
export class HttpStream {
  /** Alternating header names and values, including the pseudo-header fields. No value contains NUL, CR or LF. */
  readonly fields: readonly string[];
  /** False if the request ended with its headers. */
  readonly hasBody: boolean;
  readonly #call: ServerCall;
  readonly #sender: Sender;
  #isRead = false;

  constructor(call: ServerCall, sender: Sender) {
    this.fields = call.head.fields;
    this.hasBody = !call.isRemoteClosed;
    this.#call = call;
    this.#sender = sender;
  }

  /** True after end(), a reset by either side, or the loss of the connection. Sending then does nothing. */
  get isOver(): boolean {
    return this.#call.isEnding;
  }

  /** Starts reading the request's body. `onData` may keep the bytes. */
  read(onData: (bytes: Uint8Array) => void, onEnd: () => void): void {
    this.#isRead = true;
    this.#call.onHalfClose(onEnd);
    this.#call.onMessage((bytes) => onData(Buffer.from(bytes)));
  }

  pause(): void {
    this.#call.pause();
  }

  resume(): void {
    this.#call.resume();
  }

  onCancel(listener: () => void): void {
    this.#call.onCancel(listener);
  }

  onDrain(listener: () => void): void {
    this.#call.onDrain(listener);
  }

  /**
   * Sends response headers, whose names must be in lower case. Responses with a 1xx status may precede the final one.
   */
  respond(status: number, fields: readonly (readonly [name: string, value: string])[] = []): void {
    if (!this.isOver) this.#sender.sendHttpHead(this.#call, [[':status', `${status}`], ...fields]);
  }

  /** Queues the bytes by reference. Returns false if the caller should wait for onDrain(). */
  write(bytes: Uint8Array): boolean {
    if (this.isOver) return false;
    this.#sender.replyPart(this.#call, bytes);
    return !this.#call.isFull;
  }

  end(): void {
    if (!this.isOver) this.#sender.endHttp(this.#call);
  }

  /** Resets the stream, so that the client cannot take a partial response for a whole one. */
  abort(): void {
    if (!this.isOver) this.#sender.resetHttp(this.#call, ErrorCode.internalError);
  }

  /**
   * Ends the request for lack of memory. If the handler has not begun to read it, the request has had no effect and
   * gets status 503.
   */
  evict(reason: string): void {
    const call = this.#call;
    if (!this.#isRead && !this.isOver) {
      this.respond(503, [
        ['content-type', 'text/plain; charset=utf-8'],
        ['retry-after', '1'],
        ...(call.evictionTrailers ?? []),
      ]);
      this.write(Buffer.from(`${reason}\n`));
      if (call.bytesQueued === 0) this.#sender.endHttp(call);
      call.reportEviction();
    }
    call.evict(reason);
  }

  /** Resets the stream with REFUSED_STREAM, which guarantees to the client that the request had no effect. */
  refuse(): void {
    if (!this.isOver) this.#sender.resetHttp(this.#call, ErrorCode.refusedStream);
  }
}

/** A streaming call as an async iterable, with a bounded receive buffer and backpressure on the server. */
import { type Codec, GRPC_CODES, type MessageInit } from '@quorate/proto';
import { checkMessage } from '../arguments/request.js';
import { type CallFailure, ClientError, clientError, invalidRequest } from '../common/errors.js';
import { canceledBy } from '../transport/cancellation.js';
import type { Connection } from '../transport/connection.js';
import { frameOf } from '../transport/framing.js';
import { GrpcCall, type GrpcCallOptions } from '../transport/grpc-call.js';

/** Limits on a stream's unread messages, by count and by bytes. The stream pauses when either limit is reached. */
const MESSAGES_WAITING_MAX = 64;
const BYTES_WAITING_MAX = 1024 * 1024;

export interface StreamOwner<Request, Response> {
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
  readonly isRead: boolean;
  /** Called once, when the stream has ended. */
  readonly onClose: (failure: CallFailure | undefined) => void;
}

interface Reader<Response> {
  resolve(result: IteratorResult<Response, undefined>): void;
  reject(error: ClientError): void;
}

/**
 * A streaming call. Iterate it to read the server's messages. The iteration ends when the server ends the call, and throws a ClientError if
 * the call fails. Leaving a `for await` loop early cancels the call.
 */
export class ClientStream<Request, Response> implements AsyncIterableIterator<Response> {
  /** The endpoint of the member that serves this stream. */
  readonly endpoint: string;
  readonly #owner: StreamOwner<Request, Response>;
  readonly #call: GrpcCall;
  #waiting: Response[] = [];
  #bytesWaiting = 0;
  #isEnded = false;
  #readers: Reader<Response>[] = [];
  #drains: (() => void)[] = [];
  #end: { readonly error: ClientError | undefined } | undefined;

  /** Created by Client.stream. */
  constructor(connection: Connection, options: GrpcCallOptions, owner: StreamOwner<Request, Response>) {
    this.endpoint = connection.origin;
    this.#owner = owner;
    this.#call = new GrpcCall(connection, options, {
      message: (bytes) => this.#onMessage(bytes),
      end: (failure) => this.#onEnd(failure),
    });
    this.#call.onDrain(() => this.#release());
  }

  /**
   * Sends a message, and resolves when the send buffer has room again. Rejects if the message is invalid or end() was called.
   *
   * If the call has already finished or failed, the message is silently dropped. Read from the stream to get the call's error.
   */
  send(request: MessageInit<Request>): Promise<void> {
    let frame: Uint8Array;
    try {
      checkMessage('request', request, this.#owner.request.name);
      frame = frameOf(this.#owner.request, request);
    } catch (error) {
      return Promise.reject(error instanceof ClientError ? error : invalidRequest(String(error), error));
    }
    if (this.#isEnded) return Promise.reject(invalidRequest('send() after end()'));
    if (this.#end !== undefined || this.#call.send(frame)) return Promise.resolve();
    return new Promise((resolve) => {
      this.#drains.push(resolve);
    });
  }

  /** Half-closes the stream: no more requests can be sent, but the server may still send messages. */
  end(): void {
    this.#isEnded = true;
    this.#call.halfClose();
  }

  /** Cancels the call. Later reads from the stream throw CANCELED. Idempotent. */
  cancel(reason?: unknown): void {
    this.#call.cancel(GRPC_CODES.CANCELED, canceledBy(reason), reason);
  }

  next(): Promise<IteratorResult<Response, undefined>> {
    const [message] = this.#waiting;
    if (message !== undefined) {
      this.#waiting.shift();
      if (this.#waiting.length === 0) {
        this.#bytesWaiting = 0;
        this.#call.resume();
      }
      return Promise.resolve({ done: false, value: message });
    }
    if (this.#end !== undefined) {
      const { error } = this.#end;
      // Throw the error only once. Later reads report the end of the stream.
      this.#end = { error: undefined };
      return error === undefined ? Promise.resolve({ done: true, value: undefined }) : Promise.reject(error);
    }
    return new Promise((resolve, reject) => {
      this.#readers.push({ resolve, reject });
    });
  }

  return(): Promise<IteratorResult<Response, undefined>> {
    this.cancel();
    this.#waiting = [];
    this.#end = { error: undefined };
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #onMessage(bytes: Uint8Array): void {
    let message: Response;
    try {
      message = this.#owner.response.decode(bytes);
    } catch (error) {
      this.#call.cancel(GRPC_CODES.INTERNAL, `the response is malformed: ${String(error)}`);
      return;
    }
    const reader = this.#readers.shift();
    if (reader !== undefined) {
      reader.resolve({ done: false, value: message });
      return;
    }
    this.#waiting.push(message);
    this.#bytesWaiting += bytes.length;
    const isFull = this.#waiting.length >= MESSAGES_WAITING_MAX || this.#bytesWaiting >= BYTES_WAITING_MAX;
    if (isFull) this.#call.pause();
  }

  #onEnd(failure: CallFailure | undefined): void {
    const error = failure === undefined ? undefined : clientError(failure, this.#owner.isRead, this.endpoint);
    const [first, ...others] = this.#readers;
    this.#readers = [];
    this.#end = { error: first === undefined ? error : undefined };
    if (error === undefined) first?.resolve({ done: true, value: undefined });
    else first?.reject(error);
    for (const reader of others) reader.resolve({ done: true, value: undefined });
    this.#release();
    this.#owner.onClose(failure);
  }

  #release(): void {
    const drains = this.#drains;
    this.#drains = [];
    for (const drain of drains) drain();
  }
}

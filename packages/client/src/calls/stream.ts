/** A streaming call as an async iterable, with a bounded receive buffer and backpressure on the server. */

import { StoreError } from '@quorate/api';
import { type Codec, GRPC_CODES, type MessageInit } from '@quorate/proto';
import { invalid } from '@quorate/store/common';
import { checkMessage } from '../arguments/request.js';
import { type CallFailure } from '../common/errors.js';
import { cancelMessageOf } from '../transport/cancellation.js';
import type { Connection } from '../transport/connection.js';
import { frameOf } from '../transport/framing.js';
import type { GrpcCall, GrpcRequest } from '../transport/grpc-call.js';
import { tracedError } from './traced-error.js';

/** Limits on a stream's unread messages, by count and by bytes. The stream pauses when either limit is reached. */
const MESSAGES_WAITING_MAX = 64;
const BYTES_WAITING_MAX = 1024 * 1024;

export interface StreamDependencies<Request, Response> {
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
  readonly isRead: boolean;
  /** Whether a learner's refusal counts as transient. See CallFailure.expectsVoter. */
  readonly expectsVoter: boolean;
  /** Called once, when the stream has ended. */
  readonly onClose: (failure: CallFailure | undefined) => void;
}

/**
 * A streaming call. Iterate it to read the server's messages. The iteration ends when the server ends the call, and
 * throws a StoreError if the call fails. Leaving a `for await` loop early cancels the call.
 */
export class ClientStream<Request, Response> implements AsyncIterableIterator<Response> {
  /** The endpoint of the member that serves this stream. */
  readonly endpoint: string;
  readonly #deps: StreamDependencies<Request, Response>;
  readonly #call: GrpcCall;
  #unreadMessages: Response[] = [];
  #unreadBytes = 0;
  #isHalfClosed = false;
  /** Pending reads. Each gets a message, or undefined when the stream ends. */
  readonly #readers: ((message: Response | undefined) => void)[] = [];
  #drainWaiters: (() => void)[] = [];
  #isFinished = false;
  /** The failure that ended the stream, until a read has thrown it. */
  #failure: CallFailure | undefined;

  /** Created by Client.stream. */
  constructor(connection: Connection, request: GrpcRequest, deps: StreamDependencies<Request, Response>) {
    this.endpoint = connection.origin;
    this.#deps = deps;
    this.#call = connection.start(request, {
      message: (bytes) => this.#onMessage(bytes),
      end: (failure) => this.#onEnd(failure),
      drained: () => this.#wakeDrainWaiters(),
    });
    request.limits.interruptWith(this.#call);
  }

  /**
   * Sends a message, and resolves when the send buffer has room again. Rejects if the message is invalid or end() was
   * called.
   *
   * If the call has already finished or failed, the message is silently dropped. Read from the stream to get the call's
   * error.
   */
  send(request: MessageInit<Request>): Promise<void> {
    let frame: Uint8Array;
    try {
      checkMessage('request', request, this.#deps.request.name);
      frame = frameOf(this.#deps.request, request);
    } catch (error) {
      return Promise.reject(error instanceof StoreError ? error : invalid(String(error), error));
    }
    if (this.#isHalfClosed) return Promise.reject(invalid('cannot call send() after end()'));
    if (this.#call.send(frame)) return Promise.resolve();
    return new Promise((resolve) => {
      this.#drainWaiters.push(resolve);
    });
  }

  /** Half-closes the stream: no more requests can be sent, but the server may still send messages. */
  end(): void {
    this.#isHalfClosed = true;
    this.#call.halfClose();
  }

  /** Cancels the call. Later reads from the stream throw CANCELED. Idempotent. */
  cancel(reason?: unknown): void {
    this.#call.cancel(GRPC_CODES.CANCELED, cancelMessageOf(reason), reason);
  }

  async next(): Promise<IteratorResult<Response, undefined>> {
    let message = this.#unreadMessages.shift();
    if (message === undefined && !this.#isFinished) {
      message = await new Promise<Response | undefined>((resolve) => {
        this.#readers.push(resolve);
      });
    } else if (this.#unreadMessages.length === 0) {
      this.#unreadBytes = 0;
      this.#call.resume();
    }
    if (message !== undefined) return { done: false, value: message };

    const failure = this.#failure;
    if (failure === undefined) return { done: true, value: undefined };
    // Throw the error only once. Later reads report the end of the stream.
    this.#failure = undefined;
    const { isRead, expectsVoter } = this.#deps;
    throw tracedError({ ...failure, expectsVoter }, isRead, this.endpoint);
  }

  return(): Promise<IteratorResult<Response, undefined>> {
    const isAwaited = this.#readers.length > 0;
    this.cancel();
    this.#unreadMessages = [];
    // A pending read throws CANCELED, and later reads report the end of the stream.
    if (!isAwaited) this.#failure = undefined;
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #onMessage(bytes: Uint8Array): void {
    let message: Response;
    try {
      message = this.#deps.response.decode(bytes);
    } catch (error) {
      this.#call.cancel(GRPC_CODES.INTERNAL, `the response is malformed: ${String(error)}`);
      return;
    }

    const reader = this.#readers.shift();
    if (reader !== undefined) {
      reader(message);
      return;
    }

    this.#unreadMessages.push(message);
    this.#unreadBytes += bytes.length;
    const isFull = this.#unreadMessages.length >= MESSAGES_WAITING_MAX || this.#unreadBytes >= BYTES_WAITING_MAX;
    if (isFull) this.#call.pause();
  }

  #onEnd(failure: CallFailure | undefined): void {
    this.#isFinished = true;
    this.#failure = failure;
    for (const reader of this.#readers.splice(0)) reader(undefined);
    this.#wakeDrainWaiters();
    this.#deps.onClose(failure);
  }

  #wakeDrainWaiters(): void {
    const drains = this.#drainWaiters;
    this.#drainWaiters = [];
    for (const drain of drains) drain();
  }
}

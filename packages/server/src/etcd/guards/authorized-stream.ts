/**
 * Wraps a streaming call, because a stream can outlive the permission with which it was opened. Buffers the call's
 * messages until the caller is authorized, then authorizes the caller again for each message in either direction.
 */
import type { Codec } from '@quorate/proto';
import type { CallContext, Duplex, RpcFailure, SliceSender, StreamMethodHandler } from '../common/service.js';

/** The permission checks of one stream. Each returns the error that ends the stream, if any. */
export interface StreamAuthorizer {
  checkRequest(request: unknown): RpcFailure | undefined;
  checkResponse(): RpcFailure | undefined;
}

function noop(): void {}

/**
 * The handler gets this object as its stream and as its call, so that a refusal looks like a cancellation and the
 * handler cleans up.
 */
export class AuthorizedStream implements Duplex<unknown, unknown>, CallContext {
  readonly slices: SliceSender | undefined;
  readonly #stream: Duplex<unknown, unknown>;
  readonly #call: CallContext;
  /** Requests that arrived before the caller was authorized. Undefined afterwards. */
  #bufferedRequests: unknown[] | undefined = [];
  #isWaiting = false;
  #isHalfClosed = false;
  #isRefused = false;
  #authorizer: StreamAuthorizer | undefined;
  /**
   * Releases the call's memory reservation at the handler's end(). refuse() may end the stream earlier, while the
   * handler still waits.
   */
  #unpin: (() => void) | undefined;
  #receive: (request: unknown) => void = noop;
  #onHalfClose: () => void = noop;
  #onCancel: () => void = noop;

  constructor(stream: Duplex<unknown, unknown>, call: CallContext, requests: Codec<unknown>) {
    this.#stream = stream;
    this.#call = call;
    const { slices } = stream;
    this.slices = slices && {
      prepare: (all) => slices.prepare(all),
      send: (all, head) => {
        if (this.#continueOrRefuse(this.#authorizer?.checkResponse())) slices.send(all, head);
      },
    };
    stream.onMessage((request) => {
      if (this.#bufferedRequests === undefined) this.#deliver(request);
      else this.#bufferedRequests.push(copyOf(requests, request));
    });
    stream.onHalfClose(() => {
      this.#isHalfClosed = true;
      if (!this.#isRefused) this.#onHalfClose();
    });
  }

  /** Stops reading until begin(), so that a caller who is not authorized yet cannot pile up requests. */
  wait(): void {
    if (this.#bufferedRequests === undefined || this.#isRefused) return;
    this.#isWaiting = true;
    this.#stream.pause();
  }

  /** Hands the stream to its handler. Without `authorizer`, the handler makes its own checks. */
  begin(handler: StreamMethodHandler<unknown, unknown>, authorizer: StreamAuthorizer | undefined): void {
    const early = this.#bufferedRequests ?? [];
    this.#bufferedRequests = undefined;
    this.#authorizer = authorizer;
    if (this.isCancelled) return this.end();
    this.#unpin = this.reservation?.pin();
    handler(this, this);
    for (const request of early) this.#deliver(request);
    if (this.#isHalfClosed && !this.#isRefused) this.#onHalfClose();
    if (this.#isWaiting) this.#stream.resume();
  }

  refuse(failure: RpcFailure): void {
    if (this.#isRefused) return;
    this.#isRefused = true;
    this.#stream.end(failure);
    this.#cancel();
  }

  #cancel(): void {
    const cancelled = this.#onCancel;
    this.#onCancel = noop;
    cancelled();
  }

  #deliver(request: unknown): void {
    if (this.#continueOrRefuse(this.#authorizer?.checkRequest(request))) this.#receive(request);
  }

  #continueOrRefuse(failure: RpcFailure | undefined): boolean {
    if (failure !== undefined) this.refuse(failure);
    return !this.#isRefused;
  }

  // ---- as the handler's stream -----------------------------------------------------------------------------------

  onMessage(listener: (request: unknown) => void): void {
    this.#receive = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#onHalfClose = listener;
  }

  send(message: unknown): boolean {
    return !this.#continueOrRefuse(this.#authorizer?.checkResponse()) || this.#stream.send(message);
  }

  sendEncoded(parts: readonly Uint8Array[], head?: Uint8Array): boolean {
    return !this.#continueOrRefuse(this.#authorizer?.checkResponse()) || this.#stream.sendEncoded(parts, head);
  }

  get isFull(): boolean {
    return this.#stream.isFull;
  }

  onDrain(listener: () => void): void {
    this.#stream.onDrain(listener);
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  end(failure?: RpcFailure): void {
    this.#unpin?.();
    if (!this.#isRefused) this.#stream.end(failure);
  }

  // ---- as the handler's call -------------------------------------------------------------------------------------

  metadata(name: string): string | undefined {
    return this.#call.metadata(name);
  }

  get authorization(): string | undefined {
    return this.#call.authorization;
  }

  get certificateName(): string | undefined {
    return this.#call.certificateName;
  }

  get address(): string | undefined {
    return this.#call.address;
  }

  get requestBytes(): number {
    return this.#call.requestBytes;
  }

  get reservation(): CallContext['reservation'] {
    return this.#call.reservation;
  }

  get isCancelled(): boolean {
    return this.#isRefused || this.#call.isCancelled;
  }

  onCancel(listener: () => void): void {
    this.#onCancel = listener;
    if (this.#isRefused) this.#cancel();
    else this.#call.onCancel(() => this.#cancel());
  }
}

/** Deep-copies a request, whose bytes are valid only until the handler returns. */
export function copyOf(codec: Codec<unknown>, request: unknown): unknown {
  return codec.decode(codec.encode(request));
}

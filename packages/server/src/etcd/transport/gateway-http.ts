/**
 * The JSON gateway's HTTP layer. Maps headers to gRPC metadata, handles cancellation and `Grpc-Timeout`, reads bodies
 * and formats errors:
 *
 *     {"error":"etcdserver: key is not provided","code":3,"message":"etcdserver: key is not provided"}
 *
 * Newer etcd gateways put the error text in `message`, and older ones in `error`. Quorate sends both, as clients may
 * read either [E45].
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { ETCD_ERRORS, GRPC_CODES, httpStatusOf } from '@quorate/proto';
import { REFUSAL_TRAILER } from '@quorate/proto/refusals';
import type { EvictionCause, Reservation } from '../../budget/reservation.js';
import onDemand from '../../common/on-demand.cjs';
import { onInputEnd } from '../../http/input-end.js';
import { Peer } from '../../http/peer.js';
import { discardBody } from '../../http/request-body.js';
import { endAndChargeUnread, onEviction, reservationOf } from '../../http/reservations.js';
import { StreamSocket } from '../../http/stream-socket.js';
import { JSON_TYPE } from '../../http/types.js';
import { authorizationOf, type CallContext, type RpcFailure, trailersOf } from '../common/service.js';

const DEADLINE: RpcFailure = {
  code: GRPC_CODES.DEADLINE_EXCEEDED,
  refusal: 'DeadlineExceeded',
  message: 'context deadline exceeded',
};

/**
 * The error for a call that the memory budget refuses or evicts. `isUnread` says that no handler has seen the request.
 */
export function evictionFailure(message: string, cause: EvictionCause = 'full', isUnread = true): RpcFailure {
  if (cause === 'late') return { code: GRPC_CODES.DEADLINE_EXCEEDED, refusal: 'DeadlineExceeded', message };
  return { code: GRPC_CODES.UNAVAILABLE, refusal: isUnread ? 'NoRoom' : 'Interrupted', message, retryAfterMs: 1000 };
}

/** The context of a call over HTTP. */
export class HttpCallContext implements CallContext {
  requestBytes = 0;
  /** Whether the call has been passed to its handler. */
  isServed = false;
  readonly reservation: Reservation | undefined;
  readonly #incoming: IncomingMessage;
  readonly #outgoing: ServerResponse;
  readonly #timer: NodeJS.Timeout | undefined;
  #onCancel: (() => void) | undefined;
  #isCancelled = false;
  #isHalfClosed = false;
  #isEnded = false;

  /**
   * Starts a timer for the request's `Grpc-Timeout`. When the timer fires, it calls `expired`, which must send the
   * error response, and then cancels the call. An eviction ends the call in the same way.
   */
  constructor(incoming: IncomingMessage, outgoing: ServerResponse, expired: (failure: RpcFailure) => void) {
    this.#incoming = incoming;
    this.#outgoing = outgoing;
    this.reservation = reservationOf(incoming);

    const abort = (failure: RpcFailure): void => {
      if (this.isDone) return;
      this.#isCancelled = true;
      // Send the error before cancelling, because the handler may react to cancellation with a response of its own.
      expired(failure);
      this.#onCancel?.();
    };

    const timeoutMs = timeoutOf(incoming);
    if (typeof timeoutMs === 'number') this.#timer = setTimeout(() => abort(DEADLINE), timeoutMs);
    onEviction(incoming, (reason, cause) => abort(evictionFailure(reason, cause, !this.isServed)));

    const { socket } = incoming;
    const stopListening = onInputEnd(socket, () => this.#onHalfClose(socket));
    outgoing.once('close', () => {
      stopListening();
      this.cancel();
    });
  }

  get authorization(): string | undefined {
    return authorizationOf(this);
  }

  get certificateName(): string | undefined {
    return new Peer(this.#incoming.socket).certificateName;
  }

  get address(): string {
    return new Peer(this.#incoming.socket).address;
  }

  get isCancelled(): boolean {
    return this.#isCancelled;
  }

  /** Whether the call has its response or was cancelled. */
  get isDone(): boolean {
    return this.#isEnded || this.#isCancelled;
  }

  /** Like etcd's gateway, exposes only the `Authorization`, `User-Agent` and `Grpc-Metadata-*` headers as metadata. */
  metadata(name: string): string | undefined {
    const { headers } = this.#incoming;
    const value =
      headers[`grpc-metadata-${name}`] ??
      (name === 'authorization' || name === 'user-agent' ? headers[name] : undefined);
    return Array.isArray(value) ? value[0] : value;
  }

  onCancel(listener: () => void): void {
    if (this.#isCancelled) listener();
    else this.#onCancel = listener;
    // Mark the reservation as long-lived: a fully received call with a cancel listener, such as Lock, may wait
    // indefinitely.
    if (this.#incoming.readableEnded) this.reservation?.enter('standing');
    if (this.#isHalfClosed) this.#onHalfClose(this.#incoming.socket);
  }

  /**
   * Called when the client closes its sending side of the connection. The client may still be waiting for the response,
   * so most calls continue.
   *
   * Calls that can block indefinitely are cancelled. They are recognized by their handler, which has registered an
   * onCancel() listener.
   */
  #onHalfClose(socket: Socket): void {
    this.#isHalfClosed = true;
    if (this.#onCancel === undefined || this.isDone) return;
    this.cancel();
    socket.destroySoon();
  }

  /** Cancels the call because the client is no longer waiting. */
  cancel(): void {
    clearTimeout(this.#timer);
    if (this.isDone) return;
    this.#isCancelled = true;
    this.#onCancel?.();
  }

  /** Marks the call as finished. Closes the connection if the request has not fully arrived. */
  finish(): void {
    clearTimeout(this.#timer);
    this.#isEnded = true;
    if (!this.#incoming.complete) hangUp(this.#incoming, this.#outgoing);
  }
}

/**
 * Closes the connection after the response is sent. First discards the rest of the request, but waits no longer than
 * LINGER_MS.
 */
function hangUp(incoming: IncomingMessage, outgoing: ServerResponse): void {
  const { socket } = incoming;
  const close = (): void => {
    if (incoming.complete || socket.destroyed) return;
    // An HTTP/2 stream can be closed at once without losing its response.
    if (socket instanceof StreamSocket) socket.destroySoon();
    const end = discardBody(incoming, Infinity, () =>
      incoming.readableEnded ? socket.destroySoon() : socket.destroy(),
    );
    socket.once('close', end);
  };
  if (outgoing.writableFinished) close();
  else outgoing.once('finish', close);
}

/**
 * Parses `Grpc-Timeout` (at most eight digits and a unit) into milliseconds. Returns undefined if the header is absent.
 */
export function timeoutOf({ headers }: IncomingMessage): number | RpcFailure | undefined {
  const header = headers['grpc-timeout'];
  if (header === undefined || header === '') return undefined;
  const match = typeof header === 'string' ? /^(\d{1,8})([HMSmun])$/.exec(header) : null;
  if (match === null) {
    return {
      code: GRPC_CODES.INVALID_ARGUMENT,
      refusal: 'Invalid',
      message: `invalid grpc-timeout: ${String(header)}`,
    };
  }
  const unitMs = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 }[match[2] as 'H'];
  // Cap the timeout at setTimeout()'s maximum of about 24 days. A longer timer would fire immediately.
  return Math.min(Number(match[1]) * unitMs, 0x7fffffff);
}

export function errorBody({ code, message }: RpcFailure): Buffer {
  return Buffer.from(JSON.stringify({ error: message, code, message }));
}

export function statusOfFailure({ code, httpStatus }: RpcFailure): number {
  return httpStatus ?? httpStatusOf(code);
}

/** Formats the error line that ends a failed stream. Includes the field names of both old and new etcd gateways. */
export function streamErrorLine(failure: RpcFailure): string {
  const { code, message, refusal } = failure;
  const status = statusOfFailure(failure);
  const error = {
    code,
    message,
    ...(!(refusal in ETCD_ERRORS) && { refusal }),
    grpc_code: code,
    http_code: status,
    http_status: onDemand.http().STATUS_CODES[status] ?? '',
  };
  return `${JSON.stringify({ error })}\n`;
}

export function sendFailure(outgoing: ServerResponse, failure: RpcFailure, isLast: boolean): void {
  for (const field of trailersOf(failure)) outgoing.setHeader(...field);
  outgoing.setHeader('access-control-expose-headers', REFUSAL_TRAILER);
  sendResponse(outgoing, statusOfFailure(failure), errorBody(failure), isLast);
}

export function sendResponse(outgoing: ServerResponse, status: number, body: Uint8Array, isLast: boolean): void {
  writeHead(outgoing, status, body.length, isLast);
  endAndChargeUnread(outgoing, body);
}

/** Writes the response headers. `bodyBytes` is undefined if the body length is not known yet. */
export function writeHead(
  outgoing: ServerResponse,
  status: number,
  bodyBytes: number | undefined,
  isLast: boolean,
): void {
  outgoing.writeHead(status, {
    'content-type': JSON_TYPE,
    ...(bodyBytes === undefined ? {} : { 'content-length': bodyBytes }),
    'grpc-metadata-content-type': 'application/grpc',
    ...(isLast ? { connection: 'close' } : {}),
  });
}

/**
 * Fast path for simple HTTP requests (plain-request.ts). Sends the same responses as node:http, but uses less CPU
 * (docs/internals/decisions/one-request-at-a-time.md).
 *
 * At the first request that is not simple, node:http permanently takes over the connection and its unprocessed bytes.
 */

import type { Socket } from 'node:net';
import { COSTS } from '../budget/budget.js';
import type { Reservation } from '../budget/reservation.js';
import { SLICE_BYTES, writeInSlices } from '../budget/slices.js';
import onDemand from '../common/on-demand.cjs';
import type { ListedDeadline } from './deadlines.js';
import { callHandler, type Exchange, type ExchangeDependencies } from './exchange.js';
import { throttled } from './input-throttle.js';
import { Peer } from './peer.js';
import { type PlainFields, type PlainRequest, parsePlainRequest } from './plain-request.js';
import { connectionSlotOf, type HttpReservations } from './reservations.js';
import * as responses from './responses.js';
import type { HttpResponse } from './types.js';

export interface PlainConnectionDependencies extends ExchangeDependencies {
  readonly claims: HttpReservations;
  /** Idle timeout advertised in the Keep-Alive header, in milliseconds. */
  readonly keepAliveMs: number;
  /** Milliseconds until a connection without a request is closed. */
  readonly idleMs: number;
  /** Whether the request's `Host` header is allowed. */
  isServedHost(fields: PlainFields): boolean;
  /** Starts the exchange, or rejects it if too many requests are in flight. */
  exchange(exchange: Exchange): void;
}

export class PlainConnection {
  readonly #deps: PlainConnectionDependencies;
  readonly #socket: Socket;
  readonly #onDetach: (isOpen: boolean) => void;
  readonly #peer: Peer;
  readonly #serveThrottled: (bytes: Buffer) => void;
  #fields: PlainFields | undefined;
  #currentExchange: PlainExchange | undefined;
  /** The memory reservation of the current request. */
  #reservation: Reservation | undefined;
  /** Whether data arrived while a request was under way. */
  #isPipelined = false;
  #isHalfClosed = false;
  /** Whether the request under way only waits for its client to read. */
  #isSending = false;

  /**
   * The callback runs once, when this class is done with the socket. Its argument is true if node:http must take over
   * the socket, and false if the socket has closed.
   */
  constructor(deps: PlainConnectionDependencies, socket: Socket, onDetach: (isOpen: boolean) => void) {
    this.#deps = deps;
    this.#onDetach = onDetach;
    this.#socket = socket;
    this.#peer = new Peer(socket);
    this.#serveThrottled = throttled(socket, (bytes) => this.#serve(bytes));
    socket.on('data', this.#onData);
    socket.on('end', this.#onEnd);
    socket.on('close', this.#onClose);
    socket.on('error', ignore);
    socket.on('timeout', this.#onIdle);
    socket.setTimeout(deps.idleMs);
  }

  /** Starts serving the connection. `head` contains the bytes already read from the socket. */
  begin(head: Buffer): void {
    this.#onData(head);
  }

  closeIfIdle(): void {
    if (this.#currentExchange === undefined) this.#socket.destroySoon();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  readonly #onData = (bytes: Buffer): void => {
    if (this.#currentExchange !== undefined) {
      // Pause the socket until the current response is sent. While paused, the socket emits no events, even if the
      // client closes the connection.
      this.#isPipelined = true;
      this.#putBack(bytes);
      return;
    }
    this.#serveThrottled(bytes);
  };

  #serve(bytes: Buffer): void {
    const request = parsePlainRequest(bytes, this.#fields, this.#peer);
    if (
      request === undefined ||
      (request.body?.length ?? 0) > this.#deps.bodyBytesMax ||
      !this.#isHostAllowed(request)
    ) {
      this.#putBack(bytes);
      this.#handOverToNode();
      return;
    }

    this.#fields = request.fields;
    const { method, path: url } = request;
    const reservation = this.#deps.claims.open(
      this.#socket,
      { method, url, headers: {} },
      COSTS.httpRequest + bytes.length,
      this,
    );
    this.#reservation = typeof reservation === 'string' ? undefined : reservation;

    this.#currentExchange = new PlainExchange(this.#deps, this, request, this.#reservation);
    if (typeof reservation === 'string') this.#currentExchange.refuse(responses.busy(reservation));
    else this.#deps.exchange(this.#currentExchange);
  }

  /** A request that has arrived whole is evicted only once its response stays unread. */
  evict(): void {
    this.#socket.destroy();
  }

  /**
   * Whether the `Host` header is allowed. Skips the check on a TLS connection, or if the previous request had the same
   * headers.
   */
  #isHostAllowed({ fields }: PlainRequest): boolean {
    return fields === this.#fields || 'encrypted' in this.#socket || this.#deps.isServedHost(fields);
  }

  readonly #onEnd = (): void => {
    this.#isHalfClosed = true;
    if (this.#currentExchange === undefined) this.#socket.end();
  };

  readonly #onClose = (): void => {
    this.#reservation?.release();
    this.#currentExchange?.abandon();
    this.#currentExchange = undefined;
    this.#onDetach(false);
  };

  readonly #onIdle = (): void => {
    if (this.#currentExchange === undefined || this.#isSending) this.#socket.destroy();
  };

  respond(response: HttpResponse): void {
    const encoded = encodeResponse(response, this.#isLast, this.#deps.keepAliveMs);
    if (typeof encoded === 'string' || encoded.length <= SLICE_BYTES) {
      this.#finish(encoded);
      return;
    }
    this.#isSending = true;
    const charge = (): void => this.#reservation?.setUnread(encoded.length);
    writeInSlices(this.#socket.pause(), encoded, charge, (last) => this.#finish(last));
  }

  get #isLast(): boolean {
    return this.#deps.closing || this.#isHalfClosed;
  }

  #finish(last: string | Uint8Array): void {
    const socket = this.#socket;
    this.#currentExchange = undefined;
    this.#isSending = false;
    const isTaken = socket.write(last);
    this.#releaseAfterFlush(isTaken);
    if (this.#isLast) socket.destroySoon();
    else if (this.#isPipelined) this.#handOverToNode();
    else if (!isTaken) {
      // Apply backpressure: stop reading requests until the client has read the pending responses.
      socket.pause();
      socket.once('drain', () => socket.resume());
    } else if (socket.isPaused()) socket.resume();
  }

  /** Releases the request's reservation once the socket has flushed the response. */
  #releaseAfterFlush(isTaken: boolean): void {
    const socket = this.#socket;
    const reservation = this.#reservation;
    this.#reservation = undefined;
    connectionSlotOf(socket)?.markIdle();
    if (isTaken || socket.destroyed) {
      reservation?.release();
      return;
    }

    const release = (): void => {
      socket.off('drain', release).off('close', release);
      reservation?.release();
    };
    socket.on('drain', release).on('close', release);
    reservation?.setUnread(socket.writableLength);
  }

  #putBack(bytes: Buffer): void {
    this.#socket.pause();
    this.#socket.unshift(bytes);
  }

  #handOverToNode(): void {
    const socket = this.#socket;
    socket.off('data', this.#onData);
    socket.off('end', this.#onEnd);
    socket.off('close', this.#onClose);
    socket.off('error', ignore);
    socket.off('timeout', this.#onIdle);
    socket.setTimeout(0);
    this.#onDetach(true);
    socket.resume();
  }
}

class PlainExchange implements Exchange {
  expiresAtMs = 0;
  previous: ListedDeadline | undefined = undefined;
  next: ListedDeadline | undefined = undefined;
  readonly startedAtMs: number = performance.now();
  readonly method: string;
  readonly path: string;
  readonly isWrite: boolean;
  readonly #deps: ExchangeDependencies;
  readonly #connection: PlainConnection;
  readonly request: PlainRequest;
  readonly reservation: Reservation | undefined;
  #hasResponded = false;

  constructor(
    deps: ExchangeDependencies,
    connection: PlainConnection,
    request: PlainRequest,
    reservation: Reservation | undefined,
  ) {
    this.#deps = deps;
    this.reservation = reservation;
    this.#connection = connection;
    this.request = request;
    this.method = request.method;
    this.path = request.path;
    this.isWrite = request.method !== 'GET';
  }

  start(): void {
    callHandler(this.#deps, this.request, this.reservation, (response) => this.#send(response));
  }

  refuse(response: HttpResponse): void {
    this.#send(response);
  }

  expire(): void {
    // Report an unknown outcome for a write, because the member may still apply it.
    const timeout = this.isWrite ? responses.OUTCOME_UNKNOWN : responses.TIMED_OUT;
    this.#send(responses.withCause(timeout, this.#deps.timeoutCause?.()));
  }

  abandon(): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    this.#deps.onEnd(this, 0);
  }

  #send(response: HttpResponse): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    this.#connection.respond(response);
    this.#deps.onEnd(this, response.status, response);
  }
}

/** The reason phrase of each status code. */
let reasons: Readonly<Record<number, string | undefined>> | undefined;

function encodeResponse(response: HttpResponse, isLast: boolean, keepAliveMs: number): string | Buffer {
  const { status, contentType, headers } = response;
  const body = responses.bodyOf(response);
  let text = `HTTP/1.1 ${status} ${(reasons ??= onDemand.http().STATUS_CODES)[status]}\r\ncontent-type: ${contentType}\r\ncontent-length: ${Buffer.byteLength(body)}\r\nx-content-type-options: nosniff\r\n`;
  for (const name in headers) text += `${name}: ${headers[name]}\r\n`;
  const end = isLast
    ? `connection: close\r\nDate: ${httpDate()}\r\n\r\n`
    : `Date: ${httpDate()}\r\nConnection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(keepAliveMs / 1000)}\r\n\r\n`;
  return typeof body === 'string' ? text + end + body : Buffer.concat([Buffer.from(text + end), body]);
}

let dateSecond = 0;
let dateText = '';

/** Returns the value of the `Date` header. The text is cached, because it changes only once a second. */
function httpDate(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== dateSecond) {
    dateSecond = second;
    dateText = new Date(second * 1000).toUTCString();
  }
  return dateText;
}

function ignore(): void {}

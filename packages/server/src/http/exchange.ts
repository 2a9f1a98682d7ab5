/**
 * Handles one HTTP request: reads the body up to the size limit, calls the API and responds exactly once, no later than
 * the deadline.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { eventLoopBudget } from '@quorate/grpc/serving';
import type { Reservation } from '../budget/reservation.js';
import type { ListedDeadline } from './deadlines.js';
import { Peer } from './peer.js';
import { declaredBytesOf, discardBody, limitUnreadBody, readBody } from './request-body.js';
import { endAndChargeUnread, onEviction, reservationOf } from './reservations.js';
import * as responses from './responses.js';
import { StreamSocket } from './stream-socket.js';
import type { HttpRequest, HttpResponse } from './types.js';

/** Most bytes of a rejected request's body that are discarded before its connection closes. */
const LINGER_BYTES_MAX = 4 * 1024 * 1024;

export interface ExchangeDependencies {
  readonly bodyBytesMax: number;
  /** Request timeout in milliseconds. Also bounds how long the body may keep arriving after the response. */
  readonly httpTimeoutMs: number;
  readonly closing: boolean;
  /** Whether the API needs a request's body in order to respond. */
  readsBody(method: string, path: string): boolean;
  handle(request: HttpRequest): Promise<HttpResponse> | HttpResponse;
  timeoutCause?(): string | undefined;
  onFault(error: unknown): void;
  /**
   * Called once per HTTP request, when the request is over. The status is 0 if the client disconnected before the
   * response.
   */
  onEnd(exchange: Exchange, status: number, response?: HttpResponse): void;
}

export interface Exchange extends ListedDeadline {
  readonly method: string;
  readonly path: string;
  /** Whether the request changes data. */
  readonly isWrite: boolean;
  readonly startedAtMs: number;
  /** The request, once it has arrived whole. */
  readonly request: HttpRequest | undefined;
  readonly reservation: Reservation | undefined;
  start(): void;
  /** Rejects the request with the given response, without calling the API. */
  refuse(response: HttpResponse): void;
}

/** Handles one request that node:http has parsed, and sends its response. */
export class NodeExchange implements Exchange {
  expiresAtMs = 0;
  previous: ListedDeadline | undefined = undefined;
  next: ListedDeadline | undefined = undefined;
  readonly startedAtMs: number = performance.now();
  request: HttpRequest | undefined = undefined;
  readonly method: string;
  readonly path: string;
  readonly isWrite: boolean;
  readonly reservation: Reservation | undefined;
  readonly #deps: ExchangeDependencies;
  readonly #incoming: IncomingMessage;
  readonly #outgoing: ServerResponse;
  #stopReading: (() => void) | undefined;
  /** Whether the client is waiting for `100 Continue` before sending the body. */
  #awaitsContinue: boolean;
  #hasResponded = false;

  constructor(deps: ExchangeDependencies, incoming: IncomingMessage, outgoing: ServerResponse) {
    this.#deps = deps;
    this.#incoming = incoming;
    this.#outgoing = outgoing;
    this.reservation = reservationOf(incoming);
    this.method = incoming.method ?? 'GET';
    this.path = incoming.url ?? '/';
    this.#awaitsContinue = incoming.headers.expect !== undefined;
    this.isWrite = this.method === 'POST' || this.method === 'PUT' || this.method === 'DELETE';
  }

  start(): void {
    this.#outgoing.once('close', () => this.#abandon());
    if (this.#deps.readsBody(this.method, this.path)) this.#readBody();
    else this.#dispatch(undefined);
  }

  /**
   * Rejects the request. If its Content-Length exceeds the size limit, the connection is closed. Otherwise node:http
   * discards the body.
   */
  refuse(response: HttpResponse): void {
    this.#send(response, declaredBytesOf(this.#incoming) > this.#deps.bodyBytesMax);
  }

  /** Rejects a request that exceeds the memory budget, and closes its connection. */
  rejectAsBusy(reason: string): void {
    this.#send(responses.busy(reason), true);
  }

  expire(): void {
    // A write that was already passed to the member may still be applied after this timeout, so report its outcome as
    // unknown.
    const unknown = this.request !== undefined && this.isWrite;
    const timeout = unknown ? responses.OUTCOME_UNKNOWN : responses.TIMED_OUT;
    this.#send(responses.withCause(timeout, this.#deps.timeoutCause?.()), !this.#incoming.complete);
  }

  #hasBody(): boolean {
    return declaredBytesOf(this.#incoming) > 0 || this.#incoming.headers['transfer-encoding'] !== undefined;
  }

  #readBody(): void {
    const incoming = this.#incoming;
    const bytesMax = this.#deps.bodyBytesMax;
    this.#stopReading = readBody(incoming, this.#outgoing, { bytesMax }, (body) => {
      if (typeof body === 'string') this.#send(responses.bodyTooLarge(bytesMax), true);
      else this.#dispatch(body);
    });
    // A body that is declared too large gets no `100 Continue`.
    if (this.#hasResponded) return;
    if (this.#awaitsContinue) this.#outgoing.writeContinue();
    this.#awaitsContinue = false;
    onEviction(incoming, (reason) => this.rejectAsBusy(reason));
  }

  #dispatch(body: Uint8Array | undefined): void {
    this.reservation?.enter('working');
    onEviction(this.#incoming, undefined);
    const { method, path } = this;
    const peer = new Peer(this.#incoming.socket);
    this.request = { method, path, headers: this.#incoming.headers, body, peer };
    callHandler(this.#deps, this.request, this.reservation, (response) => this.#send(response, false));
  }

  /**
   * Sends the response. Pass `isCutOff` as true if the rest of the request will not be read; the connection then closes
   * afterwards.
   */
  #send(response: HttpResponse, isCutOff: boolean): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    this.#stopReading?.();

    const outgoing = this.#outgoing;
    // Also close the connection if the client is still waiting for `100 Continue`. That client might still send its
    // body, and the server could not tell the body from a new request.
    const cutOff = isCutOff || this.#awaitsContinue;
    const body = responses.bodyOf(response);
    const headers: Record<string, string | number> = {
      'content-type': response.contentType,
      'content-length': Buffer.byteLength(body),
      'x-content-type-options': 'nosniff',
      ...response.headers,
    };
    // A cache would take the length in a 304 for that of its stored response.
    if (response.status === 304) delete headers['content-length'];
    if (cutOff || this.#deps.closing) headers['connection'] = 'close';

    outgoing.writeHead(response.status, headers);
    if (cutOff) this.#linger(body);
    else {
      endAndChargeUnread(outgoing, body);
      if (this.#hasBody()) limitUnreadBody(this.#incoming, this.#deps.httpTimeoutMs);
    }

    this.#deps.onEnd(this, response.status, response);
  }

  /** Sends the response, drains the request up to LINGER_MS or LINGER_BYTES_MAX, then closes the connection. */
  #linger(body: string | Buffer): void {
    const incoming = this.#incoming;
    this.#outgoing.write(body);
    const end = discardBody(incoming, LINGER_BYTES_MAX, () => this.#outgoing.end());
    // An HTTP/2 stream loses no response by ending early.
    if (incoming.complete || incoming.destroyed || incoming.socket instanceof StreamSocket) end();
  }

  #abandon(): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    this.#deps.onEnd(this, 0);
  }
}

/** Calls the API and passes its response to `respond`, possibly synchronously. If the API throws, sends status 500. */
export function callHandler(
  deps: ExchangeDependencies,
  request: HttpRequest,
  reservation: Reservation | undefined,
  respond: (response: HttpResponse) => void,
): void {
  const unpin = reservation?.pin();
  const send = (response: HttpResponse): void => {
    const { later } = response;
    if (later !== undefined) sendWhenCapacity(reservation, () => respond(later()));
    unpin?.();
    if (later === undefined) respond(response);
  };
  const fail = (error: unknown): void => {
    deps.onFault(error);
    send(responses.INTERNAL_ERROR);
  };

  try {
    const response = deps.handle(request);
    if (response instanceof Promise) response.then(send, fail);
    else send(response);
  } catch (error) {
    fail(error);
  }
}

/**
 * Builds, sends and charges a large response in one step, so that the next one sees how much of the memory budget is
 * left.
 */
function sendWhenCapacity(reservation: Reservation | undefined, send: () => void): void {
  // Keep the request charged while it waits for CPU time, because that queue retains it after a disconnect. The queue
  // for memory does not.
  const unpin = reservation?.pin();
  eventLoopBudget.run(() => {
    unpin?.();
    if (reservation === undefined || reservation.hasRoom) send();
    else reservation.whenRoom(() => sendWhenCapacity(reservation, send));
  });
}

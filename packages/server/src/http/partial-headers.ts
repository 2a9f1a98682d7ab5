/**
 * Charges incomplete HTTP headers to the memory budget while node:http parses them. No request exists yet, and a
 * thousand short headers take 60 KiB of the heap.
 *
 * node:http has no event for this. Its parser keeps up to 31 headers outside the heap, and passes each full batch to a
 * callback, which this file wraps. An ordinary request therefore costs nothing here.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { Reservation } from '../budget/reservation.js';
import { fieldBytesOf, type HttpReservations } from './reservations.js';
import { busy } from './responses.js';

type OnFields = (this: Parser, fields: readonly string[], url: string) => void;

/** The undocumented parser of a socket. node:http uses it again for other sockets, also those of clients. */
interface Parser {
  readonly constructor: { readonly kOnHeaders?: number };
  readonly socket: Socket | null;
  readonly incoming: IncomingMessage | null;
  [callback: number]: OnFields | undefined;
}

const partialHeaders = new WeakMap<Socket, PartialHeaders>();
const wrappedParsers = new WeakSet<Parser>();

/** Call this once node:http serves the socket. `isBusy` returns whether a response is under way on it. */
export function chargePartialHeaders(socket: Socket, reservations: HttpReservations, isBusy: () => boolean): void {
  const parser = parserOf(socket);
  const callback = parser?.constructor.kOnHeaders;
  if (parser === undefined || callback === undefined) return;
  partialHeaders.set(socket, new PartialHeaders(socket, reservations, isBusy));
  if (wrappedParsers.has(parser)) return;
  wrappedParsers.add(parser);
  const keep = parser[callback];
  parser[callback] = function (fields, url) {
    const head = this.socket === null ? undefined : partialHeaders.get(this.socket);
    // The fields that follow a body are trailers, which no route reads.
    const isKept = head === undefined || (this.incoming?.complete !== false && head.add(fields, url));
    if (isKept) keep?.call(this, fields, url);
  };
}

/** Call this when the headers are complete, because the request then gets its own reservation. */
export function releasePartialHeaders(socket: Socket): void {
  partialHeaders.get(socket)?.release();
}

/**
 * Makes node:http forget the connection's further requests. It parses the rest of a read even if the socket has been
 * destroyed.
 */
export function dropLaterRequests(socket: Socket): void {
  const onIncoming = (incoming: IncomingMessage): number => {
    releasePartialHeaders(socket);
    // node:http would abandon the socket for an upgrade, and stop reading it for an unread body.
    Object.assign(incoming, { upgrade: false }).resume();
    return 0;
  };
  Object.assign(parserOf(socket) ?? {}, { onIncoming });
}

function parserOf(socket: Socket): Parser | undefined {
  return (socket as { parser?: Parser | null }).parser ?? undefined;
}

class PartialHeaders {
  readonly #socket: Socket;
  readonly #reservations: HttpReservations;
  readonly #isBusy: () => boolean;
  #reservation: Reservation | undefined;
  #bytes = 0;

  constructor(socket: Socket, reservations: HttpReservations, isBusy: () => boolean) {
    this.#socket = socket;
    this.#reservations = reservations;
    this.#isBusy = isBusy;
    socket.once('close', () => this.release());
  }

  /** Returns whether the fields may be kept. */
  add(fields: readonly string[], url: string): boolean {
    if (this.#socket.destroyed) return false;
    if (this.#reservation === undefined) {
      this.#reservation = Reservation.empty(
        this.#reservations.reservationOptionsOf(this.#socket, { url, headers: {} }),
        this,
      );
      this.#reservation.enter('waiting');
    }
    this.#bytes += fieldBytesOf(fields) + url.length;
    return this.#reservation.keep(this.#bytes);
  }

  release(): void {
    this.#reservation?.release();
    this.#reservation = undefined;
    this.#bytes = 0;
  }

  evict(reason: string): void {
    const socket = this.#socket;
    // Free the headers now. The socket closes only at the end of this event loop iteration, in which thousands of other
    // requests may arrive.
    Object.assign(parserOf(socket) ?? {}, { _headers: [], _url: '' });
    if (socket.writable && !this.#isBusy()) {
      const { contentType, body } = busy(reason);
      const fields = `content-type: ${contentType}\r\ncontent-length: ${Buffer.byteLength(body)}\r\nconnection: close`;
      socket.write(`HTTP/1.1 503 Service Unavailable\r\n${fields}\r\n\r\n${body}`);
    }
    socket.destroy();
  }
}

/**
 * Charges incomplete HTTP headers to the memory budget while node:http parses them. No request exists yet, and a thousand short headers
 * take 60 KiB of the heap.
 *
 * node:http has no event for this. Its parser keeps up to 31 headers outside the heap, and passes each full batch to a callback, which this
 * file wraps. An ordinary request therefore costs nothing here.
 */
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { BudgetClaim } from '../budget/claim.js';
import { fieldBytesOf, type HttpClaims } from './claims.js';
import { busy } from './responses.js';

type OnFields = (this: Parser, fields: readonly string[], url: string) => void;

/** The undocumented parser of a socket. node:http uses it again for other sockets, also those of clients. */
interface Parser {
  readonly constructor: { readonly kOnHeaders?: number };
  readonly socket: Socket | null;
  readonly incoming: IncomingMessage | null;
  [callback: number]: OnFields | undefined;
}

const heads = new WeakMap<Socket, Head>();
const wrapped = new WeakSet<Parser>();

/** Call this once node:http serves the socket. `isBusy` returns whether a response is under way on it. */
export function chargeHeads(socket: Socket, claims: HttpClaims, isBusy: () => boolean): void {
  const parser = parserOf(socket);
  const callback = parser?.constructor.kOnHeaders;
  if (parser === undefined || callback === undefined) return;
  heads.set(socket, new Head(socket, claims, isBusy));
  if (wrapped.has(parser)) return;
  wrapped.add(parser);
  const keep = parser[callback];
  parser[callback] = function (fields, url) {
    const head = this.socket === null ? undefined : heads.get(this.socket);
    // The fields that follow a body are trailers, which no route reads.
    const isKept = head === undefined || (this.incoming?.complete !== false && head.add(fields, url));
    if (isKept) keep?.call(this, fields, url);
  };
}

/** Call this when the headers are complete, because the request then gets its own reservation. */
export function releaseHead(socket: Socket): void {
  heads.get(socket)?.release();
}

/** Makes node:http forget the connection's further requests. It parses the rest of a read even if the socket has been destroyed. */
export function dropLaterRequests(socket: Socket): void {
  const onIncoming = (incoming: IncomingMessage): number => {
    releaseHead(socket);
    // node:http would abandon the socket for an upgrade, and stop reading it for an unread body.
    Object.assign(incoming, { upgrade: false }).resume();
    return 0;
  };
  Object.assign(parserOf(socket) ?? {}, { onIncoming });
}

function parserOf(socket: Socket): Parser | undefined {
  return (socket as { parser?: Parser | null }).parser ?? undefined;
}

class Head {
  readonly #socket: Socket;
  readonly #claims: HttpClaims;
  readonly #isBusy: () => boolean;
  #claim: BudgetClaim | undefined;
  #bytes = 0;

  constructor(socket: Socket, claims: HttpClaims, isBusy: () => boolean) {
    this.#socket = socket;
    this.#claims = claims;
    this.#isBusy = isBusy;
    socket.once('close', () => this.release());
  }

  /** Returns whether the fields may be kept. */
  add(fields: readonly string[], url: string): boolean {
    if (this.#socket.destroyed) return false;
    if (this.#claim === undefined) {
      this.#claim = BudgetClaim.empty(this.#claims.termsOf(this.#socket, { url, headers: {} }), this);
      this.#claim.enter('waiting');
    }
    this.#bytes += fieldBytesOf(fields) + url.length;
    return this.#claim.keep(this.#bytes);
  }

  release(): void {
    this.#claim?.release();
    this.#claim = undefined;
    this.#bytes = 0;
  }

  evict(reason: string): void {
    const socket = this.#socket;
    // Free the headers now. The socket closes only at the end of this event loop iteration, in which thousands of other requests may
    // arrive.
    Object.assign(parserOf(socket) ?? {}, { _headers: [], _url: '' });
    if (socket.writable && !this.#isBusy()) {
      const { contentType, body } = busy(reason);
      const fields = `content-type: ${contentType}\r\ncontent-length: ${Buffer.byteLength(body)}\r\nconnection: close`;
      socket.write(`HTTP/1.1 503 Service Unavailable\r\n${fields}\r\n\r\n${body}`);
    }
    socket.destroy();
  }
}

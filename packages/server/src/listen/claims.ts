/** Connects sockets and HTTP requests to the memory budget. Every request gets its reservation here, before any route sees it. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type Budget, COSTS } from '../budget/budget.js';
import { BudgetClaim, type BudgetClaimant, type Cause, type ClaimTerms } from '../budget/claim.js';
import type { Seat } from '../budget/seat.js';
import { SLICE_BYTES, writeInSlices } from '../budget/slices.js';
import { Peer } from './peer.js';
import type { HttpRequest } from './types.js';

const PROBE = /^\/(?:metrics|health|livez|readyz)(?:[/?]|$)/;
/** Bytes that a header's name or value takes besides its text. */
const FIELD_BYTES = 80;
/** Unsent output below this size is covered by the connection's fixed charge. */
const BACKLOG_BYTES_MIN = 16 * 1024;
const SOCKET_READ_BYTES = 64 * 1024;

const seats = new WeakMap<Socket, Seat>();
const claims = new WeakMap<IncomingMessage, HttpClaim>();

export function isForOperators(path: string): boolean {
  return PROBE.test(path);
}

export function seatOf(socket: Socket): Seat | undefined {
  return seats.get(socket);
}

/** Returns the request's memory reservation, or undefined where there is no budget, as for the web page mounted in an application. */
export function claimOf(incoming: IncomingMessage): BudgetClaim | undefined {
  return claims.get(incoming)?.claim;
}

/** Sets how the request notifies its client of an eviction. Without a listener, the connection is closed. */
export function onEviction(incoming: IncomingMessage, listener: BudgetClaimant['evict'] | undefined): void {
  const known = claims.get(incoming);
  if (known !== undefined) known.listener = listener;
}

/** Charges the response's unsent bytes to the memory budget, plus `queuedBytes` that are not written to the socket yet. */
export function chargeUnread(outgoing: ServerResponse, queuedBytes = 0): void {
  const bytes = queuedBytes + outgoing.writableLength;
  claimOf(outgoing.req)?.setUnread(bytes < BACKLOG_BYTES_MIN ? 0 : bytes);
}

/** Ends a response with its body, and charges it until the client has read it. Calls `onProgress` as the client reads. */
export function endCharged(outgoing: ServerResponse, body: string | Uint8Array, moved?: () => void): void {
  const finish = (last: string | Uint8Array): void => {
    outgoing.end(last);
    chargeUnread(outgoing);
  };
  if (typeof body === 'string' || body.length <= SLICE_BYTES) {
    finish(body);
    return;
  }
  const charge = (): void => {
    claimOf(outgoing.req)?.setUnread(body.length);
    moved?.();
  };
  writeInSlices(outgoing, body, charge, finish);
}

export function fieldBytesOf(fields: readonly string[]): number {
  // node:http keeps each name a second time, in lower case.
  return fields.reduce((sum, text, at) => sum + (at % 2 === 0 ? 2 : 1) * text.length + FIELD_BYTES, 0);
}

export function headBytesOf({ rawHeaders, url = '' }: IncomingMessage): number {
  return COSTS.httpRequest + url.length + fieldBytesOf(rawHeaders);
}

/** Most bytes of a body that node:http takes while nobody reads it: a full buffer, and the rest of one read from the socket. */
export function unreadBodyBytesMax({ headers, readableHighWaterMark }: IncomingMessage): number {
  const bytesMax = readableHighWaterMark + SOCKET_READ_BYTES;
  if (headers['transfer-encoding'] !== undefined) return bytesMax;
  return Math.min(Number(headers['content-length'] ?? 0), bytesMax);
}

class HttpClaim implements BudgetClaimant {
  claim: BudgetClaim | undefined;
  listener: BudgetClaimant['evict'] | undefined;
  readonly #outgoing: ServerResponse;

  constructor(outgoing: ServerResponse) {
    this.#outgoing = outgoing;
  }

  evict(reason: string, cause: Cause): void {
    const outgoing = this.#outgoing;
    // A response that has begun stays in memory for as long as its connection is open.
    if (cause !== 'unread' && !outgoing.writableEnded) this.listener?.(reason, cause);
    if (cause === 'unread' || this.listener === undefined || outgoing.writableLength >= BACKLOG_BYTES_MIN) {
      outgoing.destroy();
    }
  }
}

export class HttpClaims {
  readonly budget: Budget;
  readonly #isMember: (request: HttpRequest) => boolean;
  /** Connection slots by local and remote address. A TLS socket exposes nothing else of its underlying TCP socket. */
  readonly #byEnds = new Map<string, Seat>();

  constructor(budget: Budget, isMember: (request: HttpRequest) => boolean = () => false) {
    this.budget = budget;
    this.#isMember = isMember;
  }

  seat(socket: Socket): void {
    const seat = this.budget.seat(socket.remoteAddress ?? '', () => socket.destroy());
    const ends = endsOf(socket);
    seats.set(socket, seat);
    this.#byEnds.set(ends, seat);
    socket.once('close', () => {
      if (this.#byEnds.get(ends) === seat) this.#byEnds.delete(ends);
      seat.release();
    });
  }

  seatSecure(socket: Socket): void {
    const seat = this.#byEnds.get(endsOf(socket));
    if (seat !== undefined) seats.set(socket, seat);
  }

  /** Reserves memory for a request until its response closes. Returns the reason if the budget refuses. */
  admit(incoming: IncomingMessage, outgoing: ServerResponse): string | undefined {
    const { socket } = incoming;
    const held = new HttpClaim(outgoing);
    const claim = this.open(socket, incoming, headBytesOf(incoming), held);
    if (typeof claim === 'string') return claim;
    held.claim = claim;
    claims.set(incoming, held);
    // The listener runs before the one that begins the next pipelined request.
    outgoing.prependOnceListener('close', () => {
      claim.release();
      seatOf(socket)?.rest();
      const isLeftOver = !incoming.complete || (incoming.isPaused() && !incoming.readableEnded);
      if (isLeftOver && socket.writable) this.#claimLeftOver(socket, incoming);
    });
    return undefined;
  }

  /** node:http keeps a request that got an early response, with all its headers, until the rest of its body has been read. */
  #claimLeftOver(socket: Socket, incoming: IncomingMessage): void {
    const claim = BudgetClaim.empty(this.termsOf(socket, incoming), { evict: () => socket.destroy() });
    const release = (): void => {
      socket.off('close', release);
      claim.release();
    };
    socket.on('close', release);
    incoming.once('end', release);
    claim.enter('waiting');
    claim.keep(headBytesOf(incoming) + incoming.readableLength);
  }

  open(
    socket: Socket,
    request: Pick<IncomingMessage, 'method' | 'url' | 'headers'>,
    bytes: number,
    claimant: BudgetClaimant,
  ): BudgetClaim | string {
    const terms = this.termsOf(socket, request);
    return seatOf(socket)?.use(terms) ?? BudgetClaim.open(terms, bytes, claimant);
  }

  termsOf(socket: Socket, request: Pick<IncomingMessage, 'method' | 'url' | 'headers'>): ClaimTerms {
    const { method = 'GET', url: path = '/', headers } = request;
    const host = socket.remoteAddress ?? '';
    if (method === 'OPTIONS' || isForOperators(path)) return this.budget.probeTerms(host);
    const peer = new Peer(socket);
    const isBetweenMembers = path.startsWith('/cluster/') || path.startsWith('/register-follower');
    if (isBetweenMembers && this.#isMember({ method, path, headers, peer, body: undefined })) {
      return this.budget.memberTerms;
    }
    const given = headers['grpc-metadata-token'] ?? headers['grpc-metadata-authorization'] ?? headers.authorization;
    const authorization = Array.isArray(given) ? given[0] : given;
    return this.budget.termsOf({ host, authorization, certificateName: peer.certificateName });
  }
}

function endsOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;
}

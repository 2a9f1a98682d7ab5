/**
 * Connects sockets and HTTP requests to the memory budget. Every request gets its reservation here, before any route
 * sees it.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type Budget, COSTS } from '../budget/budget.js';
import type { ConnectionSlot } from '../budget/connection-slot.js';
import { type Evictable, type EvictionCause, Reservation, type ReservationOptions } from '../budget/reservation.js';
import { SLICE_BYTES, writeInSlices } from '../budget/slices.js';
import { Peer } from './peer.js';
import type { HttpRequest } from './types.js';

const PROBE = /^\/(?:metrics|health|livez|readyz)(?:[/?]|$)/;
/** Bytes that a header's name or value takes besides its text. */
const FIELD_BYTES = 80;
/** Unsent output below this size is covered by the connection's fixed charge. */
const BACKLOG_BYTES_MIN = 16 * 1024;
const SOCKET_READ_BYTES = 64 * 1024;

const connectionSlots = new WeakMap<Socket, ConnectionSlot>();
const reservations = new WeakMap<IncomingMessage, HttpReservation>();

export function isProbePath(path: string): boolean {
  return PROBE.test(path);
}

export function connectionSlotOf(socket: Socket): ConnectionSlot | undefined {
  return connectionSlots.get(socket);
}

/**
 * Returns the request's memory reservation, or undefined where there is no budget, as for the web page mounted in an
 * application.
 */
export function reservationOf(incoming: IncomingMessage): Reservation | undefined {
  return reservations.get(incoming)?.reservation;
}

/** Sets how the request notifies its client of an eviction. Without a listener, the connection is closed. */
export function onEviction(incoming: IncomingMessage, listener: Evictable['evict'] | undefined): void {
  const known = reservations.get(incoming);
  if (known !== undefined) known.listener = listener;
}

/**
 * Charges the response's unsent bytes to the memory budget, plus `queuedBytes` that are not written to the socket yet.
 */
export function chargeUnread(outgoing: ServerResponse, queuedBytes = 0): void {
  const bytes = queuedBytes + outgoing.writableLength;
  reservationOf(outgoing.req)?.setUnread(bytes < BACKLOG_BYTES_MIN ? 0 : bytes);
}

/**
 * Ends a response with its body, and charges it until the client has read it. Calls `onProgress` as the client reads.
 */
export function endAndChargeUnread(outgoing: ServerResponse, body: string | Uint8Array, onProgress?: () => void): void {
  const finish = (last: string | Uint8Array): void => {
    outgoing.end(last);
    chargeUnread(outgoing);
  };
  if (typeof body === 'string' || body.length <= SLICE_BYTES) {
    finish(body);
    return;
  }
  const charge = (): void => {
    reservationOf(outgoing.req)?.setUnread(body.length);
    onProgress?.();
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

/**
 * Most bytes of a body that node:http takes while nobody reads it: a full buffer, and the rest of one read from the
 * socket.
 */
export function unreadBodyBytesMax({ headers, readableHighWaterMark }: IncomingMessage): number {
  const bytesMax = readableHighWaterMark + SOCKET_READ_BYTES;
  if (headers['transfer-encoding'] !== undefined) return bytesMax;
  return Math.min(Number(headers['content-length'] ?? 0), bytesMax);
}

class HttpReservation implements Evictable {
  reservation: Reservation | undefined;
  listener: Evictable['evict'] | undefined;
  readonly #outgoing: ServerResponse;

  constructor(outgoing: ServerResponse) {
    this.#outgoing = outgoing;
  }

  evict(reason: string, cause: EvictionCause): void {
    const outgoing = this.#outgoing;
    // A response that has begun stays in memory for as long as its connection is open.
    if (cause !== 'unread' && !outgoing.writableEnded) this.listener?.(reason, cause);
    if (cause === 'unread' || this.listener === undefined || outgoing.writableLength >= BACKLOG_BYTES_MIN) {
      outgoing.destroy();
    }
  }
}

export class HttpReservations {
  readonly budget: Budget;
  readonly #isMember: (request: HttpRequest) => boolean;
  /** Connection slots by local and remote address. A TLS socket exposes nothing else of its underlying TCP socket. */
  readonly #slotsByAddresses = new Map<string, ConnectionSlot>();

  constructor(budget: Budget, isMember: (request: HttpRequest) => boolean = () => false) {
    this.budget = budget;
    this.#isMember = isMember;
  }

  assignSlot(socket: Socket): void {
    const slot = this.budget.openConnectionSlot(socket.remoteAddress ?? '', () => socket.destroy());
    const ends = addressPairOf(socket);
    connectionSlots.set(socket, slot);
    this.#slotsByAddresses.set(ends, slot);
    socket.once('close', () => {
      if (this.#slotsByAddresses.get(ends) === slot) this.#slotsByAddresses.delete(ends);
      slot.release();
    });
  }

  assignTlsSlot(socket: Socket): void {
    const slot = this.#slotsByAddresses.get(addressPairOf(socket));
    if (slot !== undefined) connectionSlots.set(socket, slot);
  }

  /** Reserves memory for a request until its response closes. Returns the reason if the budget refuses. */
  admit(incoming: IncomingMessage, outgoing: ServerResponse): string | undefined {
    const { socket } = incoming;
    const held = new HttpReservation(outgoing);
    const reservation = this.open(socket, incoming, headBytesOf(incoming), held);
    if (typeof reservation === 'string') return reservation;

    held.reservation = reservation;
    reservations.set(incoming, held);
    // The listener runs before the one that begins the next pipelined request.
    outgoing.prependOnceListener('close', () => {
      reservation.release();
      connectionSlotOf(socket)?.markIdle();
      const isLeftOver = !incoming.complete || (incoming.isPaused() && !incoming.readableEnded);
      if (isLeftOver && socket.writable) this.#reserveUntilBodyEnds(socket, incoming);
    });
    return undefined;
  }

  /**
   * node:http keeps a request that got an early response, with all its headers, until the rest of its body has been
   * read.
   */
  #reserveUntilBodyEnds(socket: Socket, incoming: IncomingMessage): void {
    const reservation = Reservation.empty(this.reservationOptionsOf(socket, incoming), {
      evict: () => socket.destroy(),
    });
    const release = (): void => {
      socket.off('close', release);
      reservation.release();
    };
    socket.on('close', release);
    incoming.once('end', release);
    reservation.enter('waiting');
    reservation.keep(headBytesOf(incoming) + incoming.readableLength);
  }

  open(
    socket: Socket,
    request: Pick<IncomingMessage, 'method' | 'url' | 'headers'>,
    bytes: number,
    evictable: Evictable,
  ): Reservation | string {
    const options = this.reservationOptionsOf(socket, request);
    return connectionSlotOf(socket)?.use(options) ?? Reservation.open(options, bytes, evictable);
  }

  reservationOptionsOf(
    socket: Socket,
    request: Pick<IncomingMessage, 'method' | 'url' | 'headers'>,
  ): ReservationOptions {
    const { method = 'GET', url: path = '/', headers } = request;
    const host = socket.remoteAddress ?? '';
    if (method === 'OPTIONS' || isProbePath(path)) return this.budget.probeReservationOptions(host);

    const peer = new Peer(socket);
    const isBetweenMembers = path.startsWith('/cluster/') || path.startsWith('/register-follower');
    if (isBetweenMembers && this.#isMember({ method, path, headers, peer, body: undefined })) {
      return this.budget.memberReservationOptions;
    }

    const given = headers['grpc-metadata-token'] ?? headers['grpc-metadata-authorization'] ?? headers.authorization;
    const authorization = Array.isArray(given) ? given[0] : given;
    return this.budget.reservationOptionsOf({ host, authorization, certificateName: peer.certificateName });
  }
}

function addressPairOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;
}

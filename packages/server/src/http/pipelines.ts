/**
 * Serializes the requests on a connection. node:http dispatches pipelined requests concurrently and orders only the
 * responses, so a delete could overtake an earlier write. RFC 9112 9.3.2 allows concurrent processing only for safe
 * methods.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Reservation } from '../budget/reservation.js';
import { dropLaterRequests } from './partial-headers.js';
import { LINGER_MS } from './request-body.js';
import { type HttpReservations, headBytesOf, unreadBodyBytesMax } from './reservations.js';

/**
 * Maximum number of queued requests per connection. Beyond this limit, the server rejects the request and closes the
 * connection.
 */
export const PIPELINED_MAX = 128;

interface QueuedRequest {
  readonly outgoing: ServerResponse;
  readonly begin: () => void;
  readonly bytes: number;
}

interface Pipeline {
  isBusy: boolean;
  readonly waiting: QueuedRequest[];
  /** The memory reservation for the headers and bodies of the requests that wait, which node:http keeps too. */
  reservation: Reservation | undefined;
  /**
   * Releases the reserved memory. An eviction does not, because node:http keeps the requests until the socket has
   * closed.
   */
  release: () => void;
  bytes: number;
}

export class Pipelines {
  readonly #bySocket = new WeakMap<Socket, Pipeline>();
  readonly #reservations: HttpReservations;

  constructor(reservations: HttpReservations) {
    this.#reservations = reservations;
  }

  /**
   * Calls `begin` once all earlier requests on the connection have their responses. Calls `refuse` instead if too many
   * requests are queued.
   */
  enter(incoming: IncomingMessage, outgoing: ServerResponse, begin: () => void, refuse: () => void): void {
    const { socket } = incoming;
    const pipeline = this.#pipelineOf(socket);
    if (!socket.writable) {
      incoming.resume();
      dropLaterRequests(socket);
      return;
    }

    if (!pipeline.isBusy) {
      this.#run(socket, pipeline, { outgoing, begin, bytes: 0 });
      return;
    }

    socket.destroySoon = lingeringClose;
    const bytes = headBytesOf(incoming) + unreadBodyBytesMax(incoming);
    const isCharged = this.#charge(incoming, pipeline, bytes);
    const isOverLimit = pipeline.waiting.length >= PIPELINED_MAX;
    if (isCharged) pipeline.waiting.push({ outgoing, begin: isOverLimit ? refuse : begin, bytes });
    // The connection closes once the rejection is sent, so no later request needs to be kept.
    if (!isCharged || isOverLimit) dropLaterRequests(socket);
  }

  isBusy(socket: Socket): boolean {
    return this.#bySocket.get(socket)?.isBusy === true;
  }

  /**
   * Reserves memory for a queued request. If that fails, closes the connection, because an error response cannot
   * overtake earlier responses.
   */
  #charge(incoming: IncomingMessage, pipeline: Pipeline, bytes: number): boolean {
    const { socket } = incoming;
    if (socket.destroyed) return false;
    if (pipeline.reservation === undefined) {
      const reservation = Reservation.empty(this.#reservations.reservationOptionsOf(socket, incoming), {
        evict: () => socket.destroy(),
      });
      const unpin = reservation.pin();
      reservation.enter('standing');
      pipeline.reservation = reservation;
      pipeline.release = () => {
        unpin();
        reservation.release();
        pipeline.reservation = undefined;
      };
    }

    pipeline.bytes += bytes;
    return pipeline.reservation.keep(pipeline.bytes);
  }

  #pipelineOf(socket: Socket): Pipeline {
    const known = this.#bySocket.get(socket);
    if (known !== undefined) return known;
    const pipeline: Pipeline = { isBusy: false, waiting: [], reservation: undefined, release: () => {}, bytes: 0 };
    socket.once('close', () => pipeline.release());
    this.#bySocket.set(socket, pipeline);
    return pipeline;
  }

  #run(socket: Socket, pipeline: Pipeline, { outgoing, begin }: QueuedRequest): void {
    pipeline.isBusy = true;
    outgoing.once('close', () => {
      pipeline.isBusy = false;
      // A request that can get no response must not be carried out. Its charge stays until the socket has closed.
      if (!socket.writable) return;
      const next = pipeline.waiting.shift();
      pipeline.bytes -= next?.bytes ?? 0;
      if (pipeline.bytes > 0) pipeline.reservation?.keep(pipeline.bytes);
      else pipeline.release();
      if (next !== undefined) this.#run(socket, pipeline, next);
    });
    begin();
  }
}

/**
 * Replaces the way in which node:http closes after its last response. A client that pipelines may still be sending,
 * which would reset a closed socket and lose the responses that are on their way.
 */
function lingeringClose(this: Socket): void {
  this.end(() => setTimeout(() => this.destroy(), LINGER_MS).unref());
}

/**
 * Serializes the requests on a connection. node:http dispatches pipelined requests concurrently and orders only the responses, so a delete
 * could overtake an earlier write. RFC 9112 9.3.2 allows concurrent processing only for safe methods.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** Maximum number of queued requests per connection. Beyond this limit, the server rejects the request and closes the connection. */
export const PIPELINED_MAX = 128;

interface Waiting {
  readonly outgoing: ServerResponse;
  readonly begin: () => void;
}

interface Pipeline {
  isBusy: boolean;
  readonly waiting: Waiting[];
}

export class Pipelines {
  readonly #bySocket = new WeakMap<Socket, Pipeline>();

  /** Calls `begin` once all earlier requests on the connection are answered. Calls `refuse` instead if too many requests are queued. */
  enter({ socket }: IncomingMessage, outgoing: ServerResponse, begin: () => void, refuse: () => void): void {
    const pipeline = this.#of(socket);
    if (!pipeline.isBusy) this.#run(socket, pipeline, { outgoing, begin });
    else if (pipeline.waiting.length < PIPELINED_MAX) pipeline.waiting.push({ outgoing, begin });
    else if (pipeline.waiting.length === PIPELINED_MAX) pipeline.waiting.push({ outgoing, begin: refuse });
    // Otherwise the queue is over its limit, and its last request is already marked for rejection. Drop the new request, because the
    // connection closes once that rejection is sent.
  }

  #of(socket: Socket): Pipeline {
    const known = this.#bySocket.get(socket);
    if (known !== undefined) return known;
    const pipeline: Pipeline = { isBusy: false, waiting: [] };
    this.#bySocket.set(socket, pipeline);
    return pipeline;
  }

  #run(socket: Socket, pipeline: Pipeline, { outgoing, begin }: Waiting): void {
    pipeline.isBusy = true;
    outgoing.once('close', () => {
      pipeline.isBusy = false;
      const next = pipeline.waiting.shift();
      // Drop the queued requests if the connection has closed.
      if (next !== undefined && !socket.destroyed) this.#run(socket, pipeline, next);
    });
    begin();
  }
}

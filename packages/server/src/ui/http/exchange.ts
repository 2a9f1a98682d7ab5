/** One request for a call, and its response: JSON, an error, or server-sent events. */

import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { onAbort } from '@quorate/api';
import { onInputEnd } from '../../http/input-end.js';
import { readBody } from '../../http/request-body.js';
import { chargeUnread, endAndChargeUnread, onEviction, reservationOf } from '../../http/reservations.js';
import { CallError, callErrorOf } from '../common/errors.js';
import { parsedJson } from '../common/json.js';
import { encodeResult } from './result.js';

/**
 * Interval at which a stream's caller is authorized again and is sent an SSE comment, which keeps proxies from closing
 * the stream.
 */
const HEARTBEAT_MS = 5_000;
/** Maximum time for which a caller may leave a response unread, or keep sending a request after its response. */
export const STALLED_MS = 30_000;
/** Maximum bytes buffered for a stream. Only a call that does not wait for send() can reach this limit. */
const UNSENT_BYTES_MAX = 8 * 1024 * 1024;
/** Maximum number of arrays, objects and commas in a request body: three times what the longest list of keys needs. */
const BODY_PARTS_MAX = 20_000;

const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
} as const;

/** `no-transform` and `x-accel-buffering` keep compressing middleware and nginx from holding events back. */
const STREAM_HEADERS = {
  ...HEADERS,
  'cache-control': 'no-store, no-transform',
  connection: 'close',
  'content-type': 'text/event-stream',
  'x-accel-buffering': 'no',
} as const;

export const STOPPING: CallError = new CallError(503, 'stopped', 'this server is stopping');
const CALL_ENDED = new CallError(503, 'cancelled', 'the request has already finished or been cancelled');
const INTERNAL = new CallError(500, 'internal', 'internal error: see the server log for details');

/** Parses a request's body as JSON. Until then, the body stays off the heap. */
export type BodyParser = () => unknown;

export class PageExchange {
  readonly incoming: IncomingMessage;
  /** Resolves when the response has been sent, or the connection has closed. */
  readonly closed: Promise<void>;
  /** The error with which the exchange has ended. */
  error: CallError | undefined;
  /** True once a write has begun. An interruption then leaves its outcome unknown. */
  isWriting = false;
  readonly #outgoing: ServerResponse;
  readonly #onFault: (error: unknown) => void;
  readonly #abortController = new AbortController();
  #deadline: NodeJS.Timeout;
  #drained: Promise<void> | undefined;

  constructor(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    timeoutMs: number,
    onFault: (error: unknown) => void,
  ) {
    this.incoming = incoming;
    this.#outgoing = outgoing;
    this.#onFault = onFault;

    const onTimeout = (): void => this.interrupt(504, 'timeout', `the call took longer than ${timeoutMs} ms`);
    this.#deadline = setTimeout(onTimeout, timeoutMs).unref();
    onEviction(incoming, (reason) => {
      this.fail(new CallError(429, 'too-many-requests', reason, { retryAfterMs: 1000 }));
    });

    // A member's port allows half-closed connections, so a closed tab shows only as the end of the socket's input.
    const { socket } = incoming;
    const stopListening = onInputEnd(socket, () => void (this.isWriting || outgoing.destroy()));
    this.closed = new Promise((resolve) => {
      const close = (): void => {
        stopListening();
        socket.off('close', close);
        clearTimeout(this.#deadline);
        this.#abortController.abort(CALL_ENDED);
        resolve();
      };
      // A response that waits behind another on its connection gets no event when that connection closes.
      if (socket.destroyed) close();
      else for (const closing of [outgoing, socket]) closing.once('close', close);
    });
  }

  /** Aborted when nothing more can be sent. */
  get signal(): AbortSignal {
    return this.#abortController.signal;
  }

  async body(bytesMax: number): Promise<BodyParser> {
    const { incoming } = this;
    // A body parser of the application has read the body already.
    const given: unknown = incoming.readableEnded ? (incoming as { body?: unknown }).body : await this.#read(bytesMax);
    if (typeof given !== 'string' && !Buffer.isBuffer(given)) return () => given ?? {};
    return () => (given.length === 0 ? {} : parsedJson('the body', given.toString(), BODY_PARTS_MAX));
  }

  #read(bytesMax: number): Promise<Buffer> {
    const { incoming } = this;
    return new Promise((resolve, reject) => {
      const stopReading = readBody(incoming, this.#outgoing, { bytesMax }, (body) => {
        if (typeof body === 'string') {
          reject(new CallError(413, 'request-too-large', `the request body exceeds the limit of ${bytesMax} bytes`));
          return;
        }
        reservationOf(incoming)?.enter('working');
        resolve(body);
      });

      onAbort(this.signal, () => {
        stopReading();
        reject(CALL_ENDED);
      });
    });
  }

  respond(value: unknown): void {
    this.#finish(200, encodeResult(value ?? {}));
  }

  /** Ends the exchange with an error, unless it has ended already. */
  fail(cause: unknown): void {
    if (this.signal.aborted) return;
    const error = callErrorOf(cause) ?? INTERNAL;
    if (error === INTERNAL) this.#onFault(cause);
    this.error = error;
    const body = JSON.stringify(error.body);
    const { retryAfterMs } = error.extras;
    if (this.#outgoing.headersSent) this.#end(`event: error\ndata: ${body}\n\n`);
    else this.#finish(error.status, body, retryAfterMs ? { 'retry-after': `${Math.ceil(retryAfterMs / 1000)}` } : {});
  }

  /** Ends the exchange while its call still runs. */
  interrupt(status: number, code: string, message: string): void {
    this.fail(new CallError(status, code, message, this.isWriting ? { outcome: 'unknown' } : {}));
  }

  /** Sends the response as server-sent events. `reauthorize` throws if the caller may receive no more. */
  async stream(run: (send: (text: string) => Promise<void>) => Promise<void>, reauthorize?: () => void): Promise<void> {
    clearTimeout(this.#deadline);
    reservationOf(this.incoming)?.enter('standing');

    // Poll whether the application's server is closing: server.close() waits for every response, and emits no event
    // when it is called.
    const { server } = this.incoming.socket as { readonly server?: { readonly listening: boolean } };
    const isListening = (): boolean => server?.listening === true;
    const wasListening = isListening();
    const send = (text: string): Promise<void> => {
      try {
        if (wasListening && !isListening()) throw STOPPING;
        if (!this.signal.aborted) reauthorize?.();
      } catch (error) {
        this.fail(error);
      }
      return this.signal.aborted ? Promise.resolve() : this.#write(text);
    };

    const heartbeat = setInterval(() => void send(':\n\n'), HEARTBEAT_MS).unref();
    onAbort(this.signal, () => clearInterval(heartbeat));

    const running = run(send);
    // Delay the headers by one event loop iteration, so that invalid arguments can still set the HTTP status.
    const head = setImmediate(() => void send(':\n\n'));
    await running.finally(() => clearImmediate(head));
    await send(':\n\n');
    if (!this.signal.aborted) this.#end('');
  }

  #write(text: string): Promise<void> {
    const outgoing = this.#outgoing;
    if (!outgoing.headersSent) outgoing.writeHead(200, STREAM_HEADERS);
    if (outgoing.writableLength > UNSENT_BYTES_MAX) outgoing.destroy();
    else if (outgoing.write(text)) return Promise.resolve();
    chargeUnread(outgoing);

    this.#drained ??= new Promise((resolve) => {
      const stalled = setTimeout(() => outgoing.destroy(), STALLED_MS).unref();
      const done = (): void => {
        clearTimeout(stalled);
        this.#drained = undefined;
        resolve();
      };

      const stop = onAbort(this.signal, done);
      outgoing.once('drain', () => {
        chargeUnread(outgoing);
        stop();
        done();
      });
    });

    return this.#drained;
  }

  #finish(status: number, body: string | Buffer, headers: OutgoingHttpHeaders = {}): void {
    if (this.signal.aborted) return;
    const content = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
    this.#outgoing.writeHead(status, { ...HEADERS, ...content, ...headers });
    this.#end(body);
  }

  #end(body: string | Buffer): void {
    clearTimeout(this.#deadline);
    this.#deadline = setTimeout(() => this.#outgoing.destroy(), STALLED_MS).unref();
    // Convert to a Buffer, because a string would stay on the heap until the caller has read it.
    endAndChargeUnread(this.#outgoing, typeof body === 'string' ? Buffer.from(body) : body, () =>
      this.#deadline?.refresh(),
    );
    this.#abortController.abort(this.error ?? CALL_ENDED);
  }
}

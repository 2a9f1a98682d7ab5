/**
 * Serves the requests of an HTTP/2 connection that are not gRPC. Each becomes an HTTP/1.1 request on an in-memory
 * connection of its own to the node:http server. Every route, check, limit and timeout therefore exists once, and
 * applies to both protocols.
 *
 * A request for which the budget has no capacity gets status 503, and a response that is cut off resets its stream. A
 * whole response that the client has not read no longer counts as an open request. It waits in the gRPC server's
 * queues, under their limits on memory and time.
 */
import type { ClientRequest, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { HttpStream } from '@quorate/grpc/serving';
import onDemand from '../common/on-demand.cjs';
import { GatheredBytes } from './gathered-bytes.js';
import { coalesceChunks } from './input-throttle.js';
import { shareCertificate } from './peer.js';
import { StreamSocket } from './stream-socket.js';

export interface Http2RequestsOptions {
  readonly headerBytesMax: number;
  readonly serve: (socket: Socket) => void;
}

/** Number of requests that start in one event loop iteration. One read from a socket can bring thousands. */
const STARTS_PER_ITERATION = 32;
/** Bytes of a body that may wait for a write before the stream pauses. */
const WAITING_BYTES_MAX = 16 * 1024;
/** Headers that HTTP/2 forbids (RFC 9113 8.2.2). */
const CONNECTION_HEADERS: ReadonlySet<string> = new Set(['connection', 'keep-alive', 'transfer-encoding']);
/**
 * node:http's client would turn `delete` into DELETE and an empty method into GET, past a proxy's rules for those
 * methods.
 */
const METHOD = /^[A-Z-]+$/;

export class Http2Requests {
  readonly #options: Http2RequestsOptions;
  readonly #waiting: Map<HttpStream, Socket> = new Map();
  #isScheduled = false;

  constructor(options: Http2RequestsOptions) {
    this.#options = options;
  }

  /** Serves a request that arrived on the TLS connection `socket`. */
  accept(stream: HttpStream, socket: Socket): void {
    this.#waiting.set(stream, socket);
    stream.onCancel(() => this.#waiting.delete(stream));
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      let started = 0;
      for (const [stream, socket] of this.#waiting) {
        this.#waiting.delete(stream);
        this.#start(stream, socket);
        if (++started === STARTS_PER_ITERATION) break;
      }
      this.#schedule();
    });
  }

  #start(stream: HttpStream, socket: Socket): void {
    const head = headOf(stream, this.#options.headerBytesMax);
    if (head === undefined) return respondEmpty(stream, 431);
    if (!METHOD.test(head.method)) return respondEmpty(stream, 400);

    const [clientSide, serverSide] = StreamSocket.pair(socket);
    let request: ClientRequest;
    try {
      request = onDemand.http().request({ ...head, setHost: false, createConnection: () => clientSide });
    } catch {
      // node:http refuses a method, path or header that HTTP/1.1 cannot carry.
      return respondEmpty(stream, 400);
    }

    coalesceChunks(serverSide);
    shareCertificate(socket, serverSide as unknown as Socket);
    this.#options.serve(serverSide as unknown as Socket);

    stream.onCancel(() => {
      clientSide.destroy();
      serverSide.destroy();
    });
    request.on('error', () => relayFailure(stream, serverSide));
    request.on('continue', () => stream.respond(100));
    request.on('response', (response) => relayResponse(response, stream, serverSide));

    request.flushHeaders();
    relayBody(stream, request);
  }
}

interface Head {
  readonly method: string;
  readonly path: string;
  /** Alternating names and values. */
  readonly headers: string[];
}

/** Translates the headers to HTTP/1.1 (RFC 9113 8.3.1). Returns undefined if they exceed `bytesMax`. */
function headOf({ fields, hasBody }: HttpStream, bytesMax: number): Head | undefined {
  const pseudo = new Map<string, string>();
  const headers = ['connection', 'close'];
  let bytes = 0;
  let hasLength = false;
  for (let at = 0; at < fields.length; at += 2) {
    const [name, value] = [fields[at] as string, fields[at + 1] as string];
    bytes += name.length + value.length;
    if (bytes > bytesMax) return undefined;
    hasLength ||= name === 'content-length';
    if (name.startsWith(':')) pseudo.set(name, value);
    else if (name !== 'host' || !pseudo.has(':authority')) headers.push(name, value);
    if (name === ':authority') headers.push('host', value);
  }

  // Every body is delimited, so that none of its bytes can pass for another request.
  if (!hasLength) headers.push(...(hasBody ? ['transfer-encoding', 'chunked'] : ['content-length', '0']));
  return { method: pseudo.get(':method') ?? '', path: pseudo.get(':path') ?? '', headers };
}

/**
 * Keeps one write under way, and merges the frames that arrive meanwhile, because each write costs several objects
 * whatever its size.
 */
function relayBody(stream: HttpStream, request: ClientRequest): void {
  const waiting = new GatheredBytes();
  let isWriting = false;
  const write = (): void => {
    isWriting = waiting.length > 0;
    if (!isWriting) return;
    request.write(waiting.take(), (error) => {
      if (error) return;
      write();
      stream.resume();
    });
  };

  stream.read(
    (bytes) => {
      waiting.push(bytes);
      if (!isWriting) write();
      else if (waiting.length >= WAITING_BYTES_MAX) stream.pause();
    },
    () => request.end(waiting.take()),
  );
}

function relayResponse(response: IncomingMessage, stream: HttpStream, serverSide: StreamSocket): void {
  const { statusCode = 500, rawHeaders } = response;
  const fields: [string, string][] = [];
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] as string).toLowerCase();
    if (!CONNECTION_HEADERS.has(name)) fields.push([name, rawHeaders[at + 1] as string]);
  }

  stream.respond(statusCode, fields);
  stream.onDrain(() => response.resume());
  // Once the server has written everything, the stream takes the rest, so that its timeout for unread responses
  // applies.
  serverSide.once('close', () => response.resume());
  response.on('data', (bytes: Buffer) => void (stream.write(bytes) || serverSide.destroyed || response.pause()));
  response.on('end', () => stream.end());
  response.on('error', () => stream.abort());
}

/**
 * node:http destroys the connection of a request that it cannot parse, which loses its error response. Send that status
 * on the stream instead.
 */
function relayFailure(stream: HttpStream, serverSide: StreamSocket): void {
  const error: NodeJS.ErrnoException | null = serverSide.errored;
  const code = error?.code ?? '';
  if (code.startsWith('HPE_')) respondEmpty(stream, code === 'HPE_HEADER_OVERFLOW' ? 431 : 400);
  else stream.abort();
}

function respondEmpty(stream: HttpStream, status: number): void {
  stream.respond(status);
  stream.end();
}

/**
 * Detects each connection's protocol from its first bytes and dispatches it. HTTP/1.1 starts on a fast parser for
 * simple requests (plain-connection.ts), and falls back to node:http at the first request that this parser cannot
 * handle. See docs/internals/decisions/one-request-at-a-time.md.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { HttpHandler } from '@quorate/grpc/serving';
import type { TlsAcceptor } from '@quorate/io/tls';
import onDemand from '../common/on-demand.cjs';
import { detectProtocol } from './detect-protocol.js';
import { Http2Requests } from './http2-requests.js';
import { coalesceChunks, TlsRecordThrottle, throttleEnd, throttleParsing } from './input-throttle.js';
import { chargePartialHeaders, releasePartialHeaders } from './partial-headers.js';
import { Pipelines } from './pipelines.js';
import { PlainConnection, type PlainConnectionDependencies } from './plain-connection.js';
import { unreadBodyBytesMax } from './reservations.js';

export interface ConnectionsDependencies extends PlainConnectionDependencies {
  /** Called for each request from node:http, once all earlier requests on the same connection have their responses. */
  onRequest(incoming: IncomingMessage, outgoing: ServerResponse): void;
  /** Called instead of onRequest() when too many requests wait on the connection. */
  onOverflow(incoming: IncomingMessage, outgoing: ServerResponse): void;
}

/**
 * Serves an HTTP/2 connection. `head` is the data read so far. Over TLS, `onHttp` takes the requests that are not gRPC.
 */
export type Http2Listener = (socket: Socket, head: Buffer, onHttp: HttpHandler | undefined) => void;

const HEADER_BYTES_MAX = 16 * 1024;
const HEADERS_TIMEOUT_MS = 10_000;

export class HttpConnections {
  /** The node:http server. HttpServer must handle its `connection` event by calling serve(). */
  readonly server: Server;
  /** Number of open connections. */
  count = 0;
  readonly #deps: ConnectionsDependencies;
  readonly #http2: Http2Listener | undefined;
  readonly #http2Requests: Http2Requests;
  /** node:http's original `connection` listener. */
  readonly #serveByNode: (socket: Socket) => void;
  readonly #fastConnections: Set<PlainConnection> = new Set();
  /**
   * Connections that have not sent a request yet. Tracked here because node:http does not close them as idle at
   * shutdown.
   */
  readonly #unusedSockets: Set<Socket> = new Set();
  readonly #pipelines: Pipelines;
  readonly #tlsThrottle = new TlsRecordThrottle();

  constructor(deps: ConnectionsDependencies, http2: Http2Listener | undefined) {
    this.#deps = deps;
    this.#http2 = http2;
    this.#pipelines = new Pipelines(deps.claims);

    this.server = onDemand.http().createServer({
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: HEADERS_TIMEOUT_MS,
      // Disable node:http's timeout: gateway streams must stay open, and exchange.ts enforces a deadline on all other
      // requests.
      requestTimeout: 0,
      // `idleMs` is the advertised keep-alive timeout plus a margin of less than a second (KEEP_ALIVE_MARGIN_MS). The
      // margin does not appear in the Keep-Alive header, because node:http rounds that header down to whole seconds.
      keepAliveTimeout: deps.idleMs,
      noDelay: true,
      // #enter() checks the Host header instead, within the pipelining limit. node:http would queue its own 400
      // responses without a bound.
      requireHostHeader: false,
    });
    allowHalfOpen(this.server);

    const [serve] = this.server.listeners('connection') as ((this: Server, socket: Socket) => void)[];
    const serveWhole = (socket: Socket): void => serve?.call(this.server, socket);
    this.#serveByNode = (socket) => {
      serveWhole(socket);
      throttleParsing(socket);
      chargePartialHeaders(socket, deps.claims, () => this.#pipelines.isBusy(socket));
    };
    this.#http2Requests = new Http2Requests({
      headerBytesMax: HEADER_BYTES_MAX,
      serve: serveWhole,
    });

    this.server.removeAllListeners('connection');
    this.server.on('request', (incoming, outgoing) => this.#enter(incoming, outgoing));
    // Defer `100 Continue` until the exchange starts reading the body.
    this.server.on('checkContinue', (incoming, outgoing) => this.#enter(incoming, outgoing));
    this.server.on('checkExpectation', (incoming, outgoing) => this.#enter(incoming, outgoing, false));
  }

  /**
   * Serves a new connection. Set `isNodeOnly` to serve it with node:http only, without the fast parser or HTTP/2. If
   * the client starts a TLS handshake, the socket is passed to `tls`.
   */
  serve(socket: Socket, isNodeOnly: boolean, tls?: TlsAcceptor): void {
    this.count += 1;
    this.#unusedSockets.add(socket);
    socket.once('close', () => {
      this.count -= 1;
      this.#unusedSockets.delete(socket);
    });
    this.#read(socket, isNodeOnly, tls);
  }

  /**
   * Serves a TLS socket. Does not increase the connection count, because serve() has already counted the underlying TCP
   * connection.
   */
  serveSecure(socket: Socket, isNodeOnly: boolean): void {
    this.#unusedSockets.add(socket);
    socket.once('close', () => this.#unusedSockets.delete(socket));
    this.#read(socket, isNodeOnly, undefined);
  }

  #read(socket: Socket, isNodeOnly: boolean, tls: TlsAcceptor | undefined): void {
    coalesceChunks(socket);
    throttleEnd(socket);
    if ('encrypted' in socket) this.#tlsThrottle.add(socket);
    if (isNodeOnly && tls === undefined) {
      this.#serveByNode(socket);
      return;
    }

    detectProtocol(socket, HEADERS_TIMEOUT_MS, (protocol, head) => {
      if (protocol === 'tls' && tls !== undefined) {
        socket.unshift(head);
        tls.accept(socket);
      } else if (isNodeOnly) {
        socket.unshift(head);
        this.#serveByNode(socket);
      } else {
        this.#unusedSockets.delete(socket);
        if (protocol === 'http2' && this.#http2 !== undefined) this.#http2(socket, head, this.#httpHandler(socket));
        else this.#serveFastPath(socket, head);
      }
    });
  }

  /**
   * Without TLS, HTTP/2 serves only gRPC, as in etcd: no protocol is negotiated there, so other clients speak HTTP/1.1.
   */
  #httpHandler(socket: Socket): HttpHandler | undefined {
    return 'encrypted' in socket ? (stream) => this.#http2Requests.accept(stream, socket) : undefined;
  }

  #serveFastPath(socket: Socket, head: Buffer): void {
    const connection = new PlainConnection(this.#deps, socket, (isOpen) => {
      this.#fastConnections.delete(connection);
      if (!isOpen) return;
      this.#unusedSockets.add(socket);
      this.#serveByNode(socket);
    });
    this.#fastConnections.add(connection);
    connection.begin(head);
  }

  #enter(incoming: IncomingMessage, outgoing: ServerResponse, isExpectationKnown = true): void {
    releasePartialHeaders(incoming.socket);
    // The parser finishes its chunk after an eviction, which has dropped some of the headers.
    if (incoming.socket.destroyed) return;
    if (unreadBodyBytesMax(incoming) > 0) coalesceChunks(incoming);
    const begin = (): void => {
      this.#unusedSockets.delete(incoming.socket);
      const lacksHost = incoming.httpVersion === '1.1' && incoming.headers.host === undefined;
      if (lacksHost || !isExpectationKnown) outgoing.writeHead(lacksHost ? 400 : 417, { connection: 'close' }).end();
      else this.#deps.onRequest(incoming, outgoing);
    };
    this.#pipelines.enter(incoming, outgoing, begin, () => this.#deps.onOverflow(incoming, outgoing));
  }

  closeIdle(): void {
    this.server.close();
    for (const socket of this.#unusedSockets) socket.destroy();
    for (const connection of this.#fastConnections) connection.closeIfIdle();
  }

  destroy(): void {
    this.server.closeAllConnections();
    for (const connection of this.#fastConnections) connection.destroy();
  }
}

/**
 * Sets the undocumented `httpAllowHalfOpen`, so that a client that half-closes after sending its request still gets the
 * response.
 */
function allowHalfOpen(server: Server): void {
  (server as Server & { httpAllowHalfOpen: boolean }).httpAllowHalfOpen = true;
}

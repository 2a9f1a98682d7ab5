/**
 * The HTTP server. It enforces timeouts, limits the bodies, requests and connections, and shuts down gracefully. The
 * code that reads from the sockets is in connections.ts.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { type AddressInfo, Server as NetServer, type Socket } from 'node:net';
import { waitAtMost } from '@quorate/io/node';
import type { TlsAcceptor, TlsAcceptorOptions } from '@quorate/io/tls';
import { REFUSAL_TRAILER, type RefusalCode } from '@quorate/proto/refusals';
import { listenAtHost } from '@quorate/transport/tcp';
import { Budget } from '../budget/budget.js';
import { type Address, formatAddress, parseAddress } from '../config/address.js';
import { type ConnectionsDependencies, type Http2Listener, HttpConnections } from './connections.js';
import { Deadlines } from './deadlines.js';
import { EarlyResponses, type ForeignListener, originForm } from './early-responses.js';
import { type Exchange, NodeExchange } from './exchange.js';
import { isBrowser, OwnHosts } from './own-hosts.js';
import { cacheRemoteAddress, keepCertificate } from './peer.js';
import { headersOf, type PlainFields } from './plain-request.js';
import { HttpReservations } from './reservations.js';
import * as responses from './responses.js';
import type { HttpRequest, HttpResponse, RequestHandler } from './types.js';

export interface HttpTlsOptions {
  /** Creates the TLS acceptor for one listen address. */
  accept(options: Pick<TlsAcceptorOptions, 'handshakeTimeoutMs' | 'chooseProtocol' | 'onSecure'>): TlsAcceptor;
  /** Whether the common name in a client's certificate is treated as a user name. */
  readonly namesUsers: boolean;
}

/** The paths and protocols served on a listen address. Default: all paths, in plaintext. */
export interface ListenerOptions {
  /** Returns whether a path is served. By default, all paths are served. */
  readonly serves?: ((path: string) => boolean) | undefined;
  /** Whether connections with TLS are served. Needs HttpServerOptions.tls. */
  readonly tls?: boolean;
  /** Returns whether a path is served over plaintext. Defaults to `serves`. */
  readonly servesPlainly?: ((path: string) => boolean) | undefined;
}

/** `response` is undefined if the client disconnected before it. */
export type ExchangeListener = (exchange: Exchange, response: HttpResponse | undefined, milliseconds: number) => void;

export interface HttpServerOptions {
  readonly bodyBytesMax: number;
  /** Request timeout in milliseconds. A request that times out gets status 504. */
  readonly httpTimeoutMs: number;
  /** Timeout for write requests in milliseconds, capped at `httpTimeoutMs`. */
  readonly writeTimeoutMs: number;
  /** Maximum number of concurrent key requests. */
  readonly requestsMax: number;
  readonly connectionsMax: number;
  /**
   * The budget that the server shares with other protocols. It replaces `requestsMax` and `connectionsMax`. @internal
   */
  readonly budget?: Budget | undefined;
  /** Whether a request proves that it comes from another member. @internal */
  readonly isMember?: ((request: HttpRequest) => boolean) | undefined;
  /**
   * Milliseconds until an idle connection is closed. Default: 75 s. That is longer than the usual 60 s of a proxy, so
   * that the proxy closes the connection first.
   */
  readonly keepAliveMs?: number;
  /** If this option is unset, HTTP/2 is rejected as a malformed request. */
  readonly http2?: Http2Listener;
  /** Whether `http2` takes connections now. Only then does a TLS client that also offers HTTP/1.1 get HTTP/2. */
  readonly isHttp2Ready?: () => boolean;
  /**
   * Called before the API handler. If this function returns true, it has taken over the request. It must then also
   * handle `Expect: 100-continue` itself.
   */
  readonly gateway?: (incoming: IncomingMessage, outgoing: ServerResponse) => boolean;
  /** Like `gateway`, but called before the checks of `Origin` and `Host`, because the web page has stricter ones. */
  readonly page?: (incoming: IncomingMessage, outgoing: ServerResponse) => boolean;
  /** Called with the result of every request. The status is 0 if the client disconnected before the response. */
  readonly observe?: (method: string, path: string, status: number, seconds: number) => void;
  /** Called at the end of every request of the API handler. @internal */
  readonly onExchange?: ExchangeListener | undefined;
  readonly onForeign?: ForeignListener | undefined;
  readonly onFault?: (error: unknown) => void;
  /** The TLS configuration. If it is unset, TLS connections are rejected. */
  readonly tls?: HttpTlsOptions | undefined;
  /**
   * Extra names allowed in the `Host` header, or `*` for any. If unset, the header is checked only for browser
   * requests.
   */
  readonly hosts?: readonly string[] | undefined;
  /** Allowed CORS origins besides the server's own, or `*` for any. Default: none. */
  readonly origins?: readonly string[];
}

const KEEP_ALIVE_MS = 75_000;
/**
 * An idle connection stays open this much longer than the Keep-Alive header announces, so that a last-moment request is
 * still served.
 *
 * Keep the margin under one second. node:http computes the header from the timeout plus this margin, rounded down to
 * whole seconds. A larger margin would therefore show up in the header.
 */
const KEEP_ALIVE_MARGIN_MS = 900;
const CHECK_TARGET = /^\/cluster\/check(?:\?|$)/;
/** Idle time before TCP keepalive probes start. */
const TCP_KEEP_ALIVE_MS = 30_000;
/** TLS handshake timeout, as in etcd. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * The paths and protocols that a connection may use. They come from the options of the listener that accepted it (see
 * ListenerOptions).
 */
interface ListenerRules {
  readonly serves: ((path: string) => boolean) | undefined;
  /** The response to send for a path that `serves` rejects. */
  readonly refusal: HttpResponse;
  readonly tls: TlsAcceptor | undefined;
}

export class HttpServer implements ConnectionsDependencies {
  /** This limit and `requestsMax` may change while the server runs. */
  bodyBytesMax: number;
  /** Reserves memory and connection slots in the budget. @internal */
  readonly claims: HttpReservations;
  readonly httpTimeoutMs: number;
  readonly keepAliveMs: number;
  readonly idleMs: number;
  closing = false;
  readonly #handler: RequestHandler;
  readonly #hosts: OwnHosts;
  readonly #earlyResponses: EarlyResponses;
  readonly #options: HttpServerOptions;
  readonly #connections: HttpConnections;
  readonly #readDeadlines: Deadlines;
  readonly #writeDeadlines: Deadlines;
  /** Listening sockets other than the first one, which the node:http server owns. */
  readonly #extraListeners: NetServer[] = [];
  /** Access rules for each connection that is restricted to certain paths. */
  readonly #rulesBySocket: WeakMap<Socket, ListenerRules> = new WeakMap();
  /** Connection rules for the first listening socket, which the node:http server owns. */
  #firstListenerRules: ListenerRules | undefined;
  readonly #acceptors: TlsAcceptor[] = [];

  constructor(handler: RequestHandler, options: HttpServerOptions) {
    this.#handler = handler;
    this.#options = options;
    this.bodyBytesMax = options.bodyBytesMax;
    const { budget = new Budget({ ...options, receiveTimeoutMs: options.httpTimeoutMs }) } = options;
    this.claims = new HttpReservations(budget, options.isMember);

    this.httpTimeoutMs = options.httpTimeoutMs;
    this.keepAliveMs = options.keepAliveMs ?? KEEP_ALIVE_MS;
    this.idleMs = this.keepAliveMs + KEEP_ALIVE_MARGIN_MS;

    const { origins = [], hosts = origins.includes('*') ? ['*'] : undefined } = options;
    this.#hosts = new OwnHosts(hosts, () => handler.advertisedAddresses());
    this.#earlyResponses = new EarlyResponses(origins, this.#hosts, options.onForeign);

    this.#readDeadlines = new Deadlines(options.httpTimeoutMs, monotonicMs);
    this.#writeDeadlines = new Deadlines(Math.min(options.httpTimeoutMs, options.writeTimeoutMs), monotonicMs);
    this.#connections = new HttpConnections(this, options.http2);
    this.#connections.server.on('connection', (socket) => this.#onConnection(socket, this.#firstListenerRules));
  }

  get requestsMax(): number {
    return this.claims.budget.requests.limit;
  }

  set requestsMax(limit: number) {
    this.claims.budget.requests.limit = limit;
  }

  /**
   * Adds a listener and resolves with the bound address; port 0 picks a free port. Passing a function is shorthand for
   * `{ serves }`.
   */
  async listen(address: string, offer: ListenerOptions | ((path: string) => boolean) = {}): Promise<Address> {
    const { host, port } = parseAddress(address) ?? { host: address, port: 0 };
    const { server } = this.#connections;
    const rules = this.#rulesOf(typeof offer === 'function' ? { serves: offer } : offer);
    if (!server.listening) this.#firstListenerRules = rules;
    const create = (): NetServer => (server.listening ? this.#createExtraListener(rules) : server);
    const listening = await listenAtHost(create, { host, port });
    for (const listener of listening.servers) {
      if (listener !== server) this.#extraListeners.push(listener);
      listener.on('error', (error) => this.onFault(error));
    }
    return { host, port: listening.port };
  }

  /** The IP address and port of each listener. @internal */
  get bound(): readonly string[] {
    const addresses = [this.#connections.server, ...this.#extraListeners].map((one) => one.address() as AddressInfo);
    return addresses.map(({ address: host, port }) => formatAddress({ host, port }));
  }

  #createExtraListener(rules: ListenerRules | undefined): NetServer {
    return new NetServer({ noDelay: true, allowHalfOpen: true }, (socket) => this.#onConnection(socket, rules));
  }

  /** Builds a listener's rules. Returns undefined for an unrestricted plaintext listener. */
  #rulesOf({ serves, servesPlainly = serves, tls: isSecure = false }: ListenerOptions): ListenerRules | undefined {
    const { tls } = this.#options;
    if (!isSecure || tls === undefined) {
      return serves && { serves, refusal: responses.PAGE_NOT_FOUND, tls: undefined };
    }

    const secure: ListenerRules = { serves, refusal: responses.PAGE_NOT_FOUND, tls: undefined };
    const acceptor = tls.accept({
      handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
      chooseProtocol: (offered) => this.#protocolOf(offered, serves === undefined),
      onSecure: (socket, { name, isMember }) => {
        cacheRemoteAddress(socket);
        this.claims.assignTlsSlot(socket);
        keepCertificate(socket, { name: tls.namesUsers ? name : undefined, isMember });
        if (serves !== undefined) this.#rulesBySocket.set(socket, secure);
        this.#connections.serveSecure(socket, serves !== undefined);
      },
    });
    this.#acceptors.push(acceptor);

    const refusal = servesPlainly === serves ? responses.PAGE_NOT_FOUND : responses.HTTPS_ONLY;
    return { serves: servesPlainly, refusal, tls: acceptor };
  }

  /**
   * Prefers HTTP/2, as etcd does, because a proxy offers both protocols and gRPC needs HTTP/2. Prefers HTTP/1.1 where
   * and when no gRPC is served, so that probes reach a member that is still starting.
   */
  #protocolOf(offered: readonly string[], servesAll: boolean): string | undefined {
    const isReady = servesAll && this.#options.isHttp2Ready?.() === true;
    return (isReady ? ['h2', 'http/1.1'] : ['http/1.1', 'h2']).find((protocol) => offered.includes(protocol));
  }

  readsBody(method: string, path: string): boolean {
    return this.#handler.readsBody(method, path);
  }

  timeoutCause(): string | undefined {
    return this.#handler.timeoutCause?.();
  }

  handle(request: HttpRequest): Promise<HttpResponse> | HttpResponse {
    return this.#handler.handle(request);
  }

  isServedHost({ host, text }: PlainFields): boolean {
    return this.#hosts.isServed(host, () => isBrowser(headersOf(text)));
  }

  onFault(error: unknown): void {
    this.#options.onFault?.(error);
  }

  onEnd(exchange: Exchange, status: number, response?: HttpResponse): void {
    (exchange.isWrite ? this.#writeDeadlines : this.#readDeadlines).remove(exchange);
    const milliseconds = performance.now() - exchange.startedAtMs;
    this.#options.observe?.(exchange.method, exchange.path, status, milliseconds / 1000);
    this.#options.onExchange?.(exchange, response, milliseconds);
  }

  /**
   * Stops listening, and resolves when every request has its response and every connection is closed.
   *
   * The server lets clients close first: responses carry `connection: close`, and idle connections stay open for up to
   * `lingerMs`. If the server closed first, a client that was just sending a request would never learn the outcome.
   */
  async drain(lingerMs = 0): Promise<void> {
    this.closing = true;
    // Use net.Server's close(), because http.Server's close() would also drop idle connections immediately.
    const closed = Promise.all(
      [this.#connections.server, ...this.#extraListeners].map(
        (listener) => new Promise<void>((resolve) => void NetServer.prototype.close.call(listener, () => resolve())),
      ),
    );
    if (lingerMs > 0 && this.#connections.count > 0) await waitAtMost(lingerMs, closed);
    this.#connections.closeIdle();
    for (const acceptor of this.#acceptors) acceptor.close();
    await closed;
    this.#readDeadlines.stop();
    this.#writeDeadlines.stop();
  }

  /** Closes all connections, even those with requests in flight. */
  destroyConnections(): void {
    this.#connections.destroy();
  }

  #onConnection(socket: Socket, rules: ListenerRules | undefined): void {
    this.claims.assignSlot(socket);
    cacheRemoteAddress(socket);
    socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
    const isLimited = rules?.serves !== undefined;
    if (rules !== undefined && isLimited) this.#rulesBySocket.set(socket, rules);
    this.#connections.serve(socket, isLimited, rules?.tls);
  }

  onRequest(incoming: IncomingMessage, outgoing: ServerResponse): void {
    incoming.url = originForm(incoming.url ?? '/');
    const refusal = this.claims.admit(incoming, outgoing);
    if (refusal !== undefined) {
      outgoing.setHeader(REFUSAL_TRAILER, 'NoRoom' satisfies RefusalCode);
      new NodeExchange(this, incoming, outgoing).rejectAsBusy(refusal);
      return;
    }

    const rules = this.#rulesBySocket.get(incoming.socket);
    const isServed = rules?.serves?.(incoming.url) ?? true;
    // A port for metrics is often open to more machines than the client port, so it must not let them guess passwords,
    // or lock users out.
    if (rules !== undefined) incoming.headers.authorization = undefined;

    if (isServed && this.#options.page?.(incoming, outgoing) === true) return;
    const response = isServed ? this.#earlyResponses.find(incoming, outgoing) : rules?.refusal;
    if (response !== undefined) this.#respond(incoming, outgoing, response);
    else if (this.#options.gateway?.(incoming, outgoing) !== true) {
      this.exchange(new NodeExchange(this, incoming, outgoing));
    }
  }

  onOverflow(incoming: IncomingMessage, outgoing: ServerResponse): void {
    this.#respond(incoming, outgoing, responses.TOO_MANY_PIPELINED);
  }

  #respond(incoming: IncomingMessage, outgoing: ServerResponse, response: HttpResponse): void {
    new NodeExchange(this, incoming, outgoing).refuse(response);
  }

  exchange(exchange: Exchange): void {
    // Only key requests count towards the limit on requests. Operators need the other routes most under overload.
    const refusal = exchange.path.startsWith('/key') ? exchange.reservation?.takeRequestSlot() : undefined;
    if (refusal !== undefined) {
      exchange.refuse(responses.busy(refusal));
      return;
    }
    // `POST /cluster/check` gets no deadline, because it lasts until all members have hashed their state. It has its
    // own timeouts for a lost leader and for silent members.
    const isCheck = exchange.method === 'POST' && CHECK_TARGET.test(exchange.path);
    if (!isCheck) (exchange.isWrite ? this.#writeDeadlines : this.#readDeadlines).add(exchange);
    exchange.start();
  }
}

function monotonicMs(): number {
  return performance.now();
}

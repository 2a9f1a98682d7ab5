/**
 * Connections between members over TLS. Each side presents its certificate and checks that of the other.
 *
 * While a cluster migrates to TLS (`plain: 'allowed'`), members also accept plain connections, and fall back to plain
 * TCP after a failed handshake. With `schemes`, a peer whose URL is https gets no such fallback.
 */
import { isIP, type Server, type Socket } from 'node:net';
import { connect } from 'node:tls';
import { clearTimer, LogRateLimiter, realSetTimeout } from '@quorate/io/node';
import {
  REVOKED,
  RevocableConnections,
  TlsAcceptor,
  type TlsCredentials,
  tlsReason,
  verifyServer,
} from '@quorate/io/tls';
import type { JoinToken } from './join-token.js';
import { TCP_LIMITS } from './limits.js';
import type { PeerSchemes } from './peer-schemes.js';
import { dialSocket, lookupOf, parseAddress, resetIfSelfConnected, socketServer, type Transport } from './sockets.js';

/**
 * Maximum number of concurrent handshakes. A limit is needed although there are few peers, because anyone can connect
 * to the port.
 */
const HANDSHAKES_MAX = 32;
/** First byte of a TLS connection: the record type of a handshake. */
const TLS_HANDSHAKE = 0x16;

export interface TlsTransportEvents {
  /** An inbound connection from `remote` (host:port) was rejected. */
  refused(remote: string, reason: string): void;
  /** An outbound connection to `address` failed because either side's certificate was rejected. */
  failed(address: string, reason: string): void;
}

/** The error of a dialled connection that this member has ended because of the server's certificate. */
class Refusal extends Error {}

export class TlsTransport implements Transport {
  readonly isSecure = true;
  readonly token: JoinToken | undefined;
  readonly schemes: PeerSchemes | undefined;
  readonly #credentials: TlsCredentials;
  readonly #events: TlsTransportEvents;
  readonly #acceptors: TlsAcceptor[] = [];
  /** Inbound connections that are still in the handshake. */
  readonly #handshaking = new Set<Socket>();
  /**
   * Addresses whose TLS handshake has just failed while plain TCP is allowed. The next connection to such an address
   * falls back to plain TCP.
   */
  readonly #plainFallbacks = new Set<string>();
  readonly #outboundConnections: RevocableConnections;
  readonly #logLimiter = new LogRateLimiter(() => performance.now());

  constructor(credentials: TlsCredentials, events: TlsTransportEvents, token?: JoinToken, schemes?: PeerSchemes) {
    this.schemes = schemes;
    this.token = token;
    this.#credentials = credentials;
    this.#events = events;
    this.#outboundConnections = new RevocableConnections({ credentials }, (socket) =>
      socket.destroy(new Refusal(REVOKED)),
    );
  }

  dial(address: string, ip?: string): Socket {
    const { options, clientContext } = this.#credentials;
    const mayFallBack = options.plain === 'allowed' && this.schemes?.at(address) !== 'https';
    // A failed TLS handshake by IP address must not make the next dial by host name fall back to plain TCP, nor the
    // reverse.
    const route = `${address} ${ip ?? ''}`;
    if (mayFallBack && this.#plainFallbacks.has(route)) {
      const socket = dialSocket(address, ip);
      socket.once('close', () => this.#plainFallbacks.delete(route));
      return socket;
    }

    const { host, port } = parseAddress(address);
    const socket = connect({
      lookup: lookupOf(ip),
      host,
      port,
      // Send SNI only for host names, because SNI does not allow IP addresses.
      ...(isIP(host) === 0 && { servername: host }),
      secureContext: clientContext,
      rejectUnauthorized: options.verifyServers ?? true,
    });
    socket.setNoDelay(true);

    socket.once('secureConnect', () => {
      const verified = verifyServer(socket, { credentials: this.#credentials });
      if (typeof verified === 'string') socket.destroy(new Refusal(verified));
      else this.#outboundConnections.add(socket, verified.revocationIds);
    });

    let isConnected = false;
    socket.once('connect', () => {
      isConnected = true;
      resetIfSelfConnected(socket, address);
    });
    socket.once('error', (error) => {
      const isRefused = error instanceof Refusal;
      if (!isConnected || (socket.authorized && !isRefused)) return;
      if (mayFallBack && !isRefused) this.#plainFallbacks.add(route);
      // Report the error even if plain TCP still works, because the same error will break the connection when TLS
      // becomes mandatory.
      const reason = tlsReason(error);
      if (isTlsError(error) && this.#logLimiter.allows(`${address} ${reason}`)) this.#events.failed(address, reason);
    });

    return socket;
  }

  server(onSocket: (socket: Socket) => void, connectionsMax: number): Server {
    const acceptor = new TlsAcceptor({
      credentials: this.#credentials,
      handshakeTimeoutMs: TCP_LIMITS.handshakeTimeoutMs,
      handshakesMax: HANDSHAKES_MAX,
      onSecure: onSocket,
      onRefused: (reason, remote) => this.#events.refused(remote, reason),
    });
    this.#acceptors.push(acceptor);

    return socketServer((socket) => {
      this.#handshaking.add(socket);
      socket.once('close', () => this.#handshaking.delete(socket));
      const { plain, plainAt } = this.#credentials.options;
      if (plain === 'allowed' && (plainAt?.some((address) => arrivedAt(socket, address)) ?? true)) {
        servePlainToo(socket, acceptor, onSocket);
      } else acceptor.accept(socket);
    }, connectionsMax);
  }

  /** Stops watching the revocation lists for the dialled connections. */
  close(): void {
    this.#outboundConnections.close();
  }

  get expiry(): TlsCredentials['expiry'] {
    return this.#credentials.expiry;
  }

  closeHandshaking(): void {
    for (const acceptor of this.#acceptors.splice(0)) acceptor.close();
    for (const socket of this.#handshaking) socket.destroy();
  }
}

/** Whether an inbound connection has come to the listener at `address`. */
function arrivedAt({ localAddress = '', localPort }: Socket, address: string): boolean {
  const { host, port } = parseAddress(address);
  const local = localAddress.replace(/^::ffff:/, '');
  const isLocalhost = local === '::1' || local === '127.0.0.1';
  const hosts = ['::', local, ...(isIP(local) === 4 ? ['0.0.0.0'] : []), ...(isLocalhost ? ['localhost'] : [])];
  return port === localPort && hosts.includes(host);
}

/** Distinguishes TLS errors from lost connections. */
function isTlsError({ code }: NodeJS.ErrnoException): boolean {
  return code !== 'ECONNRESET' && code !== 'EPIPE' && code !== 'ETIMEDOUT';
}

function ignore(): void {}

/** Serves a connection as TLS or plain TCP, depending on its first byte. */
function servePlainToo(socket: Socket, acceptor: TlsAcceptor, onSocket: (socket: Socket) => void): void {
  const timer = realSetTimeout(() => socket.destroy(), TCP_LIMITS.handshakeTimeoutMs).unref();

  const read = (): void => {
    const head = socket.read() as Buffer | null;
    if (head === null) return;

    clearTimer(timer);
    socket.off('readable', read);
    socket.off('error', ignore);
    socket.unshift(head);

    if (head[0] === TLS_HANDSHAKE) acceptor.accept(socket);
    else {
      onSocket(socket);
      socket.resume();
    }
  };

  socket.on('error', ignore);
  socket.on('readable', read);
}

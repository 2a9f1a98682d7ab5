/**
 * Connections between members over TLS. Each side presents its certificate and checks that of the other.
 *
 * While a cluster migrates to TLS (`plain: 'allowed'`), members also accept plain connections, and fall back to plain TCP after a failed
 * handshake. With `schemes`, a peer whose URL is https gets no such fallback.
 */
import { isIP, type Server, type Socket } from 'node:net';
import { connect } from 'node:tls';
import { forget, later, RareReports } from '@quorate/io/node';
import {
  judgeServer,
  REVOKED,
  RevocableConnections,
  TlsAcceptor,
  type TlsCredentials,
  tlsReason,
} from '@quorate/io/tls';
import type { JoinToken } from './join-token.js';
import { TCP_LIMITS } from './limits.js';
import type { PeerSchemes } from './peer-schemes.js';
import { dialSocket, lookupOf, parseAddress, resetIfOwn, socketServer, type Transport } from './sockets.js';

/** Maximum number of concurrent handshakes. A limit is needed although there are few peers, because anyone can connect to the port. */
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
  readonly #greeting = new Set<Socket>();
  /**
   * Addresses whose TLS handshake has just failed while plain TCP is allowed. The next connection to such an address falls back to plain
   * TCP.
   */
  readonly #plain = new Set<string>();
  readonly #dialled: RevocableConnections;
  readonly #reports = new RareReports(() => performance.now());

  constructor(credentials: TlsCredentials, events: TlsTransportEvents, token?: JoinToken, schemes?: PeerSchemes) {
    this.schemes = schemes;
    this.token = token;
    this.#credentials = credentials;
    this.#events = events;
    this.#dialled = new RevocableConnections({ credentials }, (socket) => socket.destroy(new Refusal(REVOKED)));
  }

  dial(address: string, ip?: string): Socket {
    const { options, dialling } = this.#credentials;
    const mayFallBack = options.plain === 'allowed' && this.schemes?.at(address) !== 'https';
    // A failed TLS handshake by IP address must not make the next dial by host name fall back to plain TCP, nor the reverse.
    const route = `${address} ${ip ?? ''}`;
    if (mayFallBack && this.#plain.has(route)) {
      const socket = dialSocket(address, ip);
      socket.once('close', () => this.#plain.delete(route));
      return socket;
    }
    const { host, port } = parseAddress(address);
    const socket = connect({
      lookup: lookupOf(ip),
      host,
      port,
      // Send SNI only for host names, because SNI does not allow IP addresses.
      ...(isIP(host) === 0 && { servername: host }),
      secureContext: dialling,
      rejectUnauthorized: options.verifyServers ?? true,
    });
    socket.setNoDelay(true);
    socket.once('secureConnect', () => {
      const admitted = judgeServer(socket, { credentials: this.#credentials });
      if (typeof admitted === 'string') socket.destroy(new Refusal(admitted));
      else this.#dialled.add(socket, admitted.revocationIds);
    });
    let isConnected = false;
    socket.once('connect', () => {
      isConnected = true;
      resetIfOwn(socket, address);
    });
    socket.once('error', (error) => {
      const isRefused = error instanceof Refusal;
      if (!isConnected || (socket.authorized && !isRefused)) return;
      if (mayFallBack && !isRefused) this.#plain.add(route);
      // Report the error even if plain TCP still works, because the same error will break the connection when TLS becomes mandatory.
      const reason = tlsReason(error);
      if (isAboutTls(error) && this.#reports.passes(`${address} ${reason}`)) this.#events.failed(address, reason);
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
      this.#greeting.add(socket);
      socket.once('close', () => this.#greeting.delete(socket));
      const { plain, plainAt } = this.#credentials.options;
      if (plain === 'allowed' && (plainAt?.some((address) => hasReached(socket, address)) ?? true))
        servePlainToo(socket, acceptor, onSocket);
      else acceptor.accept(socket);
    }, connectionsMax);
  }

  /** Stops watching the revocation lists for the dialled connections. */
  close(): void {
    this.#dialled.close();
  }

  closeGreeting(): void {
    for (const acceptor of this.#acceptors.splice(0)) acceptor.close();
    for (const socket of this.#greeting) socket.destroy();
  }
}

/** Whether an inbound connection has come to the listener at `address`. */
function hasReached({ localAddress = '', localPort }: Socket, address: string): boolean {
  const { host, port } = parseAddress(address);
  const local = localAddress.replace(/^::ffff:/, '');
  const isLocalhost = local === '::1' || local === '127.0.0.1';
  const hosts = ['::', local, ...(isIP(local) === 4 ? ['0.0.0.0'] : []), ...(isLocalhost ? ['localhost'] : [])];
  return port === localPort && hosts.includes(host);
}

/** Distinguishes TLS errors from lost connections. */
function isAboutTls({ code }: NodeJS.ErrnoException): boolean {
  return code !== 'ECONNRESET' && code !== 'EPIPE' && code !== 'ETIMEDOUT';
}

function ignore(): void {}

/** Serves a connection as TLS or plain TCP, depending on its first byte. */
function servePlainToo(socket: Socket, acceptor: TlsAcceptor, onSocket: (socket: Socket) => void): void {
  const timer = later(() => socket.destroy(), TCP_LIMITS.handshakeTimeoutMs).unref();
  const read = (): void => {
    const head = socket.read() as Buffer | null;
    if (head === null) return;
    forget(timer);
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

/**
 * Turns accepted sockets into TLS connections, and closes those whose certificate is refused.
 *
 * A handshake blocks the main thread for about two milliseconds, and after a restart all clients reconnect at once. So
 * only a limited number of handshakes run concurrently, and the rest are queued. A stalled handshake stops counting
 * toward that limit after one second.
 */
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, rootCertificates, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import { trustAnchorOf } from '@quorate/runtime/tls-files';
import { LogRateLimiter } from '../system/log-rate-limiter.js';
import { clearTimer, realSetTimeout } from '../system/timers.js';
import { tlsReason } from './errors.js';
import { RevocableConnections } from './revocable.js';
import { type CertificateIdentity, matchesSourceAddress, REVOKED, type Trust, verifyClient } from './rules.js';

export interface TlsAcceptorOptions extends Trust {
  /** Time limit for a handshake in milliseconds, counted from when the connection is accepted. */
  readonly handshakeTimeoutMs: number;
  /** Maximum number of concurrent handshakes. */
  readonly handshakesMax: number;
  /** Selects one of the client's ALPN protocols. Returns undefined if none is supported. */
  readonly chooseProtocol?: (offered: readonly string[]) => string | undefined;
  readonly onSecure: (socket: TLSSocket, identity: CertificateIdentity) => void;
  /** Reports a rejected connection, at most once a minute per address and reason. */
  readonly onRefused: (reason: string, remote: string) => void;
}

/** Milliseconds after which an unfinished handshake no longer counts toward the limit on concurrent handshakes. */
const STALLED_HANDSHAKE_MS = 1000;

interface QueuedSocket {
  readonly socket: Socket;
  readonly timer: NodeJS.Timeout;
}

export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #server: Server;
  readonly #unsubscribers: (() => void)[];
  /** Handshakes in progress, by client address. Each value is a function that releases the handshake's slot. */
  readonly #activeHandshakes = new Map<string, () => void>();
  readonly #queue = new Set<QueuedSocket>();
  readonly #revocable: RevocableConnections;
  readonly #logLimiter = new LogRateLimiter(() => performance.now());

  constructor(options: TlsAcceptorOptions) {
    this.#options = options;
    const { credentials, members, handshakeTimeoutMs: handshakeTimeout, chooseProtocol } = options;
    this.#server = createServer({
      ...this.#contextOptions(),
      handshakeTimeout,
      requestCert: this.#asksForCertificate,
      // Reject bad certificates in this class rather than in Node.js, so that each rejection is reported with its
      // reason.
      rejectUnauthorized: false,
      ...(chooseProtocol && {
        ALPNCallback: ({ protocols }: { readonly protocols: readonly string[] }) => chooseProtocol(protocols),
      }),
    });

    this.#server.on('secureConnection', (socket) => this.#onSecureConnection(socket));
    this.#server.on('tlsClientError', (error, socket) => {
      // A disconnect is no refusal. It shows as a timeout at a port that lets HTTP clients half-close their
      // connections.
      const { code } = error as NodeJS.ErrnoException;
      const hasLeft =
        code === 'ECONNRESET' || code === 'EPIPE' || (code === 'ERR_TLS_HANDSHAKE_TIMEOUT' && socket.readableEnded);
      if (!hasLeft) this.#report(tlsReason(error), tcpSocketOf(socket));
      socket.destroy();
    });

    const changed = (): void => this.#server.setSecureContext(this.#contextOptions());
    this.#unsubscribers = [credentials, members].flatMap((one) => one?.listen({ changed }) ?? []);
    this.#revocable = new RevocableConnections(options, (socket) => this.#refuse(socket, REVOKED));
  }

  get #asksForCertificate(): boolean {
    const { credentials, members } = this.#options;
    return credentials.requiresCertificate || members?.requiresCertificate === true;
  }

  #contextOptions(): TlsOptions {
    const { credentials, members } = this.#options;
    const own = credentials.authorities.length > 0 ? credentials.authorities.map(trustAnchorOf) : rootCertificates;
    const ofMembers = members?.authorities.map(trustAnchorOf) ?? [];
    return {
      ...credentials.server,
      ...(ofMembers.length > 0 && { ca: [...own, ...ofMembers] }),
      // A resumed session has no chain to check, and would outlive its certificate. Without TLS session tickets, every
      // handshake is a full one.
      ...(this.#asksForCertificate && { secureOptions: constants.SSL_OP_NO_TICKET }),
    };
  }

  /** Starts or queues the handshake. Any bytes already read from the socket must have been put back with unshift(). */
  accept(socket: Socket): void {
    const { handshakesMax, handshakeTimeoutMs } = this.#options;
    if (this.#activeHandshakes.size < handshakesMax) {
      this.#startHandshake(socket);
      return;
    }
    const waiting: QueuedSocket = { socket, timer: realSetTimeout(() => socket.destroy(), handshakeTimeoutMs).unref() };
    this.#queue.add(waiting);
    socket.on('error', ignore);
    socket.once('close', () => {
      clearTimer(waiting.timer);
      this.#queue.delete(waiting);
    });
  }

  close(): void {
    for (const stop of this.#unsubscribers) stop();
    this.#revocable.close();
    for (const { socket } of this.#queue) socket.destroy();
  }

  #startHandshake(socket: Socket): void {
    const remote = remoteOf(socket);
    const releaseSlot = (): void => {
      if (this.#activeHandshakes.get(remote) !== releaseSlot) return;
      clearTimer(timer);
      this.#activeHandshakes.delete(remote);
      this.#startQueued();
    };
    const timer = realSetTimeout(releaseSlot, STALLED_HANDSHAKE_MS).unref();
    this.#activeHandshakes.set(remote, releaseSlot);
    socket.once('close', releaseSlot);
    this.#server.emit('connection', socket);
  }

  #startQueued(): void {
    for (const waiting of this.#queue) {
      if (this.#activeHandshakes.size >= this.#options.handshakesMax) return;
      this.#queue.delete(waiting);
      clearTimer(waiting.timer);
      if (waiting.socket.destroyed) continue;
      waiting.socket.off('error', ignore);
      this.#startHandshake(waiting.socket);
    }
  }

  #onSecureConnection(socket: TLSSocket): void {
    const remote = remoteOf(socket);
    this.#activeHandshakes.get(remote)?.();

    const { credentials, onSecure } = this.#options;
    const verified = verifyClient(socket, this.#options);
    if (typeof verified === 'string') {
      this.#refuse(socket, verified);
      return;
    }

    const { identity, leaf, revocationIds } = verified;
    this.#revocable.add(socket, revocationIds);
    if (credentials.options.checkSource !== true || leaf === undefined) {
      onSecure(socket, identity);
      return;
    }

    socket.on('error', ignore);
    void matchesSourceAddress(leaf, socket.remoteAddress ?? '').then((isAllowed) => {
      if (socket.destroyed) return;
      socket.off('error', ignore);
      if (isAllowed) onSecure(socket, identity);
      else this.#refuse(socket, `its certificate is not valid for ${String(socket.remoteAddress)}`);
    });
  }

  #refuse(socket: TLSSocket, reason: string): void {
    this.#report(reason, socket);
    socket.on('error', ignore);
    socket.destroy();
  }

  #report(reason: string, socket: Socket): void {
    if (this.#logLimiter.allows(`${socket.remoteAddress} ${reason}`)) this.#options.onRefused(reason, remoteOf(socket));
  }
}

function remoteOf(socket: Socket): string {
  return `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? '?'}`;
}

/**
 * Returns the underlying TCP socket, whose address stays available after the TLS socket closes. `_parent` is
 * undocumented.
 */
function tcpSocketOf(socket: TLSSocket & { readonly _parent?: Socket }): Socket {
  return socket._parent ?? socket;
}

function ignore(): void {}

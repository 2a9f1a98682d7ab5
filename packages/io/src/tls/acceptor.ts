/**
 * Turns accepted sockets into TLS connections, and closes those whose certificate is refused.
 *
 * A handshake blocks the main thread for about two milliseconds, and after a restart all clients reconnect at once. So only a limited
 * number of handshakes run concurrently, and the rest are queued. A stalled handshake stops counting toward that limit after one second.
 */
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, rootCertificates, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import { anchorOf } from '@quorate/api/tls-files';
import { RareReports } from '../system/rare-reports.js';
import { forget, later } from '../system/timers.js';
import { tlsReason } from './errors.js';
import { RevocableConnections } from './revocable.js';
import { type Certified, judgeClient, mayComeFrom, REVOKED, type Trust } from './rules.js';

export interface TlsAcceptorOptions extends Trust {
  /** Time limit for a handshake in milliseconds, counted from when the connection is accepted. */
  readonly handshakeTimeoutMs: number;
  /** Maximum number of concurrent handshakes. */
  readonly handshakesMax: number;
  /** Selects one of the client's ALPN protocols. Returns undefined if none is supported. */
  readonly chooseProtocol?: (offered: readonly string[]) => string | undefined;
  readonly onSecure: (socket: TLSSocket, who: Certified) => void;
  /** Reports a rejected connection, at most once a minute per address and reason. */
  readonly onRefused: (reason: string, remote: string) => void;
}

/** Milliseconds after which an unfinished handshake no longer counts toward the limit on concurrent handshakes. */
const STALLED_HANDSHAKE_MS = 1000;

interface Waiting {
  readonly socket: Socket;
  readonly timer: NodeJS.Timeout;
}

export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #server: Server;
  readonly #stopListening: (() => void)[];
  /** Handshakes in progress, by client address. Each value is a function that releases the handshake's slot. */
  readonly #underWay = new Map<string, () => void>();
  readonly #waiting = new Set<Waiting>();
  readonly #revocable: RevocableConnections;
  readonly #reports = new RareReports(() => performance.now());

  constructor(options: TlsAcceptorOptions) {
    this.#options = options;
    const { credentials, members, handshakeTimeoutMs: handshakeTimeout, chooseProtocol } = options;
    this.#server = createServer({
      ...this.#material(),
      handshakeTimeout,
      requestCert: this.#asksForCertificate,
      // Reject bad certificates in this class rather than in Node.js, so that each rejection is reported with its reason.
      rejectUnauthorized: false,
      ...(chooseProtocol && {
        ALPNCallback: ({ protocols }: { readonly protocols: readonly string[] }) => chooseProtocol(protocols),
      }),
    });
    this.#server.on('secureConnection', (socket) => this.#secured(socket));
    this.#server.on('tlsClientError', (error, socket) => {
      // Do not report a client's disconnect as a rejection.
      if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') this.#report(tlsReason(error), acceptedFrom(socket));
      socket.destroy();
    });
    const changed = (): void => this.#server.setSecureContext(this.#material());
    this.#stopListening = [credentials, members].flatMap((one) => one?.listen({ changed }) ?? []);
    this.#revocable = new RevocableConnections(options, (socket) => this.#refuse(socket, REVOKED));
  }

  get #asksForCertificate(): boolean {
    const { credentials, members } = this.#options;
    return credentials.requiresCertificate || members?.requiresCertificate === true;
  }

  #material(): TlsOptions {
    const { credentials, members } = this.#options;
    const own = credentials.authorities.length > 0 ? credentials.authorities.map(anchorOf) : rootCertificates;
    const ofMembers = members?.authorities.map(anchorOf) ?? [];
    return {
      ...credentials.server,
      ...(ofMembers.length > 0 && { ca: [...own, ...ofMembers] }),
      // A resumed session has no chain to check, and would outlive its certificate. Without TLS session tickets, every handshake is a full
      // one.
      ...(this.#asksForCertificate && { secureOptions: constants.SSL_OP_NO_TICKET }),
    };
  }

  /** Starts or queues the handshake. Any bytes already read from the socket must have been put back with unshift(). */
  accept(socket: Socket): void {
    const { handshakesMax, handshakeTimeoutMs } = this.#options;
    if (this.#underWay.size < handshakesMax) {
      this.#begin(socket);
      return;
    }
    const waiting: Waiting = { socket, timer: later(() => socket.destroy(), handshakeTimeoutMs).unref() };
    this.#waiting.add(waiting);
    socket.on('error', ignore);
    socket.once('close', () => {
      forget(waiting.timer);
      this.#waiting.delete(waiting);
    });
  }

  close(): void {
    for (const stop of this.#stopListening) stop();
    this.#revocable.close();
    for (const { socket } of this.#waiting) socket.destroy();
  }

  #begin(socket: Socket): void {
    const remote = remoteOf(socket);
    const leave = (): void => {
      if (this.#underWay.get(remote) !== leave) return;
      forget(timer);
      this.#underWay.delete(remote);
      this.#next();
    };
    const timer = later(leave, STALLED_HANDSHAKE_MS).unref();
    this.#underWay.set(remote, leave);
    socket.once('close', leave);
    this.#server.emit('connection', socket);
  }

  #next(): void {
    for (const waiting of this.#waiting) {
      if (this.#underWay.size >= this.#options.handshakesMax) return;
      this.#waiting.delete(waiting);
      forget(waiting.timer);
      if (waiting.socket.destroyed) continue;
      waiting.socket.off('error', ignore);
      this.#begin(waiting.socket);
    }
  }

  #secured(socket: TLSSocket): void {
    const remote = remoteOf(socket);
    this.#underWay.get(remote)?.();
    const { credentials, onSecure } = this.#options;
    const admitted = judgeClient(socket, this.#options);
    if (typeof admitted === 'string') {
      this.#refuse(socket, admitted);
      return;
    }
    const { who, leaf, revocationIds } = admitted;
    this.#revocable.add(socket, revocationIds);
    if (credentials.options.checkSource !== true || leaf === undefined) {
      onSecure(socket, who);
      return;
    }
    socket.on('error', ignore);
    void mayComeFrom(leaf, socket.remoteAddress ?? '').then((isAllowed) => {
      if (socket.destroyed) return;
      socket.off('error', ignore);
      if (isAllowed) onSecure(socket, who);
      else this.#refuse(socket, `its certificate is not for ${String(socket.remoteAddress)}`);
    });
  }

  #refuse(socket: TLSSocket, reason: string): void {
    this.#report(reason, socket);
    socket.on('error', ignore);
    socket.destroy();
  }

  #report(reason: string, socket: Socket): void {
    if (this.#reports.passes(`${socket.remoteAddress} ${reason}`)) this.#options.onRefused(reason, remoteOf(socket));
  }
}

function remoteOf(socket: Socket): string {
  return `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? '?'}`;
}

/** Returns the underlying TCP socket, whose address stays available after the TLS socket closes. `_parent` is undocumented. */
function acceptedFrom(socket: TLSSocket & { readonly _parent?: Socket }): Socket {
  return socket._parent ?? socket;
}

function ignore(): void {}

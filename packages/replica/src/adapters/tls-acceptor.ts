/**
 * Turns accepted sockets into TLS connections, and closes those whose certificate is refused.
 *
 * A handshake blocks the main thread for about two milliseconds, and after a restart all clients reconnect at once. So only a limited
 * number of handshakes run concurrently, and the rest are queued. A stalled handshake stops counting toward that limit after one second.
 */
import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, rootCertificates, type Server, type TLSSocket } from 'node:tls';
import { RareReports } from './rare-reports.js';
import { forget, later } from './timers.js';
import type { TlsCredentials } from './tls-credentials.js';
import { tlsReason } from './tls-errors.js';
import { commonNameOf, isIssuedFor, mayComeFrom, REVOKED, refusalOf, serialsOf } from './tls-rules.js';

/** The verified certificate of a client or another member. */
export interface Certified {
  /** The certificate's common name; undefined without a certificate or a name. */
  readonly name: string | undefined;
  /** True if the certificate would also be accepted for connections between members. */
  readonly isMember: boolean;
}

export interface TlsAcceptorOptions {
  readonly credentials: TlsCredentials;
  /** Credentials for connections between members. A certificate that is valid for those connections is accepted on this port too. */
  readonly members?: TlsCredentials | undefined;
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
  /** The live connections whose certificates must be checked again when the revocation list changes. */
  readonly #revocable = new Map<TLSSocket, () => boolean>();
  readonly #reports = new RareReports(() => performance.now());

  constructor(options: TlsAcceptorOptions) {
    this.#options = options;
    const { credentials, members, handshakeTimeoutMs: handshakeTimeout, chooseProtocol } = options;
    this.#server = createServer({
      ...this.#material(),
      handshakeTimeout,
      requestCert: credentials.requiresCertificate || members?.requiresCertificate === true,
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
    const renew = (): void => {
      this.#server.setSecureContext(this.#material());
      for (const [socket, isRevoked] of this.#revocable) if (isRevoked()) this.#refuse(socket, REVOKED);
    };
    this.#stopListening = [credentials, members].flatMap((one) => one?.listen({ changed: renew }) ?? []);
  }

  #material(): TlsCredentials['server'] {
    const { credentials, members } = this.#options;
    if (members === undefined || members.authorities.length === 0) return credentials.server;
    const own = credentials.authorities.length > 0 ? credentials.authorities : rootCertificates;
    return { ...credentials.server, ca: [...own, ...members.authorities] };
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
    const { credentials } = this.#options;
    const certificate = socket.getPeerX509Certificate();
    const judged = judge(socket, certificate, this.#options);
    if (typeof judged === 'string') this.#refuse(socket, judged);
    else if (credentials.options.checkSource !== true || certificate === undefined) this.#handOn(socket, judged);
    else {
      socket.on('error', ignore);
      void mayComeFrom(certificate, socket.remoteAddress ?? '').then((isAllowed) => {
        if (socket.destroyed) return;
        socket.off('error', ignore);
        if (isAllowed) this.#handOn(socket, judged);
        else this.#refuse(socket, `its certificate is not for ${String(socket.remoteAddress)}`);
      });
    }
  }

  #handOn(socket: TLSSocket, who: Certified): void {
    const { credentials, members, onSecure } = this.#options;
    const issuedFor = who.isMember && members !== undefined ? members : credentials;
    if (issuedFor.options.crlFile !== undefined) {
      const serials = serialsOf(socket);
      this.#revocable.set(socket, () => serials.some((serial) => issuedFor.revoked.has(serial)));
      socket.once('close', () => this.#revocable.delete(socket));
    }
    onSecure(socket, who);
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

/** Verifies the remote certificate. Returns its identity, or a string with the reason for rejecting it. */
function judge(
  socket: TLSSocket,
  certificate: X509Certificate | undefined,
  { credentials, members }: Pick<TlsAcceptorOptions, 'credentials' | 'members'>,
): Certified | string {
  const ofMembers = members !== undefined && socket.authorized && isIssuedFor(socket, members);
  const isMember = ofMembers && mayServe(certificate) && refusalOf(socket, certificate, members) === undefined;
  // `isForeign` means that the certificate's CA is trusted for connections between members, but not for clients. If the CA is trusted for
  // both, the certificate is checked like any client certificate.
  const isForeign = ofMembers && !isIssuedFor(socket, credentials);
  if (isForeign) return isMember || !credentials.requiresCertificate ? { name: undefined, isMember } : ONLY_CLIENTS;
  return (
    refusalOf(socket, certificate, credentials) ?? {
      name: socket.authorized ? commonNameOf(socket) : undefined,
      isMember,
    }
  );
}

/**
 * Whether the certificate may be used by a TLS server. If one CA signs all certificates, this check tells a member's certificate from a
 * client's.
 */
function mayServe(certificate: X509Certificate | undefined): boolean {
  // Node.js calls the extended key usage `keyUsage`. A certificate without that extension may be used for any purpose.
  const purposes = certificate?.keyUsage as readonly string[] | undefined;
  return purposes?.includes(SERVER_AUTH) ?? true;
}

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const ONLY_CLIENTS = 'its certificate is for the port between members';

function remoteOf(socket: Socket): string {
  return `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? '?'}`;
}

/** Returns the underlying TCP socket, whose address stays available after the TLS socket closes. `_parent` is undocumented. */
function acceptedFrom(socket: TLSSocket & { readonly _parent?: Socket }): Socket {
  return socket._parent ?? socket;
}

function ignore(): void {}

/**
 * An HTTP/2 session with an endpoint.
 *
 * No request is sent until the server's SETTINGS frame arrives. If the endpoint turns out not to speak HTTP/2, every request can therefore
 * be retried safely at another endpoint.
 */
import { type ClientHttp2Session, type ClientHttp2Stream, connect, type OutgoingHttpHeaders } from 'node:http2';
import { connect as connectPlainly, isIP, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectSecurely, type TLSSocket } from 'node:tls';
import type { Settings } from '../arguments/client-options.js';
import type { Security } from '../arguments/tls-options.js';
import { Gate } from './gate.js';
import { Heartbeat } from './heartbeat.js';
import { afterListening } from './patience.js';

/** HTTP/2 flow control windows in bytes, per stream and per connection. */
const STREAM_WINDOW_BYTES = 1024 * 1024;
const SESSION_WINDOW_BYTES = 16 * 1024 * 1024;
/** Memory limit of an HTTP/2 session. The Node.js default of 10 MB is too low for a few thousand streams. */
const SESSION_MEMORY_MEGABYTES = 256;
/** Idle time before TCP starts sending keep-alive probes. The probes stop routers from dropping the connection. */
const TCP_KEEP_ALIVE_MS = 15_000;

export interface SessionOwner {
  readonly settings: Settings;
  readonly security: Security;
  readonly leaseClock: LeaseClock;
}

/** Tracks when the client's leases expire. A call that uses a lease's abort signal must not be sent after that lease has expired. */
export interface LeaseClock {
  /** Whether the client has ever been granted a lease. */
  readonly hasLeases: boolean;
  /** Aborts the signal of each expired lease. Returns the total number of leases that have expired so far. */
  endExpired(): number;
}

export class Request {
  readonly stream: ClientHttp2Stream;
  readonly isCanceled: () => boolean;
  /**
   * True once this request's data has reached the socket, after the last-moment check for expired leases (gate.ts). In a session without
   * that check, the flag is true from the start.
   */
  hasPassed: boolean;
  readonly #gate: Gate | undefined;

  constructor(stream: ClientHttp2Stream, isCanceled: () => boolean, gate: Gate | undefined) {
    this.stream = stream;
    this.isCanceled = isCanceled;
    this.hasPassed = gate === undefined;
    this.#gate = gate;
  }

  /**
   * True if the request may have been sent. This is so in two cases:
   *
   * - The request's data has passed the last-moment check for expired leases (gate.ts).
   * - The session has buffered data that is certain to be written, and that data may include the request.
   */
  get hasLeft(): boolean {
    return this.hasPassed || this.#gate?.isBusy === true;
  }
}

export class Session {
  /** Resolves when requests can be sent. Rejects after the connect timeout. */
  readonly ready: Promise<void>;
  /** Resolves when the socket is closed. */
  readonly closed: Promise<void>;
  readonly #headers: OutgoingHttpHeaders;
  readonly #owner: SessionOwner;
  readonly #socket: Socket;
  readonly #heartbeat: Heartbeat;
  readonly #isGated: boolean;
  #gate: Gate | undefined;
  readonly #requests = new Set<Request>();
  /** Requests that have started since the last socket write. */
  #waiting: Request[] = [];
  #leasesEnded = 0;
  #http2: ClientHttp2Session | undefined;
  #isReady = false;
  #problem: Error;

  constructor(origin: string, owner: SessionOwner) {
    this.#owner = owner;
    this.#problem = new Error(`no HTTP/2 at ${origin}; ${HTTPS_ADVICE}`);
    const { settings, security, leaseClock } = owner;
    this.#isGated = leaseClock.hasLeases;
    const { isSecure, host, port, authority } = addressOf(origin, security);
    this.#headers = { ':authority': authority, ':scheme': isSecure ? 'https' : 'http' };
    this.#socket = isSecure ? dialSecurely(host, port, security) : connectPlainly({ host, port });
    this.#socket.setNoDelay(true);
    this.#socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
    this.#heartbeat = new Heartbeat(
      {
        bytesRead: () => this.#socket.bytesRead,
        ping: () => {
          if (this.#http2?.destroyed === false) this.#http2.ping(() => undefined);
        },
        giveUp: () => this.#fail(new Error(`${origin} no longer responds`)),
      },
      settings,
    );
    this.#socket.on('error', (error: Error) => this.#fail(this.#explained(error)));
    this.closed = new Promise((resolve) => {
      this.#socket.once('close', resolve);
    });
    this.ready = new Promise((resolve, reject) => {
      const stop = afterListening(settings.connectTimeoutMs, () =>
        this.#fail(new Error(`${origin} did not respond within ${settings.connectTimeoutMs} ms`)),
      );
      this.#socket.once(isSecure ? 'secureConnect' : 'connect', () => {
        // With TLS 1.3, the server verifies the client's certificate only after the `secureConnect` event, and disconnects if the
        // certificate is bad. Store an error now that explains such a disconnect.
        if (isSecure)
          this.#problem = new Error(`it closed the connection: ${security.unfitness ?? CERTIFICATE_ADVICE}`);
        this.#begin(() => {
          stop();
          resolve();
        });
      });
      this.#socket.once('close', () => {
        stop();
        this.#heartbeat.stop();
        this.#http2?.destroy();
        reject(this.#problem);
      });
    });
  }

  /**
   * True if the session accepts new requests. A session that was opened before the client's first lease stops accepting requests once that
   * lease is granted. Such a session lacks the check for expired leases (gate.ts) that every socket write then needs.
   */
  get isOpen(): boolean {
    const isSafe = this.#isGated || !this.#owner.leaseClock.hasLeases;
    return isSafe && this.#http2 !== undefined && !this.#http2.closed && !this.#http2.destroyed;
  }

  /** Starts a request. Throws if the session is not open. */
  request(headers: OutgoingHttpHeaders, isCanceled: () => boolean): Request {
    if (this.#http2 === undefined || !this.isOpen) throw new Error('the connection is not open');
    const stream = this.#http2.request({ ...this.#headers, ...headers }, { endStream: false });
    const request = new Request(stream, isCanceled, this.#gate);
    if (this.#isGated) this.#waiting.push(request);
    this.#requests.add(request);
    if (this.#requests.size === 1) this.#heartbeat.start();
    stream.once('close', () => {
      this.#requests.delete(request);
      if (this.#requests.size === 0) this.#heartbeat.stop();
    });
    return request;
  }

  /** Stops accepting requests, and closes the session once all in-flight requests have ended. */
  retire(): void {
    this.#http2?.close();
  }

  /** Closes the session and ends its requests. */
  destroy(): void {
    this.#http2?.destroy();
    this.#socket.destroy();
  }

  /** Replaces cryptic handshake errors with advice on how to fix them. */
  #explained(error: Error): Error {
    const { code = '' } = error as NodeJS.ErrnoException;
    // A server that refuses the client's certificate sends an alert or resets the connection.
    const unfitness = /ALERT|ECONNRESET|EPIPE/.test(code) ? this.#owner.security.unfitness : undefined;
    // #problem already explains a disconnect after the TLS handshake, which a reset would hide.
    const isAfterHandshake = this.#headers[':scheme'] === 'https' && this.#http2 !== undefined;
    if (isAfterHandshake && !this.#isReady && /ECONNRESET|EPIPE/.test(code)) return this.#problem;
    const advice = this.#isReady ? undefined : (unfitness ?? ADVICE.get(code));
    if (advice === undefined) return error;
    return new Error(advice, { cause: error });
  }

  #fail(problem: Error): void {
    this.#problem = problem;
    this.#http2?.destroy(problem);
    this.#socket.destroy();
  }

  #begin(onReady: () => void): void {
    // A Gate (gate.ts) wraps the socket and stops requests whose lease has expired from being sent. A client without leases skips the Gate,
    // because Node.js writes faster to a bare socket.
    if (this.#isGated) this.#gate = new Gate(this.#socket, () => this.#maySend());
    const http2 = connect('http://localhost', {
      createConnection: () => this.#gate ?? this.#socket,
      settings: { enablePush: false, initialWindowSize: STREAM_WINDOW_BYTES },
      maxSessionMemory: SESSION_MEMORY_MEGABYTES,
    });
    this.#http2 = http2;
    http2.on('error', (error: Error) => this.#fail(this.#explained(error)));
    http2.once('close', () => this.#socket.destroy());
    http2.once('connect', () => {
      if (!http2.destroyed) http2.setLocalWindowSize(SESSION_WINDOW_BYTES);
    });
    http2.once('remoteSettings', () => {
      this.#isReady = true;
      onReady();
    });
  }

  /** Returns false if the data about to be written may include a request whose lease has expired. */
  #maySend(): boolean {
    const leasesEnded = this.#owner.leaseClock.endExpired();
    if (leasesEnded !== this.#leasesEnded) {
      this.#leasesEnded = leasesEnded;
      // Check the requests in #waiting too. A request leaves #requests when it ends, but its data may still be buffered for the socket.
      const leaving = [...this.#waiting, ...this.#requests].filter(isLeaving);
      if (leaving.some((request) => request.isCanceled())) return false;
    }
    for (const request of this.#waiting) request.hasPassed = true;
    this.#waiting = [];
    return true;
  }
}

function isLeaving({ stream, hasPassed }: Request): boolean {
  return !hasPassed || stream.writableLength > 0 || (stream.writableEnded && !stream.writableFinished);
}

const HTTPS_ADVICE = 'if the server uses TLS, the endpoint begins with https://';
const CERTIFICATE_ADVICE = 'it may need a certificate, or another one (tls.certFile and tls.keyFile)';
const UNKNOWN_CA = 'the certificate of this server is of an unknown CA (tls.caFile)';

/** Troubleshooting hints for errors that occur before the server's first response. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  ['ERR_HTTP2_ERROR', `this is no HTTP/2; ${HTTPS_ADVICE}`],
  ['ERR_SSL_WRONG_VERSION_NUMBER', 'this server does not use TLS: the endpoint begins with http://'],
  ['ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED', CERTIFICATE_ADVICE],
  ['INVALID_PURPOSE', 'the certificate of this server is not for servers: its extended key usage lacks serverAuth'],
  ['SELF_SIGNED_CERT_IN_CHAIN', UNKNOWN_CA],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', UNKNOWN_CA],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', UNKNOWN_CA],
]);

interface Address {
  readonly isSecure: boolean;
  readonly host: string;
  readonly port: number;
  /** The `:authority` header. Omits an IPv6 zone ID, which is meaningful only on this machine. */
  readonly authority: string;
}

function addressOf(origin: string, { servername }: ConnectionOptions): Address {
  const [, scheme, bracketed, plain = '', port = ''] = /^(https?):\/\/(?:\[(.*)\]|(.*)):(\d+)$/.exec(origin) ?? [];
  const name = servername ?? (bracketed === undefined ? plain : `[${bracketed.replace(/%.*/, '')}]`);
  return { isSecure: scheme === 'https', host: bracketed ?? plain, port: Number(port), authority: `${name}:${port}` };
}

function dialSecurely(host: string, port: number, security: ConnectionOptions): TLSSocket {
  // SNI allows only host names, not IP addresses.
  const name = isIP(host) === 0 ? { servername: host } : {};
  return connectSecurely({ ALPNProtocols: ['h2'], ...name, ...security, host, port });
}

/** Sends one HTTP request to another member, for joining and for the command line. */

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { messageOf } from '@quorate/common/message-of';
import { REFUSAL_TRAILER, retryAfterMsOf } from '@quorate/proto/refusals';
import { inProcessServers } from '@quorate/runtime/in-process';
import { asciiHost } from '@quorate/transport/tcp';
import { HTTPS_ONLY_TEXT } from '../common/https-only.js';
import onDemand from '../common/on-demand.cjs';
import { formatAddress, parseAddress } from '../config/address.js';
import type { CallSecurity } from '../tls/call-security.js';

export interface ClientRequest {
  /** The address to send the request to, as host:port. */
  readonly address: string;
  /** A Unix socket to connect to instead. `address` is then only a name for errors. */
  readonly socketPath?: string | undefined;
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The request body, which is sent as JSON. */
  readonly body?: unknown;
  /** Default: no limit. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** May return true to read the response's body itself. The request then resolves at once, with an empty body. */
  readonly takeOver?: (incoming: IncomingMessage) => boolean;
  /** TLS settings, or undefined for plaintext. */
  readonly security?: CallSecurity | undefined;
}

export interface ClientResponse {
  readonly status: number;
  readonly body: string;
  /** The code of an error of the JSON gateway. */
  readonly refusal?: string;
  /** The milliseconds that a response with status 429 asks the caller to wait. */
  readonly retryAfterMs?: number | undefined;
}

export type FailureKind =
  /** Connection refused. The member has not received the request. */
  | 'refused'
  /** Connecting failed because of DNS, routing, TLS or a timeout. The member has not received the request. */
  | 'unreachable'
  /** The connection was made, but no response came. The member may have received the request. */
  | 'lost';

export class RequestFailure extends Error {
  readonly kind: FailureKind;
  /** True if a server is there, but one side does not accept the other's certificate, or only one side speaks TLS. */
  readonly isTlsMismatch: boolean;
  constructor(kind: FailureKind, message: string, options?: ErrorOptions & { readonly isTlsMismatch?: boolean }) {
    super(message, options);
    this.name = 'RequestFailure';
    this.kind = kind;
    this.isTlsMismatch = options?.isTlsMismatch ?? false;
  }
}

/** Maximum size of a response, in bytes. No Quorate member sends a larger one. */
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;

/** Sends an HTTP request. If no response arrives, the promise rejects with a RequestFailure. */
export async function send(request: ClientRequest): Promise<ClientResponse> {
  try {
    return await sendOnce(request);
  } catch (error) {
    const mayBePlain = request.security?.isPlainAllowed === true;
    if (!mayBePlain || !(error instanceof RequestFailure) || error.kind !== 'unreachable') throw error;
    return await sendOnce({ ...request, security: undefined });
  }
}

function sendOnce(request: ClientRequest): Promise<ClientResponse> {
  const { address, method, path, timeoutMs, signal, security, socketPath } = request;
  const body = request.body === undefined ? undefined : JSON.stringify(request.body);
  const at = parseAddress(socketPath === undefined ? address : 'localhost:80');
  if (at === undefined || /\p{Cc}/u.test(address)) {
    return Promise.reject(
      new RequestFailure('unreachable', `invalid address ${address}: expected host:port or [IPv6]:port`),
    );
  }

  return new Promise((resolve, reject) => {
    let connected = false;
    const fail = (error: Error): void => reject(failureOf(address, error, connected, security !== undefined));

    const headers: Record<string, string | number> = {
      ...request.headers,
      accept: 'application/json',
      // Strip an IPv6 zone such as `%eth0`, which is meaningful only on this machine (RFC 6874).
      host: formatAddress({ ...at, host: asciiHost(at.host.replace(/%.*$/, '')) }),
    };
    if (body !== undefined) {
      headers['content-type'] = 'application/json';
      headers['content-length'] = Buffer.byteLength(body);
    }

    const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(Math.ceil(timeoutMs));
    const host = at.host === '' ? 'localhost' : at.host;
    const inProcess = inProcessServers.get(socketPath ?? '');
    const connect = inProcess ? () => inProcess('http') : security && ((): Socket => security.connect(host, at.port));
    const connection = connect === undefined ? { agent: false as const, socketPath } : { createConnection: connect };

    const outgoing = onDemand.http().request(
      {
        ...connection,
        host,
        port: at.port,
        method,
        path,
        headers,
        signal: signal && timeout ? AbortSignal.any([signal, timeout]) : (signal ?? timeout),
      },
      (incoming) => {
        if (request.takeOver?.(incoming) === true) return resolve({ status: incoming.statusCode ?? 0, body: '' });

        const chunks: Buffer[] = [];
        let bytes = 0;
        incoming.on('data', (chunk: Buffer) => {
          chunks.push(chunk);
          bytes += chunk.length;
          if (bytes > RESPONSE_BYTES_MAX) incoming.destroy(new Error('the response body exceeds the size limit'));
        });
        incoming.once('error', fail);

        incoming.once('end', () => {
          const refusal = incoming.headers[REFUSAL_TRAILER];
          const wait = incoming.statusCode === 429 && { retryAfterMs: retryAfterMsOf(incoming.headers['retry-after']) };
          const response = { status: incoming.statusCode ?? 0, body: Buffer.concat(chunks).toString(), ...wait };
          if (response.status === 400 && response.body.trim() === HTTPS_ONLY_TEXT) {
            reject(new RequestFailure('unreachable', `${address}: ${NEEDS_TLS}`, { isTlsMismatch: true }));
          } else resolve(typeof refusal === 'string' ? { ...response, refusal } : response);
        });
      },
    );

    outgoing.once('socket', (socket) =>
      socket.once(security === undefined ? 'connect' : 'secureConnect', () => (connected = true)),
    );
    outgoing.once('error', fail);
    outgoing.end(body);
  });
}

const NEEDS_TLS = 'this server requires TLS: set QUORATE_TLS_DIR, pass --cacert, or use an https:// endpoint';

/** Replacements for OpenSSL's unhelpful error messages. */
const TLS_REASONS: ReadonlyMap<string, string> = new Map([
  ['ERR_SSL_WRONG_VERSION_NUMBER', 'the server does not speak TLS'],
  ['ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED', 'the server requires a client certificate'],
  ['INVALID_PURPOSE', 'the certificate is not valid for a server: its extended key usage lacks serverAuth'],
  ['SELF_SIGNED_CERT_IN_CHAIN', 'its certificate is signed by an unknown CA'],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', 'its certificate is signed by an unknown CA'],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', 'its certificate is signed by an unknown CA'],
]);

/**
 * Explains a connection reset, which may mean that the server rejected the client's certificate. In TLS 1.3 the client
 * finishes its handshake before the server verifies the certificate, so the rejection may not show up as a handshake
 * error.
 */
const TLS_RESET_MESSAGE = 'the server closed the connection: the client certificate may be missing or not accepted';
const PLAINTEXT_RESET_MESSAGE =
  'the server closed the connection: the member may have stopped, or this is its peer port, not its client port';

function failureOf(address: string, error: Error, connected: boolean, isSecure: boolean): RequestFailure {
  const code = 'code' in error ? String(error.code) : '';
  if (!connected && code === 'ECONNREFUSED') {
    return new RequestFailure('refused', `${address}: connection refused`, { cause: error });
  }

  const isLate = error.name === 'AbortError' || error.name === 'TimeoutError';
  const isReset = connected && code === 'ECONNRESET';
  // Node.js reports OpenSSL's code only in the message if the handshake fails during a write.
  const tlsCode =
    code === 'EPROTO' && /wrong version number/.test(error.message) ? 'ERR_SSL_WRONG_VERSION_NUMBER' : code;
  const known = isReset ? (isSecure ? TLS_RESET_MESSAGE : PLAINTEXT_RESET_MESSAGE) : TLS_REASONS.get(tlsCode);
  const reason = isLate ? 'no response in time' : (known ?? messageOf(error));

  // System errors such as ECONNRESET may come from a load balancer without members. The codes of TLS and of
  // certificates have underscores.
  const isTlsMismatch = isSecure && !isLate && (code === 'EPROTO' || (code.includes('_') && !('syscall' in error)));
  return new RequestFailure(connected ? 'lost' : 'unreachable', `${address}: ${reason}`, {
    cause: error,
    isTlsMismatch,
  });
}

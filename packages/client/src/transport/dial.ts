/** Opens the socket to an endpoint, and explains why a handshake failed. */
import { connect as connectPlainly, isIP, type Socket } from 'node:net';
import type * as Tls from 'node:tls';
import { inProcessServers } from '@quorate/runtime/in-process';
import { rotatingLookup } from '@quorate/runtime/lookups';
import { socketPathOf } from '../arguments/endpoints.js';
import type { TlsConnectOptions } from '../arguments/tls-options.js';

/** Idle time before TCP starts sending keep-alive probes. The probes stop routers from dropping the connection. */
const TCP_KEEP_ALIVE_MS = 15_000;

export interface DialResult {
  readonly socket: Socket;
  readonly isSecure: boolean;
  /** The `:authority` header. Omits an IPv6 zone ID, which is meaningful only on this machine. */
  readonly authority: string;
}

export interface DialOptions {
  /** Number of earlier connections to the origin. */
  readonly dials: number;
  /** Connect timeout for each of a host name's IP addresses except the last. Default: that of Node.js. */
  readonly addressTimeoutMs: number | undefined;
}

export function dial(
  origin: string,
  security: TlsConnectOptions,
  { dials, addressTimeoutMs: addressMs }: DialOptions,
): DialResult {
  const path = socketPathOf(origin);
  if (path !== undefined) {
    const socket = inProcessServers.get(path)?.('grpc') ?? connectPlainly({ path });
    return { socket, isSecure: false, authority: 'localhost' };
  }

  const [, scheme, bracketed, plain = '', port = ''] = /^(https?):\/\/(?:\[(.*)\]|(.*)):(\d+)$/.exec(origin) ?? [];
  const isSecure = scheme === 'https';
  const address = {
    host: bracketed ?? plain,
    port: Number(port),
    lookup: rotatingLookup(dials),
    autoSelectFamilyAttemptTimeout: addressMs,
  };

  // SNI allows only host names, not IP addresses.
  const sni = isIP(address.host) === 0 ? { servername: address.host } : {};
  const socket = isSecure
    ? nodeTls().connect({ ALPNProtocols: ['h2'], ...sni, ...security, ...address })
    : connectPlainly(address);
  if (isSecure && process.versions['bun'] !== undefined) {
    verifyIdentity(socket as Tls.TLSSocket, address.host, security);
  }
  socket.setNoDelay(true);
  socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);

  const name = security.servername ?? (bracketed === undefined ? plain : `[${bracketed.replace(/%.*/, '')}]`);
  return { socket, isSecure, authority: `${name}:${port}` };
}

/**
 * Does the check of the server's name that Bun 1.3 leaves out: it accepts any certificate of a trusted CA, and ignores
 * the `checkServerIdentity` option. This listener comes before the connection's, so nothing is sent to the wrong
 * server.
 */
function verifyIdentity(socket: Tls.TLSSocket, host: string, security: TlsConnectOptions): void {
  if (!(security.rejectUnauthorized ?? process.env['NODE_TLS_REJECT_UNAUTHORIZED'] !== '0')) return;
  socket.once('secureConnect', () => {
    const verify = security.checkServerIdentity ?? nodeTls().checkServerIdentity;
    const problem = verify(security.servername ?? host, socket.getPeerCertificate(true) ?? {});
    if (problem !== undefined) socket.destroy(problem);
  });
}

/**
 * Explains a disconnect between the TLS handshake and the server's first frame. With TLS 1.3, the server verifies the
 * client's certificate only after the `secureConnect` event, and disconnects if the certificate is bad.
 */
export function certificateRejectedError({ certificateProblem: unfitness }: TlsConnectOptions): Error {
  return new Error(`the server closed the connection: ${unfitness ?? CERTIFICATE_ADVICE}`);
}

/** Explains a disconnect before the server has sent anything. */
export function earlyCloseError(origin: string, isSecure: boolean): Error {
  const advice = isSecure ? 'the server closed the connection during the TLS handshake' : HTTPS_ADVICE;
  return new Error(
    `no HTTP/2 response from ${origin}: ${advice}. If the endpoint is a load balancer, it may have no healthy backend`,
  );
}

/** Explains a response in another protocol than HTTP/2. */
export function wrongProtocolError(origin: string, cause: Error): Error {
  const advice = origin.startsWith('https:') ? 'a proxy must forward TCP or gRPC' : HTTPS_ADVICE;
  return new Error(`the response is not HTTP/2; ${advice}`, { cause });
}

/** Replaces a cryptic error from before the server's first frame with advice on how to fix it. */
export function explainConnectError(
  error: NodeJS.ErrnoException,
  security: TlsConnectOptions,
  isAfterTls: boolean,
): Error {
  const { code = '' } = error;
  if (isAfterTls && /ECONNRESET|EPIPE/.test(code)) return certificateRejectedError(security);
  // A server that refuses the client's certificate sends an alert or resets the connection.
  const advice = (/ALERT|ECONNRESET|EPIPE/.test(code) ? security.certificateProblem : undefined) ?? ADVICE.get(code);
  return advice === undefined ? error : new Error(advice, { cause: error });
}

const HTTPS_ADVICE = 'if the server uses TLS, the endpoint must begin with https://';
const CERTIFICATE_ADVICE = 'the client certificate may be missing or not accepted (tls.certFile and tls.keyFile)';
const UNKNOWN_CA = "the server's certificate is signed by an unknown CA (tls.caFile)";

/** Troubleshooting hints for errors that occur before the server's first response. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  ['ERR_SSL_WRONG_VERSION_NUMBER', 'this server does not use TLS: the endpoint must begin with http://'],
  ['ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED', CERTIFICATE_ADVICE],
  ['INVALID_PURPOSE', "the server's certificate is not valid for servers: its extended key usage lacks serverAuth"],
  ['SELF_SIGNED_CERT_IN_CHAIN', UNKNOWN_CA],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', UNKNOWN_CA],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', UNKNOWN_CA],
]);

/** Loads node:tls at its first use, because it would add several milliseconds to every command. */
function nodeTls(): typeof Tls {
  return process.getBuiltinModule('node:tls');
}

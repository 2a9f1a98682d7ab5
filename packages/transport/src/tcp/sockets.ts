/** Creates the plain TCP sockets between members. See tcp/tls-sockets.ts for the TLS equivalent. */

import { connect, createServer, isIP, type LookupFunction, type Server, type Socket } from 'node:net';
import { inMicrotask } from '@quorate/io/node';
import { sharedLookup } from '@quorate/runtime/lookups';
import type { Validity } from '@quorate/runtime/tls-files';
import type { JoinToken } from './join-token.js';
import { type BoundServers, listenAtHost } from './listen.js';
import type { PeerSchemes } from './peer-schemes.js';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** How members connect to each other. */
export interface Transport {
  /**
   * Connects to host:port, buffering writes until the connection is open. `ip` replaces the lookup of the host's name.
   * Throws a RangeError if the address is invalid.
   */
  dial(address: string, ip?: string): Socket;
  /** Creates a server without starting to listen. */
  server(onSocket: (socket: Socket) => void, connectionsMax: number): Server;
  /** Whether outbound connections begin with a TLS handshake. */
  readonly isSecure: boolean;
  /** The validity of this member's certificates, with TLS. */
  readonly expiry?: Validity;
  /** The secret that members prove to each other in their handshakes. */
  readonly token?: JoinToken | undefined;
  /** Set if a peer's https URL forbids plain TCP. */
  readonly schemes?: PeerSchemes | undefined;
  /** Closes accepted connections that have not been passed to `onSocket` yet. */
  closeHandshaking(): void;
}

/** Parses `host:port` or `[IPv6]:port`. Throws a RangeError that says what is wrong. */
export function parseAddress(address: string): HostPort {
  const match = /^(?:\[([0-9A-Fa-f:.%\w]+)\]|([^:[\]\s/]+)):(\d{1,5})$/u.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || !(port >= 1 && port <= 65_535)) {
    throw new RangeError(`invalid address ${JSON.stringify(address)}: expected host:port or [IPv6 address]:port`);
  }
  return { host, port };
}

export function formatAddress({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Connects to `address`. Disables Nagle's algorithm, because frames are already batched. Throws a RangeError if the
 * address is invalid.
 *
 * When dialling an unused local port, the kernel may pick that same port as the source, so the socket connects to
 * itself. This function resets a self-connection, because a normal close would leave the port blocked for a minute.
 */
export function dialSocket(address: string, ip?: string): Socket {
  const { host, port } = parseAddress(address);
  const socket = connect({ host, port, noDelay: true, lookup: lookupOf(ip) });
  socket.once('connect', () => resetIfSelfConnected(socket, address));
  return socket;
}

/** Returns a lookup that finds `ip` for every name, or the system's lookup if there is no `ip`. */
export function lookupOf(ip: string | undefined): LookupFunction {
  if (ip === undefined) return sharedLookup;
  const family = isIP(ip);
  return (_name, { all }, found) =>
    inMicrotask(() => found(null, all === true ? [{ address: ip, family }] : ip, family));
}

/** Whether `address` is valid, and its host is a name rather than an IP address. */
export function hasHostName(address: string): boolean {
  try {
    return isIP(parseAddress(address).host) === 0;
  } catch {
    return false;
  }
}

/**
 * The IP address of a socket's other end. A listener on `::` reports IPv4 addresses with a prefix, which is left out.
 */
export function remoteIp({ remoteAddress }: Socket): string | undefined {
  return remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '');
}

export function resetIfSelfConnected(socket: Socket, address: string): void {
  const isOwn = socket.localPort === socket.remotePort && socket.localAddress === socket.remoteAddress;
  if (!isOwn) return;
  socket.emit('error', new Error(`no process is listening on ${address}: the socket connected to itself`));
  // Close a TLS connection with destroy(), because Node.js can reset only plain TCP connections.
  if ('encrypted' in socket) socket.destroy();
  else socket.resetAndDestroy();
}

/** Creates a server without starting to listen. */
export function socketServer(onSocket: (socket: Socket) => void, connectionsMax: number): Server {
  const server = createServer({ noDelay: true }, onSocket);
  server.maxConnections = connectionsMax;
  return server;
}

export const plainTransport: Transport = {
  dial: dialSocket,
  server: socketServer,
  isSecure: false,
  closeHandshaking: () => {},
};

/** Listens on every address of the host. Rejects with an error that names the address and the cause. */
export async function listenAt(create: () => Server, at: HostPort): Promise<BoundServers<Server>> {
  try {
    return await listenAtHost(create, at);
  } catch (cause) {
    const where = formatAddress(at);
    const messages: Record<string, string> = {
      EADDRINUSE: `cannot listen for members on ${where}: address already in use`,
      EADDRNOTAVAIL: `cannot listen for members on ${where}: this machine does not have that address`,
      EACCES: `cannot listen for members on ${where}: permission denied`,
      ENOTFOUND: `cannot listen for members on ${where}: the host name does not resolve`,
    };
    const { code = '' } = cause as NodeJS.ErrnoException;
    throw new Error(messages[code] ?? `cannot listen for members on ${where}`, { cause });
  }
}

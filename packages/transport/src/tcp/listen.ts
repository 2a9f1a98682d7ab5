/**
 * Listens on the same port at every address of a host name. By default Node.js binds only the first address: a server
 * at `localhost` would listen on ::1 and refuse connections to 127.0.0.1, or the reverse.
 */
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, isIP, type Server } from 'node:net';

export interface ListenAddress {
  /** Host name, or address without brackets; '' means all interfaces. */
  readonly host: string;
  /** Port number; 0 picks a free port. */
  readonly port: number;
}

/** The subset of net.Server used here, declared separately so that users of this package do not need @types/node. */
export interface Listener {
  listen(at: { readonly host?: string; readonly port: number; readonly backlog: number }): unknown;
  close(): unknown;
}

export interface BoundServers<AnyListener extends Listener> {
  readonly port: number;
  /** One server for each address. */
  readonly servers: readonly AnyListener[];
}

/**
 * Error codes meaning that an IP address, or its whole family (IPv4 or IPv6), is unavailable on this machine. A host
 * name may resolve to such addresses.
 */
const UNAVAILABLE_ADDRESS_CODES: ReadonlySet<string | undefined> = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EINVAL']);
/** Maximum number of attempts to find a port that is free on all of the host's addresses. */
const PORTS_TRIED_MAX = 20;
/** Connections that may wait to be accepted, within the system's limit. A burst overflows Node's 511. */
const BACKLOG = 65_535;

/**
 * Creates and starts one server per address, using `search` to resolve host names. If resolving or listening fails,
 * closes all the servers and rejects with that error.
 */
export async function listenAtHost<AnyListener extends Listener>(
  create: () => AnyListener,
  { host, port }: ListenAddress,
  search: (name: string) => Promise<readonly string[]> = addressesOf,
): Promise<BoundServers<AnyListener>> {
  const isName = host !== '' && isIP(host) === 0 && !host.includes('%');
  const addresses = isName ? await search(host) : [host];

  for (let tried = 1; ; tried += 1) {
    const servers: AnyListener[] = [];
    try {
      return await listenAtAll(create, addresses, port, servers);
    } catch (error) {
      for (const server of servers) server.close();
      const mayTryAnother = port === 0 && codeOf(error) === 'EADDRINUSE' && tried < PORTS_TRIED_MAX;
      if (!mayTryAnother) throw error;
    }
  }
}

/**
 * Replaces port 0 in an address with a free port. This is done in advance because peers must be told the port before
 * this member starts listening.
 */
export async function withFreePort(address: string): Promise<string> {
  const host = /^(.+):0$/.exec(address)?.[1];
  if (host === undefined) return address;
  const { port, servers } = await listenAtHost(() => createServer(), {
    host: host.replace(/^\[(.*)\]$/, '$1'),
    port: 0,
  });
  await Promise.all(servers.map((server) => new Promise((resolve) => void server.close(resolve))));
  return `${host}:${port}`;
}

async function addressesOf(name: string): Promise<readonly string[]> {
  const found = await lookup(name, { all: true });
  return [...new Set(found.map(({ address }) => address))];
}

/**
 * Starts a server on each address. Appends each started server to `servers`, so that the caller can close them all
 * after an error.
 */
async function listenAtAll<AnyListener extends Listener>(
  create: () => AnyListener,
  addresses: readonly string[],
  port: number,
  servers: AnyListener[],
): Promise<BoundServers<AnyListener>> {
  let boundPort = port;
  let missing: unknown;

  for (const address of addresses) {
    const server = create();
    server.listen({ ...(address !== '' && { host: address }), port: boundPort, backlog: BACKLOG });
    try {
      await once(server as unknown as Server, 'listening');
    } catch (error) {
      if (!UNAVAILABLE_ADDRESS_CODES.has(codeOf(error))) throw error;
      missing = error;
      continue;
    }

    servers.push(server);
    const bound = (server as unknown as Server).address();
    if (typeof bound === 'object' && bound !== null) boundPort = bound.port;
  }

  if (servers.length === 0) throw missing;
  return { port: boundPort, servers };
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code;
}

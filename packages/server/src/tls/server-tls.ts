/**
 * Manages a running server's certificates for the client port, the peer port and outgoing HTTP requests to other
 * members.
 */
import path from 'node:path';
import type { TlsOptions } from '@quorate/io';
import {
  authoritiesOf,
  type Expiry,
  TlsAcceptor,
  type TlsAcceptorOptions,
  TlsCredentials,
  type TlsListener,
  verifyServer,
  watchExpiry,
} from '@quorate/io/tls';
import { trustAnchorOf } from '@quorate/runtime/tls-files';
import type { HttpTlsOptions, ListenerOptions } from '../http/server.js';
import { type CallSecurity, secureCalls } from './call-security.js';
import { type ClientPort, type TlsPlan, USERS_CA } from './plan.js';
import { selfSigned } from './self-signed.js';

export interface ServerTlsOptions {
  /** Data directory, for certificates that the server makes itself. */
  readonly dir: string;
  /** Host names and addresses to put in self-signed certificates. */
  readonly hosts: readonly string[];
  readonly isProbe: (path: string) => boolean;
  /** Notified when the client port reloads its certificates. The member reports reloads on the peer port itself. */
  readonly listener: TlsListener;
  /** Called when a certificate of the client port is about to expire. */
  readonly onExpiry: (expiry: Expiry) => void;
  readonly onRefused: TlsAcceptorOptions['onRefused'];
}

/**
 * Maximum number of concurrent TLS handshakes with clients. Together, this many handshakes occupy the main thread for
 * about 60 ms.
 */
const HANDSHAKES_MAX = 32;

export class ServerTls {
  readonly clients: TlsCredentials | undefined;
  readonly members: TlsCredentials | undefined;
  readonly #port: ClientPort | undefined;
  readonly #protocolsByAddress: TlsPlan['offers'];
  readonly #options: ServerTlsOptions;
  readonly #stopWarning: (() => void) | undefined;

  private constructor(
    port: ClientPort | undefined,
    offers: TlsPlan['offers'],
    clients: TlsCredentials | undefined,
    members: TlsCredentials | undefined,
    options: ServerTlsOptions,
  ) {
    this.#port = port;
    this.#protocolsByAddress = offers;
    this.clients = clients;
    this.members = members;
    this.#options = options;
    clients?.listen(options.listener);
    this.#stopWarning = clients && watchExpiry(clients, options.onExpiry);
  }

  /** Rejects with an Error that names the file which cannot be used. */
  static async open(plan: TlsPlan, options: ServerTlsOptions): Promise<ServerTls> {
    const { clients, members } = await withSelfSigned(plan, options);
    const forMembers = members && (await TlsCredentials.load(members));
    try {
      const forClients = clients && (await TlsCredentials.load(optionsOf(clients)));
      return new ServerTls(clients, plan.offers, forClients, forMembers, options);
    } catch (error) {
      forMembers?.close();
      throw error;
    }
  }

  /** Whether clients must use TLS. Health probes may be exempt. */
  get isRequired(): boolean {
    return this.#port !== undefined && this.#port.plain !== 'allowed';
  }

  /** The TLS options, or undefined if the client port does not use TLS. */
  get http(): HttpTlsOptions | undefined {
    const [port, credentials, members] = [this.#port, this.clients, this.members];
    if (port === undefined || credentials === undefined) return undefined;
    const { onRefused } = this.#options;
    const common = { credentials, members, handshakesMax: HANDSHAKES_MAX, onRefused };
    return {
      // A getter, because the CA file may be replaced while the member runs.
      get namesUsers(): boolean {
        if (port.namesUsers !== 'by-ca') return port.namesUsers;
        return credentials.authorities.every(({ subject }) => subject === `CN=${USERS_CA}`);
      },
      accept: (options) => new TlsAcceptor({ ...common, ...options }),
    };
  }

  /**
   * Returns the paths and protocols to serve on a client address. The optional `serves` predicate selects the paths.
   */
  offerAt(address: string, serves?: (path: string) => boolean): ListenerOptions {
    const offer = this.#protocolsByAddress?.get(address);
    if (this.#port === undefined || offer?.tls === false) return { serves };
    const plain = offer === undefined ? this.#port.plain : offer.plain ? 'allowed' : 'refused';
    if (plain === 'allowed') return { serves, tls: true };
    return { serves, tls: true, servesPlainly: plain === 'probes' ? this.#options.isProbe : () => false };
  }

  /** TLS settings for HTTP requests to other members, or undefined for plaintext. */
  get calls(): CallSecurity | undefined {
    const { clients, members } = this;
    if (clients === undefined) return undefined;
    const trust = { credentials: clients, members };
    const calls = secureCalls(() => {
      const ca = authoritiesOf(trust).map(trustAnchorOf);
      return {
        ...(members ?? clients).client,
        ...(ca.length > 0 && { ca, allowPartialTrustChain: true }),
        rejectUnauthorized: clients.options.verifyServers ?? true,
      };
    }, this.#port?.plain === 'allowed');

    return {
      ...calls,
      connect: (host, port) => {
        const socket = calls.connect(host, port);
        // A revoked member must neither get the join token nor respond on behalf of the cluster.
        return socket.once('secureConnect', () => {
          const admitted = verifyServer(socket, trust);
          if (typeof admitted === 'string') socket.destroy(new Error(admitted));
        });
      },
    };
  }

  close(): void {
    this.#stopWarning?.();
    this.clients?.close();
    this.members?.close();
  }
}

function optionsOf({ namesUsers: _namesUsers, plain: _plain, ...options }: ClientPort): TlsOptions {
  return options;
}

/**
 * Returns the TLS options of the client port and the peer port. Adds a self-signed certificate for each port named in
 * `selfSigned`.
 */
async function withSelfSigned(
  { clients, members, selfSigned: own }: TlsPlan,
  { dir, hosts }: ServerTlsOptions,
): Promise<Pick<TlsPlan, 'clients' | 'members'>> {
  if (own === undefined) return { clients, members };
  const make = (port: string): ReturnType<typeof selfSigned> =>
    selfSigned(path.join(dir, 'fixtures', port), hosts, own.days);
  return {
    clients: own.clients ? { namesUsers: false, plain: 'refused', ...clients, ...(await make('client')) } : clients,
    members: own.members ? { ...members, ...(await make('peer')) } : members,
  };
}

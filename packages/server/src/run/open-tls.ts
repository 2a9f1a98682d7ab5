/** Loads a server's certificates at startup, and logs reloads, expiry warnings and TLS errors. */
import type { Audit } from '../auth/audit.js';
import { isUnspecified, parseAddress } from '../config/address.js';
import type { Config } from '../config/settings.js';
import { isForOperators } from '../listen/claims.js';
import { tlsPlan } from '../tls/plan.js';
import type { ServerTls } from '../tls/server-tls.js';
import type { EtcdOptions } from './etcd-options.js';
import type { Log } from './log.js';

/** The subset of ServerTls that the running server needs. */
export type PortSecurity = Pick<
  ServerTls,
  'clients' | 'members' | 'isRequired' | 'http' | 'offerAt' | 'calls' | 'close'
>;

const WITHOUT_TLS: PortSecurity = {
  clients: undefined,
  members: undefined,
  isRequired: false,
  http: undefined,
  calls: undefined,
  offerAt: (_address, serves) => ({ serves }),
  close: () => {},
};

/** Loads the certificates. Must succeed before the server starts listening. */
export async function openTls(
  config: Config,
  log: Log,
  etcdOptions: EtcdOptions | undefined,
  audit: Audit | undefined,
): Promise<PortSecurity> {
  const plan = etcdOptions?.tls ?? tlsPlan(config);
  const { clients, members, selfSigned: own } = plan;
  const isPlain = clients === undefined && members === undefined && own?.clients !== true && own?.members !== true;
  if (isPlain) return WITHOUT_TLS;
  // Imported lazily, because loading node:tls takes several milliseconds.
  const { ServerTls: Opened } = await import('../tls/server-tls.js');
  const {
    raftStoreDir: dir = '.',
    serverAddress,
    raftAddress = '',
    advertiseAddress,
    raftAdvertiseAddress = '',
  } = config;
  const addresses = [advertiseAddress, serverAddress, raftAdvertiseAddress, raftAddress].map(parseAddress);
  const hosts = addresses.flatMap((address) => (address === undefined || isUnspecified(address) ? [] : address.host));
  const tls = await Opened.open(plan, {
    dir,
    hosts: [...new Set([...hosts, 'localhost'])],
    isProbe: isForOperators,
    listener: {
      changed: () => log.info({ port: 'clients' }, 'certificates-changed'),
      refused: ({ message: reason }) => log.error({ port: 'clients', reason }, 'certificates-refused'),
    },
    onExpiry: (expiry) => log.warn({ port: 'clients', ...expiry }, 'certificate-expires'),
    onRefused: (reason, remote) => {
      log.warn({ port: 'clients', remote, reason }, 'tls-refused');
      audit?.record({ user: undefined, address: remote, call: 'TLS connection', outcome: reason });
    },
  });
  for (const reason of tls.clients?.unfitFor('serverAuth') ?? [])
    log.warn({ port: 'clients', reason }, 'certificate-unfit');
  return tls;
}

/** Loads a server's certificates at startup, and logs reloads, expiry warnings and TLS errors. */
import { refuseAmbiguousPath } from '@quorate/io/node';
import type { Audit } from '../auth/audit.js';
import { isUnspecified, parseAddress } from '../config/address.js';
import { type Config, settings } from '../config/settings.js';
import { isProbePath } from '../http/reservations.js';
import { type TlsPlan, tlsPlan } from '../tls/plan.js';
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

  // Self-signed certificates create the data directory before the member does.
  if (own?.clients || own?.members) await refuseAmbiguousPath(dir);
  const tls = await Opened.open(plan, {
    dir,
    hosts: [...new Set([...hosts, 'localhost'])],
    isProbe: isProbePath,
    listener: {
      changed: () => log.info({ port: 'clients' }, 'certificates-changed'),
      refused: ({ message: reason }) => log.error({ port: 'clients', reason }, 'certificates-refused'),
    },
    onExpiry: (expiry) => log.warn({ port: 'clients', ...expiry }, 'certificate-expires'),
    onRefused: (reason, remote) => {
      log.warn({ port: 'clients', remote, reason }, 'tls-refused');
      audit?.record({ user: undefined, address: remote, call: 'TLS connection', outcome: reason });
    },
  }).catch((error: Error) => Promise.reject(withSettingName(error, plan, config, etcdOptions !== undefined)));

  for (const reason of tls.clients?.keyUsageProblems('serverAuth') ?? []) {
    log.warn({ port: 'clients', reason }, 'certificate-unfit');
  }
  return tls;
}

const FILES = [
  ['certFile', 'Cert'],
  ['keyFile', 'Key'],
  ['caFile', 'Ca'],
  ['crlFile', 'Crl'],
] as const;

/** Adds the responsible setting to an error about a file that cannot be read. */
function withSettingName(error: Error, plan: TlsPlan, config: Config, hasEtcdFlags: boolean): Error {
  for (const [field, kind] of FILES) {
    const port = [plan.members, plan.clients].find((one) => error.message.startsWith(`${one?.[field]} cannot be read`));
    if (port === undefined) continue;
    const key = `${port === plan.members ? 'peerTls' : 'tls'}${kind}File` as const;
    if (hasEtcdFlags || config[key] !== undefined) {
      return new Error(`${settings[key][hasEtcdFlags ? 'etcd' : 'name']}: ${error.message}`);
    }
    const advice = `Copy the files created by \`quorate certificates ${config.raftNodeId}\` into that directory, or correct --name`;
    return new Error(`--tls-dir (QUORATE_TLS_DIR): ${error.message}. ${advice}`);
  }
  return error;
}

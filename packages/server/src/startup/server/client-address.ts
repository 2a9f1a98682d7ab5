/** Chooses the client address that a member advertises, once its port is bound and its certificate is loaded. */
import { type Address, formatAddress } from '../../config/address.js';
import type { Config } from '../../config/settings.js';
import type { Log } from '../log.js';
import type { PortSecurity } from '../open-tls.js';

export function clientAddressOf(config: Config, bound: Address, tls: PortSecurity, log: Log): string {
  const { advertiseAddress, addressFromPeer: derived } = config;
  if (advertiseAddress === '') return formatAddress(bound);
  if (derived === undefined || formatAddress(derived) !== advertiseAddress) return advertiseAddress;
  // Clients that follow the member list, such as `etcdctl --cluster`, refuse a host that the certificate does not name.
  if (!tls.clients?.namesHost('localhost') || tls.clients.namesHost(derived.host)) return advertiseAddress;
  const local = formatAddress({ ...derived, host: 'localhost' });
  log.warn(
    `the client port's certificate does not name ${derived.host}, so ${local} is advertised instead: ` +
      'if clients or members are on other machines, restart with that host in the certificate, or with QUORATE_ADVERTISE',
  );
  return local;
}

/**
 * Summarizes a member's TLS and authentication settings for its first log line, so that a missing setting is noticed.
 */
import { type Config, declaresRoot, type EtcdOptions, tlsPlan } from '@quorate/server/config';

/** `optional` means that the port also serves connections without TLS. */
type TlsState = 'on' | 'optional' | 'off';

export interface SecuritySummary {
  readonly clientTls: TlsState;
  readonly peerTls: TlsState;
  /**
   * Whether authentication is on. Without a root user in the settings, that depends on the cluster's data, which has
   * not been read yet.
   */
  readonly users: 'on' | 'off unless enabled in the cluster';
}

export function summarizeSecurity(config: Config, etcdOptions: EtcdOptions | undefined): SecuritySummary {
  const { clients, members, selfSigned, offers } = etcdOptions?.tls ?? tlsPlan(config);
  const addresses = [config.serverAddress, ...(etcdOptions?.clientAddresses ?? [])];
  const servesPlain = addresses.some((address) => offers?.get(address)?.plain ?? config.tlsPlain === 'allowed');
  return {
    clientTls: stateOf(clients !== undefined || selfSigned?.clients === true, servesPlain),
    peerTls: stateOf(
      members !== undefined || selfSigned?.members === true,
      (members?.plain ?? config.peerTlsPlain) === 'allowed',
    ),
    users: declaresRoot(config) ? 'on' : 'off unless enabled in the cluster',
  };
}

function stateOf(hasTls: boolean, servesPlain: boolean): TlsState {
  if (!hasTls) return 'off';
  return servesPlain ? 'optional' : 'on';
}

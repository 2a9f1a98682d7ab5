/** Real servers for the tests: etcd and Quorate, both started with etcd's flags. */
import { EtcdServers, type EtcdServersOptions, QUORATE_ETCD, skipWithoutEtcd } from '@quorate/testkit';

export type Kind = 'etcd' | 'quorate';

export type Servers = EtcdServers;

const COMMANDS: Readonly<Record<Kind, readonly string[]>> = {
  etcd: ['etcd'],
  quorate: QUORATE_ETCD,
};

/**
 * Returns the reason for skipping the tests of this server, or false if they should run. CI never skips them: there, a
 * missing server makes the tests fail.
 */
export function skipOf(kind: Kind): string | false {
  return kind === 'etcd' && skipWithoutEtcd();
}

export function startServers(kind: Kind, options: Omit<EtcdServersOptions, 'command'> = {}): Promise<Servers> {
  return EtcdServers.start({ ...options, command: COMMANDS[kind] });
}

/**
 * Enables authentication at a cluster's first start, or warns if other machines can reach a port without
 * authentication.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ClientGate } from '@quorate/core';
import type { Member } from '@quorate/replica';
import { declareRoot } from '@quorate/replica/starting';
import { errorFields } from '../common/error-fields.js';
import { isLoopback } from '../config/address.js';
import { unexpandedMessage } from '../config/readings.js';
import { declaresRoot } from '../config/root-relations.js';
import { type Config, type SettingKey, settings } from '../config/settings.js';
import type { Log } from './log.js';
import { endOf } from './member-end.js';

/**
 * Milliseconds between two attempts to enable authentication. The obstacle may be a member that an operator is about to
 * upgrade.
 */
const RETRY_MS = 5_000;

const STAYS_DISABLED =
  'authentication is disabled, so every client has every permission. QUORATE_ROOT_PASSWORD and QUORATE_ROOT_CERTIFICATE act only ' +
  'once, and root has disabled it since, perhaps before a backup was made: run quorate auth enable';

export interface ClientPorts {
  readonly gate: Pick<ClientGate, 'awaitsAuth'>;
  /** The host:port of each listener for clients. */
  readonly addresses: readonly string[];
  /** True if no client gets in without a certificate. */
  readonly requireCertificates: boolean;
  /** True if the program is `quorate-etcd`, which takes etcd's flags instead of Quorate's variables for security. */
  readonly isEtcdCommand?: boolean;
}

/**
 * Resolves when the member is ready and as secure as its settings demand, or when the member has stopped. Never
 * rejects.
 */
export async function secureStart(member: Member, config: Config, ports: ClientPorts, log: Log): Promise<void> {
  const stopped = new AbortController();
  void endOf(member).then(() => stopped.abort());

  while (!stopped.signal.aborted) {
    try {
      await member.ready();
      if (member.door.rights().auth.isEnabled) return;
      // If root has disabled authentication, it stays disabled.
      if (!ports.gate.awaitsAuth) return declaresRoot(config) ? log.warn(STAYS_DISABLED) : warnIfOpen(ports, log);

      refuseUnexpanded(config, ['rootPassword']);
      await declareRoot(member, config.rootPassword, config.raftTimeoutMs);
      return log.info('authentication is enabled, with the user root');
    } catch (error) {
      const isStopping = stopped.signal.aborted || (error as { readonly code?: unknown }).code === 'stopped';
      if (isStopping || !ports.gate.awaitsAuth) return;
      log.error(errorFields(error), 'cannot enable authentication, so no client is served');
      await delay(RETRY_MS, undefined, { signal: stopped.signal }).catch(() => {});
    }
  }
}

function warnIfOpen({ addresses, requireCertificates, isEtcdCommand }: ClientPorts, log: Log): void {
  const open = requireCertificates ? [] : addresses.filter((address) => !isLoopback(address));
  if (open.length === 0) return;
  const remedy = isEtcdCommand
    ? 'run `etcdctl auth enable`, or serve https with --client-cert-auth and --trusted-ca-file (docs/reference/quorate-etcd.md)'
    : 'set QUORATE_ROOT_PASSWORD or QUORATE_TLS_DIR (docs/operating/security.md)';
  const advice = `${remedy}, or listen on localhost`;
  log.warn({ addresses: open, advice }, 'anybody who reaches this port can read and write all keys');
}

/** Throws if one of these secrets is a placeholder. */
export function refuseUnexpanded({ unexpanded = [] }: Config, keys: readonly SettingKey[]): void {
  const name = keys.map((key) => settings[key].name).find((one) => unexpanded.includes(one));
  if (name !== undefined) throw new Error(`${name}: ${unexpandedMessage(name)}`);
}

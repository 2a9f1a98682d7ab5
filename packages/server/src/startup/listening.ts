/**
 * Opens the listeners for clients and operators. If one fails, the error names the setting and the address, and
 * suggests a fix.
 */
import { lookup } from 'node:dns/promises';
import { isLoopback } from '@quorate/common/loopback';
import { type Address, parseAddress } from '../config/address.js';
import type { Config } from '../config/settings.js';
import { isProbePath } from '../http/reservations.js';
import type { HttpServer } from '../http/server.js';
import type { EtcdOptions } from './etcd-options.js';
import type { Log } from './log.js';
import type { PortSecurity } from './open-tls.js';

/**
 * Resolves with the address that the main listener is bound to. If this fails, the caller must close the server,
 * because some listeners may already be open.
 */
export async function listenForClients(
  http: HttpServer,
  tls: PortSecurity,
  { serverAddress }: Config,
  etcdOptions: EtcdOptions | undefined,
): Promise<Address> {
  const setting = etcdOptions === undefined ? '--listen' : '--listen-client-urls';
  const boundAddress = await withListenAdvice(
    http.listen(serverAddress, tls.offerAt(serverAddress)),
    setting,
    serverAddress,
  );

  for (const address of etcdOptions?.clientAddresses ?? []) {
    await withListenAdvice(http.listen(address, tls.offerAt(address)), '--listen-client-urls', address);
  }
  for (const address of etcdOptions?.metricsAddresses ?? []) {
    await withListenAdvice(http.listen(address, tls.offerAt(address, isProbePath)), '--listen-metrics-urls', address);
  }
  return boundAddress;
}

/**
 * Debian and Ubuntu give a machine's own name the address 127.0.1.1. A listener at that name works, but only for this
 * machine.
 */
export async function warnOfLoopbackNames({ serverAddress, raftAddress = '' }: Config, log: Log): Promise<void> {
  for (const [prefix, address] of [
    ['--', serverAddress],
    ['--peer-', raftAddress],
  ] as const) {
    const { host = '', port } = parseAddress(address) ?? {};
    if (host === '' || isLoopback(address)) continue;
    const bound = (await lookup(host, { all: true }).catch(() => [])).map((found) => found.address);
    if (bound.length === 0 || !bound.every((one) => isLoopback(`[${one}]:0`))) continue;
    log.warn(
      `${prefix}listen ${address} accepts no other machine, because ${host} is the loopback address ${bound[0]} here (see /etc/hosts): ` +
        `give ${prefix}listen 0.0.0.0:${port} ${prefix}advertise ${address}`,
    );
  }
}

const UNKNOWN_HOST = 'unknown host: use a name or address of this machine, or 0.0.0.0 for all interfaces';
const LISTEN_ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: 'address already in use: stop the process that is using it, or choose another port',
  EADDRNOTAVAIL: 'address not available: use an address of this machine, or 0.0.0.0 for all interfaces',
  EACCES: 'permission denied: choose port 1024 or higher, or allow this process to bind lower ports',
  ENOTFOUND: UNKNOWN_HOST,
  EAI_AGAIN: UNKNOWN_HOST,
};

/** Adds the setting, the address and advice to the error if listening fails. */
async function withListenAdvice(listening: Promise<Address>, setting: string, address: string): Promise<Address> {
  try {
    return await listening;
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException;
    throw new Error(`${setting}: cannot listen on ${address}: ${LISTEN_ADVICE[code] ?? message}`, { cause });
  }
}

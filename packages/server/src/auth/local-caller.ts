/** Detects whether a caller is on the member's own machine. */
import { networkInterfaces } from 'node:os';

/** `address` is the caller's host:port, as its socket reports it. */
export function isLocalCaller(address = ''): boolean {
  const host = address.slice(0, address.lastIndexOf(':')).replace(/^::ffff:(?=\d+\.)/, '');
  return host === '::1' || host.startsWith('127.') || ownHosts().includes(host);
}

function ownHosts(): readonly string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((entries = []) => entries.map(({ address }) => address));
  } catch {
    // A sandbox may forbid listing the interfaces.
    return [];
  }
}

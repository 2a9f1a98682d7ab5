/**
 * Looks up host names for sockets, with one pending lookup for each name.
 *
 * Node.js runs only two lookups at a time, and cannot cancel one. While a name server is down, every dial would add a
 * lookup that outlasts the dial's timeout, and the application's own lookups would wait behind the growing backlog.
 */
import type { LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';

type Callback = Parameters<LookupFunction>[2];

const pendingLookups = new Map<string, Callback[]>();

export const sharedLookup: LookupFunction = (name, options, callback) => {
  const key = JSON.stringify([name, options]);
  const callbacks = pendingLookups.get(key) ?? [];
  if (callbacks.push(callback) > 1) return;
  pendingLookups.set(key, callbacks);
  process.getBuiltinModule('node:dns').lookup(name, options, (...result) => {
    pendingLookups.delete(key);
    for (const one of callbacks) one(...result);
  });
};

/**
 * Returns a DNS lookup that rotates the name's addresses by `dials`, the number of earlier connection attempts. A
 * frozen machine still accepts connections, so a socket would otherwise never try the other addresses.
 */
export function rotatingLookup(dials: number): LookupFunction {
  const rotated = (found: readonly LookupAddress[]): LookupAddress[] => {
    // Rotate only within the first address family, to keep the system's preference for IPv4 or IPv6.
    const first = found.filter(({ family }) => family === found[0]?.family);
    return [...new Set([...first.slice(dials % first.length), ...found])];
  };
  return (name, options, callback) =>
    sharedLookup(name, options, (error, found, family) =>
      callback(error, Array.isArray(found) ? rotated(found) : found, family),
    );
}

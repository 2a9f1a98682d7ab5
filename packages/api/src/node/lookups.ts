/**
 * Looks up host names for sockets, with one pending lookup for each name.
 *
 * Node.js runs only two lookups at a time, and cannot cancel one. While a name server is down, every dial would add a lookup that takes
 * longer than the dial may, and the application's own lookups would wait behind the growing pile.
 */
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';

type Callback = Parameters<LookupFunction>[2];

const waiting = new Map<string, Callback[]>();

export const sharedLookup: LookupFunction = (name, options, callback) => {
  const key = JSON.stringify([name, options]);
  const callbacks = waiting.get(key) ?? [];
  if (callbacks.push(callback) > 1) return;
  waiting.set(key, callbacks);
  dns.lookup(name, options, (...result) => {
    waiting.delete(key);
    for (const one of callbacks) one(...result);
  });
};

/**
 * Returns a lookup that begins with another of the name's addresses for each number of earlier dials. A frozen machine accepts connections,
 * so a socket would never get past it to the other members of the name.
 */
export function rotatingLookup(dials: number): LookupFunction {
  const rotated = (found: readonly LookupAddress[]): LookupAddress[] => {
    // The system's choice between IPv4 and IPv6 stays.
    const first = found.filter(({ family }) => family === found[0]?.family);
    return [...new Set([...first.slice(dials % first.length), ...found])];
  };
  return (name, options, callback) =>
    sharedLookup(name, options, (error, found, family) =>
      callback(error, Array.isArray(found) ? rotated(found) : found, family),
    );
}

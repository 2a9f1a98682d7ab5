/**
 * Checks whether two URL lists resolve to the same addresses. This is needed because etcd lets a member be listed by
 * host name but advertise an IP address. DNS lookups are retried for 30 s, since a new container's name may not resolve
 * immediately.
 */
import { lookup } from 'node:dns/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { type Address, parseAddress } from '@quorate/server/config';

/** Looks up the IP addresses of a host name. Rejects if the name is unknown. */
export type Resolve = (host: string) => Promise<readonly string[]>;

const DNS_TIMEOUT_MS = 30_000;
const RETRY_INTERVAL_MS = 1_000;

export async function haveSameAddresses(
  left: readonly string[],
  right: readonly string[],
  resolve: Resolve = resolveWithRetry,
): Promise<boolean> {
  if (!haveSamePorts(left, right)) return false;
  const unmatched = await Promise.all(left.map((url) => addressesOf(url, resolve)));
  for (const url of right) {
    const wanted = await addressesOf(url, resolve);
    const found = unmatched.findIndex((known) => known.some((one) => wanted.includes(one)));
    if (found === -1) return false;
    unmatched.splice(found, 1);
  }
  return true;
}

/** Whether both lists use the same ports. Lists with different ports cannot match, so they need no DNS lookup. */
export function haveSamePorts(left: readonly string[], right: readonly string[]): boolean {
  return portsOf(left) === portsOf(right);
}

function portsOf(urls: readonly string[]): string {
  return urls
    .map((url) => addressOf(url).port)
    .toSorted((a, b) => a - b)
    .join();
}

/** Extracts the host and port from a URL that parseUrls() has already validated. */
function addressOf(url: string): Address {
  return parseAddress(url.replace(/^https?:\/\//i, '')) as Address;
}

async function addressesOf(url: string, resolve: Resolve): Promise<readonly string[]> {
  const { host, port } = addressOf(url);
  const addresses = await resolve(host);
  return addresses.map((address) => `${address} ${port}`);
}

/** Retries the DNS lookup for up to DNS_TIMEOUT_MS, then returns an empty list. */
async function resolveWithRetry(host: string): Promise<readonly string[]> {
  const deadlineMs = performance.now() + DNS_TIMEOUT_MS;
  for (;;) {
    try {
      return (await lookup(host, { all: true })).map(({ address }) => address);
    } catch {
      if (performance.now() > deadlineMs) return [];
      await delay(RETRY_INTERVAL_MS);
    }
  }
}

/** URLs in etcd's flags: lists of `http://host:port`, separated by commas. */
import { type Address, formatAddress, parseAddress } from './address.js';

export interface Url {
  /** The URL as given, without a slash at the end. */
  readonly text: string;
  /** The URL's address, as host:port. */
  readonly address: string;
  readonly isSecure: boolean;
}

/** Returns the distinct URLs in alphabetical order, as etcd keeps them, or an error message. */
export function parseUrls(list: string): readonly Url[] | string {
  const urls: Url[] = [];
  for (const text of new Set(list.split(',').map((part) => part.trim().replace(/\/$/, '')))) {
    const url = parseUrl(text);
    if (typeof url === 'string') return url;
    urls.push(url);
  }
  return urls.toSorted((a, b) => (a.text < b.text ? -1 : 1));
}

function parseUrl(text: string): Url | string {
  const [, scheme = '', rest = ''] = /^([a-z]+):\/\/(.*)$/i.exec(text) ?? [];
  if (scheme === 'unix' || scheme === 'unixs') return `${text}: unix sockets are not supported: use http://host:port`;
  if (scheme !== 'http' && scheme !== 'https') {
    return `${JSON.stringify(text)} is not a URL of the form http://host:port`;
  }
  const address = parseAddress(rest);
  if (address === undefined || address.host === '') return `URL address does not have the form "host:port": ${text}`;
  return { text, address: formatAddress(address), isSecure: scheme === 'https' };
}

/**
 * Returns an error message unless the host is an IP address or localhost. etcd refuses to listen on any other host
 * name.
 */
export function bindProblem({ text, address }: Url): string | undefined {
  const { host } = parseAddress(address) as Address;
  const isIp = /^\d{1,3}(\.\d{1,3}){3}$/.test(host) || host.includes(':');
  return isIp || host === 'localhost' ? undefined : `expected IP in URL for binding (${text})`;
}

export interface InitialClusterEntry {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * Parses a list of `name=URL` pairs. A name with several URLs is repeated. Example:
 * `a=http://x:1,b=http://y:1,b=http://z:1`.
 */
export function parseInitialCluster(list: string): readonly InitialClusterEntry[] | string {
  const byName = new Map<string, string[]>();
  for (const part of list.replace(/(?<=[^,\s]),\s*$/, '').split(',')) {
    const [, name = '', url = ''] = /^\s*([^=]+)=(.+)$/.exec(part) ?? [];
    if (name === '') return `--initial-cluster: ${JSON.stringify(part)} is not of the form name=http://host:port`;
    const urls = parseUrls(url);
    if (typeof urls === 'string') return `--initial-cluster: ${urls}`;
    byName.set(name, [...(byName.get(name) ?? []), ...urls.map(({ text }) => text)]);
  }
  return [...byName].map(([name, peerUrls]) => ({ name, peerUrls: [...new Set(peerUrls)].toSorted() }));
}

/**
 * The host names of this server.
 *
 * The owner of a web page can point the page's host name at any server that the visitor's machine reaches (DNS rebinding). The browser then
 * treats the server as same-origin, and only the header `Host` shows the difference. TLS connections need no check, because the certificate
 * would not match the page's host name.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { parseAddress } from '../config/address.js';

export class OwnHosts {
  readonly #listed: ReadonlySet<string> | undefined;
  readonly #advertised: () => readonly string[];

  /** Takes a list of extra host names to allow (`*` allows any), and a function that returns the addresses and URLs of all members. */
  constructor(listed: readonly string[] | undefined, advertised: () => readonly string[]) {
    this.#listed = listed && new Set(listed);
    this.#advertised = advertised;
  }

  /** Whether a plaintext request may use this `Host`. If no hosts are configured, only requests from browsers are checked. */
  isServed(host: string, isFromBrowser: () => boolean): boolean {
    if (this.has(hostOf(host.toLowerCase()))) return true;
    return this.#listed === undefined && !isFromBrowser();
  }

  /** Whether the host is safe from DNS rebinding: an IP address, a dotless or .localhost name, or a configured or advertised name. */
  has(host: string): boolean {
    if (isIP(host) !== 0 || !host.includes('.') || host.endsWith('.localhost')) return true;
    if (this.#listed?.has('*') === true || this.#listed?.has(host) === true) return true;
    const advertised = this.#advertised().map((address) => parseAddress(address.replace(/^\w+:\/\//, '')));
    return advertised.some((address) => address?.host.toLowerCase() === host);
  }
}

/** Extracts the host from `host` or `host:port`. */
export function hostOf(authority: string): string {
  return parseAddress(authority)?.host ?? authority.replace(/^\[(.*)\]$/, '$1');
}

/**
 * Whether the request comes from a browser. The test uses headers that a web page cannot remove, including the fixed `Accept-Encoding` of
 * browsers. Node.js's fetch() sends similar headers, but is told apart because it sends `Sec-Fetch-Mode` without `Sec-Fetch-Site`.
 */
export function isBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers['sec-fetch-site'] !== undefined) return true;
  // Match `identity` too: browsers send that encoding when a page sets the `Range` header.
  const hasEncoding = /^(?:gzip, deflate|identity)/.test(headers['accept-encoding'] ?? '');
  return hasEncoding && headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
}

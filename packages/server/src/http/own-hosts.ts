/**
 * Checks whether a host name belongs to this server, as a defence against DNS rebinding.
 *
 * In that attack, the owner of a web page points the page's host name at a server that the victim's machine can reach.
 * The browser then treats the server as same-origin, and only the `Host` header reveals the attack. TLS connections
 * need no check, because the certificate would not match the page's host name.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { parseAddress } from '../config/address.js';

export class OwnHosts {
  readonly #listed: ReadonlySet<string> | undefined;
  readonly #advertised: () => readonly string[];

  /**
   * Takes a list of extra host names to allow (`*` allows any), and a function that returns the addresses and URLs of
   * all members.
   */
  constructor(listed: readonly string[] | undefined, advertised: () => readonly string[]) {
    this.#listed = listed && new Set(listed);
    this.#advertised = advertised;
  }

  /**
   * Whether the server accepts a plaintext request with this `Host` header. If the operator has configured no host
   * names, only requests from browsers are checked.
   */
  isServed(host: string, isFromBrowser: () => boolean): boolean {
    if (this.has(hostOf(host.toLowerCase()))) return true;
    return this.#listed === undefined && !isFromBrowser();
  }

  /**
   * Whether the host name is safe from DNS rebinding. The safe names are:
   * - IP addresses, names without a dot, and names that end in .localhost;
   * - names that the operator has configured;
   * - names that a member advertises.
   */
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
 * Whether the request comes from a browser, judging by headers that a web page cannot remove, such as
 * `Accept-Encoding`.
 *
 * Node.js's fetch() sends similar headers but does not count as a browser. It is recognized by sending `Sec-Fetch-Mode`
 * without `Sec-Fetch-Site`.
 */
export function isBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers['sec-fetch-site'] !== undefined) return true;
  // `Accept-Encoding: identity` also indicates a browser. Browsers send that value when a page sets the `Range` header.
  const hasEncoding = /^(?:gzip, deflate|identity)/.test(headers['accept-encoding'] ?? '');
  return hasEncoding && headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
}

/**
 * The host names of this server.
 *
 * The owner of a web page can point the page's host name at any server that the visitor's machine reaches (DNS rebinding). The browser then takes
 * the server for a part of the page, and only the header `Host` shows the difference. With TLS the certificate already has the wrong name.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { parseAddress } from '../config/address.js';

export class OwnHosts {
  readonly #listed: ReadonlySet<string> | undefined;
  readonly #advertised: () => readonly string[];

  /** `listed`: further names; `*`: all. `advertised`: host:port and URLs of all members. */
  constructor(listed: readonly string[] | undefined, advertised: () => readonly string[]) {
    this.#listed = listed && new Set(listed);
    this.#advertised = advertised;
  }

  /** Whether a plain request may use this `Host`. Without a list, only browsers are held to the names of this server. */
  isServed(host: string, isFromBrowser: () => boolean): boolean {
    if (this.has(hostOf(host.toLowerCase()))) return true;
    return this.#listed === undefined && !isFromBrowser();
  }

  /** Names that a page's owner cannot point at this server: IP addresses, names without a dot, and those that members advertise. */
  has(host: string): boolean {
    if (isIP(host) !== 0 || !host.includes('.') || host.endsWith('.localhost')) return true;
    if (this.#listed?.has('*') === true || this.#listed?.has(host) === true) return true;
    const advertised = this.#advertised().map((address) => parseAddress(address.replace(/^\w+:\/\//, '')));
    return advertised.some((address) => address?.host.toLowerCase() === host);
  }
}

/** The host of `host:port`, where the port may be missing. */
export function hostOf(authority: string): string {
  return parseAddress(authority)?.host ?? authority.replace(/^\[(.*)\]$/, '$1');
}

/**
 * Whether a browser sent the request. A page can change some headers of its requests, but it cannot remove these, nor choose the encoding.
 * Node.js's fetch() sends them too, but with a mode and without a site.
 */
export function isBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers['sec-fetch-site'] !== undefined) return true;
  // A page that sets `Range` makes the browser ask for `identity`.
  const hasEncoding = /^(?:gzip, deflate|identity)/.test(headers['accept-encoding'] ?? '');
  return hasEncoding && headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
}

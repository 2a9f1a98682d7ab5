/**
 * Protects against cross-site request forgery. Browsers send client certificates and an application's cookies by
 * themselves, so a request must prove that it comes from the page:
 * - It has the header `quorate-ui`. Another origin can add a header only after a preflight, which is never granted.
 * - Its Sec-Fetch-Site or Origin header, if present, names this origin. Another port is another origin.
 *
 * QUORATE_HTTP_ORIGINS opens the key API and etcd's API to other origins, but not these calls.
 */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isBrowser, type OwnHosts } from '../../http/own-hosts.js';

/**
 * DNS rebinding makes another site's page same-origin, and shows only in the Host header. A page that was loaded over
 * HTTPS cannot do that, because this server, or the proxy in front of it, lacks a certificate for the other site.
 */
export function mayBeDnsRebinding({ socket, headers }: IncomingMessage, hosts: OwnHosts): boolean {
  const { origin, host = '' } = headers;
  if ('encrypted' in socket || origin?.startsWith('https://') === true) return false;
  return !hosts.isServed(host, () => origin !== undefined || isBrowser(headers));
}

/** Returns the reason why the request does not count as the page's own, or undefined. */
export function crossOriginReason(headers: IncomingHttpHeaders): string | undefined {
  const { origin, host = '', 'sec-fetch-site': site } = headers;
  // Sec-Fetch-Site stays right behind a proxy that changes the Host header. Browsers send it only over HTTPS and to
  // loopback.
  const isOwn = site === undefined ? origin === undefined || isOriginOf(host, origin) : site === 'same-origin';
  if (!isOwn) return 'cross-origin requests to the web page are not allowed';
  return headers['quorate-ui'] === '1' ? undefined : 'missing required header quorate-ui: 1';
}

function isOriginOf(host: string, origin: string): boolean {
  const [, scheme, authority] = /^(https?):\/\/(.+)$/.exec(origin.toLowerCase()) ?? [];
  const defaultPort = scheme === 'https' ? /:443$/ : /:80$/;
  return authority?.replace(defaultPort, '') === host.toLowerCase().replace(defaultPort, '');
}

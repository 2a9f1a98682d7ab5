/**
 * Responses that the server sends before routing a request. The server rejects cross-origin requests, replies to
 * OPTIONS, and redirects to a normalized path as Go's HTTP servers do.
 *
 * The rejection blocks two attacks:
 * - A web page can send requests to any server that the browser can reach. Some of these requests need no CORS
 *   preflight.
 * - The page's owner can point the page's host name at this server (DNS rebinding).
 *
 * The server accepts only two kinds of `Origin` header:
 * - an origin on the allow list;
 * - the server's own origin, which must match the `Host` header and be one of the server's own host names.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { hostOf, isBrowser, type OwnHosts } from './own-hosts.js';
import * as responses from './responses.js';
import type { HttpResponse } from './types.js';

const METHODS = 'POST, GET, OPTIONS, PUT, DELETE';
const HEADERS = 'accept, content-type, authorization';
const GRPC_TYPE = /^application\/grpc([+;]|$)/i;

/** Called when a request is rejected because its `Origin` or `Host` header has a value that is not allowed. */
export type ForeignListener = (incoming: IncomingMessage, header: 'Origin' | 'Host', value: string) => void;

export class EarlyResponses {
  readonly #origins: ReadonlySet<string>;
  readonly #hosts: OwnHosts;
  readonly #onForeign: ForeignListener | undefined;

  /** `origins`: allowed CORS origins, such as `https://app.example.org`, or `*` for all. */
  constructor(origins: readonly string[], hosts: OwnHosts, onForeign?: ForeignListener) {
    this.#origins = new Set(origins.map((origin) => origin.toLowerCase().replace(/\/$/, '')));
    this.#hosts = hosts;
    this.#onForeign = onForeign;
  }

  /**
   * Returns the response for a request that must not reach the API, such as a forbidden cross-origin request. Returns
   * undefined for any other request.
   *
   * As a side effect, sets the CORS headers on `outgoing` if the request's origin is allowed.
   */
  find(incoming: IncomingMessage, outgoing: ServerResponse): HttpResponse | undefined {
    const { method, url = '/', headers, socket } = incoming;
    const { origin, host = '' } = headers;
    if (origin !== undefined && this.#isListed(origin)) setCorsHeaders(outgoing, origin, url);
    else if (origin !== undefined && !this.#isSameOrigin(origin, host)) {
      this.#onForeign?.(incoming, 'Origin', origin);
      return responses.forbiddenOrigin(origin);
    } else if (!('encrypted' in socket) && !this.#hosts.isServed(host, () => isBrowser(headers))) {
      this.#onForeign?.(incoming, 'Host', host);
      return responses.forbiddenHost(host);
    }

    if ('encrypted' in socket && GRPC_TYPE.test(headers['content-type'] ?? '')) return responses.GRPC_NEEDS_HTTP2;
    if (method === 'OPTIONS') return responses.OPTIONS;
    const cleaned = cleanedTarget(url);
    return cleaned === url ? undefined : responses.redirect(cleaned);
  }

  #isListed(origin: string): boolean {
    return this.#origins.has('*') || this.#origins.has(origin.toLowerCase());
  }

  #isSameOrigin(origin: string, host: string): boolean {
    const [, scheme = '', page = ''] = /^(https?):\/\/(.+)$/.exec(origin.toLowerCase()) ?? [];
    const defaultPort = scheme === 'https' ? /:443$/ : /:80$/;
    const isSame = page !== '' && page.replace(defaultPort, '') === host.toLowerCase().replace(defaultPort, '');
    return isSame && this.#hosts.has(hostOf(page));
  }
}

/** Sets the headers that etcd sends with --cors, and those for the conditional requests of /key. */
function setCorsHeaders(outgoing: ServerResponse, origin: string, url: string): void {
  const isKey = url.startsWith('/key/');
  if (isKey) outgoing.setHeader('access-control-expose-headers', 'etag');
  outgoing.setHeader('access-control-allow-origin', origin);
  outgoing.setHeader('access-control-allow-methods', METHODS);
  outgoing.setHeader('access-control-allow-headers', isKey ? `${HEADERS}, if-match, if-none-match` : HEADERS);
  outgoing.setHeader('vary', 'origin');
}

/** Strips the scheme and host from a request target. Proxies send absolute URLs such as `http://host/key/a`. */
export function originForm(target: string): string {
  if (target.startsWith('/')) return target;
  const scheme = target.indexOf('://');
  if (scheme === -1) return target;
  const slash = target.indexOf('/', scheme + 3);
  return slash === -1 ? '/' : target.slice(slash);
}

/**
 * Removes empty and dot segments, as Go's servers do. Skips paths under /key, where such segments are part of the key.
 */
function cleanedTarget(target: string): string {
  if (!/\/[/.]/.test(target) || target.startsWith('/key')) return target;
  const queryStart = target.indexOf('?');
  const path = queryStart === -1 ? target : target.slice(0, queryStart);
  const segments: string[] = [];
  for (const segment of path.split('/').slice(1)) {
    if (segment === '..') segments.pop();
    else if (segment !== '' && segment !== '.') segments.push(segment);
  }
  const isFolder = path.endsWith('/') && segments.length > 0;
  return `/${segments.join('/')}${isFolder ? '/' : ''}${queryStart === -1 ? '' : target.slice(queryStart)}`;
}

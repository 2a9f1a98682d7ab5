/** Peer URLs as in etcd: `http://host:port`, or https. Members connect to the host and port of the first one. */
import { ADDRESS_CHARS_MAX } from '@quorate/transport/wire';

const PEER_URL = /^https?:\/\/((?:\[[0-9A-Fa-f:.]+(?:%[\w.-]+)?\]|[^\s:/@[\]?#]+):(\d{1,5}))\/?$/;
const PORT_MAX = 65_535;
/** Maximum number of URLs per member. */
export const URLS_MAX = 64;

/** host:port of a peer URL; undefined if the URL is invalid. */
export function dialAddress(url: string): string | undefined {
  const match = url.length > ADDRESS_CHARS_MAX ? null : PEER_URL.exec(url);
  const port = Number(match?.[2]);
  return port >= 1 && port <= PORT_MAX ? match?.[1] : undefined;
}

/** Derives a member's URLs from its host:port. */
export function urlsOf(address: string, isSecure = false): readonly string[] {
  return address === '' ? [] : [`${isSecure ? 'https' : 'http'}://${address}`];
}

/** Returns the URLs in the same order on all members. Undefined for an empty list, an invalid URL or a repeated one. */
export function orderedPeerUrls(urls: readonly string[]): readonly string[] | undefined {
  const isValid = urls.length > 0 && urls.length <= URLS_MAX && new Set(urls).size === urls.length;
  if (!isValid || urls.some((url) => dialAddress(url) === undefined)) return undefined;
  return urls.toSorted((a, b) => (a < b ? -1 : 1));
}

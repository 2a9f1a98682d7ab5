/** Converts international host names for places that allow only ASCII, such as handshakes and HTTP headers. */
import { domainToASCII } from 'node:url';

/** Returns the ASCII (Punycode) form of a host name, or '' if the name has no such form. */
export function asciiHost(host: string): string {
  return /\P{ASCII}/u.test(host) ? domainToASCII(host) : host;
}

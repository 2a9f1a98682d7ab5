/** Converts international host names for places that allow only ASCII, such as handshakes and HTTP headers. */
import { domainToASCII } from 'node:url';

/** Returns the form of the name that DNS uses, or '' if the name has no such form. */
export function asciiHost(host: string): string {
  return /\P{ASCII}/u.test(host) ? domainToASCII(host) : host;
}

/** Checks and normalises the hosts that `quorate certificates` writes into a certificate. */
import { isIP } from 'node:net';
import { asciiHost } from '@quorate/transport/tcp';
import { CliFailure, EXIT } from '../common/io.js';

/** A wildcard stands for the first label, and clients match it only if at least two labels follow. */
const HOST_NAME = /^(?:\*\.(?=[^.]+\.[^.]))?[^\s/:?#,*[\]]+$/u;

/** Returns the host in the form that clients compare: an IPv6 address short and without brackets, a name in ASCII. */
export function normalizeHost(given: string): string {
  const address = given.replace(/^\[(.*)\]$/u, '$1');
  if (isIP(address) === 6) return new URL(`http://[${address.replace(/%.*$/u, '')}]`).hostname.slice(1, -1);
  return isIP(address) === 4 ? address : given.replace(/(?<=^(?:\*\.)?)[^*.].*/u, asciiHost);
}

export function checkedHost(given: string): string {
  const host = normalizeHost(given.trim());
  if (isIP(host) !== 0 || HOST_NAME.test(host)) return host;
  throw new CliFailure(
    EXIT.usage,
    `invalid --host ${JSON.stringify(given)}: expected a host name, a wildcard such as *.example.org, or an IP address, without a port`,
  );
}

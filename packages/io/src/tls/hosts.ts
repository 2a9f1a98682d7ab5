/** Checks whether a certificate is valid for a host name or an IP address. */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';

export function matchesHost(certificate: X509Certificate, host: string): boolean {
  try {
    return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
  } catch {
    // The host may come from a DNS response, and Node.js throws if it is malformed.
    return false;
  }
}

/** Additional checks on a remote certificate, after OpenSSL has verified its signature and validity period. */
import { X509Certificate } from 'node:crypto';
import { lookup, reverse } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { serialOf } from './revocations.js';
import type { TlsCredentials } from './tls-credentials.js';

/** Returns the reason for refusing a connection, or undefined if the connection is accepted. */
export function refusalOf(
  socket: TLSSocket,
  certificate: X509Certificate | undefined,
  { options, revoked, requiresCertificate }: TlsCredentials,
): string | undefined {
  if (certificate === undefined) return requiresCertificate ? 'it has no certificate' : undefined;
  if (!socket.authorized) {
    return requiresCertificate ? `its certificate is not valid: ${String(socket.authorizationError)}` : undefined;
  }
  if (revoked.size > 0 && serialsOf(socket).some((serial) => revoked.has(serial))) return REVOKED;
  const { allowedNames = [], allowedHosts = [] } = options;
  const name = commonNameOf(socket);
  if (allowedNames.length > 0 && (name === undefined || !allowedNames.includes(name))) {
    return `its certificate has the common name ${JSON.stringify(name ?? '')}, which is not allowed`;
  }
  if (allowedHosts.length > 0 && !allowedHosts.some((host) => isFor(certificate, host))) {
    return 'its certificate is for no allowed host name';
  }
  return undefined;
}

export const REVOKED = 'its certificate is revoked';

/** Serial numbers of all certificates in the chain. */
export function serialsOf(socket: TLSSocket): readonly string[] {
  return chainOf(socket).map(({ serialNumber }) => serialOf(serialNumber));
}

export function commonNameOf(socket: TLSSocket): string | undefined {
  const { subject } = socket.getPeerCertificate() as Partial<DetailedPeerCertificate>;
  const name: unknown = subject?.CN;
  // If the subject has several common names, use the last (most specific) one, as Go does.
  const last: unknown = Array.isArray(name) ? name.at(-1) : name;
  return typeof last === 'string' && last !== '' ? last : undefined;
}

/** The certificate chain, from the leaf to the root CA. */
function chainOf(socket: TLSSocket): readonly DetailedPeerCertificate[] {
  const chain: DetailedPeerCertificate[] = [];
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  // Stop at the root CA, which is its own issuer.
  while (next?.raw !== undefined && !chain.includes(next)) {
    chain.push(next);
    next = next.issuerCertificate;
  }
  return chain;
}

/** Whether the remote certificate's root CA is one of `authorities`. Needed only when a port trusts several sets of CAs. */
export function isIssuedFor(socket: TLSSocket, { authorities }: TlsCredentials): boolean {
  const root = chainOf(socket).at(-1)?.raw;
  return root !== undefined && authorities.some((pem) => new X509Certificate(pem).raw.equals(root));
}

function isFor(certificate: X509Certificate, host: string): boolean {
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

/**
 * Checks a connection's source address against its certificate, as etcd does, so that a stolen certificate is useless elsewhere. The
 * address must match a listed IP address or DNS name. A certificate that lists neither is accepted from anywhere.
 */
export async function mayComeFrom(certificate: X509Certificate, address: string): Promise<boolean> {
  const entries = (certificate.subjectAltName ?? '').split(', ');
  const names = entries.flatMap((entry) => /^DNS:(.+)$/.exec(entry)?.[1] ?? []);
  const hasAddresses = entries.some((entry) => entry.startsWith('IP Address:'));
  if (names.length === 0 && !hasAddresses) return true;
  const plain = address.replace(/^::ffff:/, '').replace(/%.*$/, '');
  if (hasAddresses && certificate.checkIP(plain) !== undefined) return true;
  if (names.length === 0) return false;
  const found = await reverse(plain).catch((): readonly string[] => []);
  if (found.some((name) => certificate.checkHost(name.replace(/\.$/, '')) !== undefined)) return true;
  for (const name of names.filter((one) => !one.startsWith('*'))) {
    const leadsTo = await lookup(name, { all: true }).catch(() => []);
    if (leadsTo.some((one) => one.address === plain)) return true;
  }
  return false;
}

/**
 * Finds out which CA has issued the certificate of a connection's other side.
 *
 * Node.js reports whether OpenSSL found a valid chain, but not that chain. It links the certificates that the other
 * side sent by their names alone, and anybody can make a certificate with any name. So this file verifies each link
 * itself.
 */
import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';

/** Maximum number of certificates that are considered. The search for a chain is quadratic in this number. */
const CERTIFICATES_MAX = 16;

/** The certificates that the other side has sent, not verified yet. */
export interface PeerCertificates {
  readonly leaf: X509Certificate;
  readonly commonName: string | undefined;
  readonly issuers: readonly X509Certificate[];
}

/**
 * Returns undefined if the other side has sent no certificate. `authorities` are the CAs of the connection's secure
 * context.
 */
export function peerCertificatesOf(
  socket: TLSSocket,
  authorities: readonly X509Certificate[],
): PeerCertificates | undefined {
  const linked: DetailedPeerCertificate[] = [];
  let next = socket.getPeerCertificate(true) as DetailedPeerCertificate | null | undefined;
  // A root is its own issuer.
  for (; next?.raw !== undefined && !linked.includes(next); next = next.issuerCertificate) linked.push(next);

  const all = linked
    .slice(0, CERTIFICATES_MAX)
    .map(({ raw }) => authorities.find((one) => one.raw.equals(raw)) ?? new X509Certificate(raw));
  const [leaf] = all;
  if (leaf === undefined) return undefined;

  if (!all.some((one) => authorities.includes(one)) || !all.every(isValidNow)) {
    // Node.js stops linking early if the certificates came out of order. It also links an expired CA that precedes its
    // renewal, and omits the renewal. getPeerX509Certificate() lists them all, but must be the last call: on Node.js 20
    // and 22 it removes them from the connection.
    let sent = socket.getPeerX509Certificate()?.issuerCertificate;
    for (; sent !== undefined && all.length < CERTIFICATES_MAX; sent = sent.issuerCertificate) all.push(sent);
  }
  return { leaf, commonName: commonNameOf(linked[0]), issuers: all.slice(1) };
}

/**
 * Returns the chain from the leaf to one of `anchors`, or undefined if there is none whose signatures and dates are all
 * valid.
 */
export function chainTo(
  anchors: readonly X509Certificate[],
  { leaf, issuers }: Pick<PeerCertificates, 'leaf' | 'issuers'>,
): readonly X509Certificate[] | undefined {
  const unused = new Set([...anchors, ...issuers.filter(({ ca }) => ca)]);
  const from = (certificate: X509Certificate): readonly X509Certificate[] | undefined => {
    if (!isValidNow(certificate)) return undefined;
    if (anchors.some(({ raw }) => raw.equals(certificate.raw))) return [certificate];
    for (const issuer of unused) {
      if (!certificate.checkIssued(issuer) || !certificate.verify(issuer.publicKey)) continue;
      unused.delete(issuer);
      const rest = from(issuer);
      if (rest !== undefined) return [certificate, ...rest];
    }
    return undefined;
  };

  return from(leaf);
}

function isValidNow({ validFrom, validTo }: X509Certificate): boolean {
  const nowMs = Date.now();
  return Date.parse(validFrom) <= nowMs && nowMs <= Date.parse(validTo);
}

function commonNameOf(certificate: Partial<DetailedPeerCertificate> | undefined): string | undefined {
  const name: unknown = certificate?.subject?.CN;
  // If the subject has several common names, use the last (most specific) one, as Go does.
  const last: unknown = Array.isArray(name) ? name.at(-1) : name;
  return typeof last === 'string' && last !== '' ? last : undefined;
}

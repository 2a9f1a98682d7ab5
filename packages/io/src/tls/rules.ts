/**
 * Decides whether the certificate of a connection's other side is accepted, and whose it is. The rules are etcd's: any
 * certificate in the CA file is a trust anchor, and a chain is refused if one of its certificates is revoked.
 */
import { X509Certificate } from 'node:crypto';
import { lookup, lookupService, reverse } from 'node:dns/promises';
import { isIP } from 'node:net';
import { rootCertificates, type TLSSocket } from 'node:tls';
import { allowsPurpose } from '@quorate/runtime/tls-files';
import { chainTo, type PeerCertificates, peerCertificatesOf } from './chain.js';
import type { TlsCredentials } from './credentials.js';
import { certificateReason } from './errors.js';
import { matchesHost } from './hosts.js';
import { revocationIdOf } from './revocations.js';

/** The identity in the verified certificate of a client or another member. */
export interface CertificateIdentity {
  /** The certificate's common name; undefined without a certificate or a name. */
  readonly name: string | undefined;
  /** True if the certificate would also be accepted for connections between members. */
  readonly isMember: boolean;
}

/** The credentials whose CAs and revocation lists apply to a connection. */
export interface Trust {
  readonly credentials: TlsCredentials;
  /**
   * Credentials for connections between members. A certificate that is valid for those connections is accepted on this
   * port too.
   */
  readonly members?: TlsCredentials | undefined;
}

/** The result of verifying a connection's certificates successfully. */
export interface VerifiedConnection {
  readonly identity: CertificateIdentity;
  readonly leaf: X509Certificate | undefined;
  /** The ids by which a revocation list would name the connection's certificates. */
  readonly revocationIds: readonly string[];
}

export const REVOKED = 'its certificate is revoked';
const PEER_PORT_ONLY = 'its certificate is valid only for the peer port';
const NO_CHAIN = 'its certificate chain is invalid';
const ANONYMOUS: VerifiedConnection = {
  identity: { name: undefined, isMember: false },
  leaf: undefined,
  revocationIds: [],
};

/**
 * Verifies the client certificate of an inbound connection. Returns the reason as a string if the client is refused.
 */
export function verifyClient(socket: TLSSocket, trust: Trust): VerifiedConnection | string {
  return refuseIfUnreadable(() => {
    const { credentials, members } = trust;
    const unverified = (reason: string): VerifiedConnection | string =>
      credentials.requiresCertificate ? reason : ANONYMOUS;

    const authorities = authoritiesOf(trust);
    const presented = peerCertificatesOf(socket, authorities);
    if (presented === undefined) return unverified('it presented no certificate');

    const { leaf, commonName } = presented;
    // OpenSSL's servers cannot trust a leaf that is itself in the CA file. chainTo() checks the dates of that leaf.
    const isListed = authorities.includes(leaf) && allowsPurpose(leaf, 'clientAuth');
    if (!socket.authorized && !isListed) {
      return unverified(`its certificate is not valid: ${certificateReason(String(socket.authorizationError))}`);
    }

    const asMember = members && chainTo(members.authorities, presented);
    const asClient = clientChain(presented, trust);
    if (asMember === undefined && asClient === undefined) return unverified(NO_CHAIN);
    const revocationIds = revocationIdsOf(presented, asMember, asClient);
    if (isRevoked(revocationIds, trust)) return REVOKED;

    // If one CA signs all certificates, the key usage tells a member's certificate from a client's.
    const isMember =
      members !== undefined &&
      asMember !== undefined &&
      allowsPurpose(leaf, 'serverAuth') &&
      nameRefusal(presented, members) === undefined;
    if (asClient === undefined) {
      return isMember ? { identity: { name: undefined, isMember }, leaf, revocationIds } : unverified(PEER_PORT_ONLY);
    }
    return nameRefusal(presented, credentials) ?? { identity: { name: commonName, isMember }, leaf, revocationIds };
  });
}

/**
 * Verifies the server certificate of an outbound connection, after Node.js has done so. Returns the reason as a string
 * if the server is refused.
 */
export function verifyServer(socket: TLSSocket, trust: Trust): Pick<VerifiedConnection, 'revocationIds'> | string {
  return refuseIfUnreadable(() => {
    const authorities = authoritiesOf(trust);
    const presented = peerCertificatesOf(socket, authorities);
    if (presented === undefined) return ANONYMOUS;
    const chain = chainTo(authorities, presented);
    if (chain === undefined && socket.authorized && authorities.length > 0) return NO_CHAIN;
    const revocationIds = revocationIdsOf(presented, chain);
    return isRevoked(revocationIds, trust) ? REVOKED : { revocationIds };
  });
}

/**
 * Checks the revocation lists of both the client and the peer port, so that a revoked member cannot connect as a user.
 */
export function isRevoked(revocationIds: readonly string[], { credentials, members }: Trust): boolean {
  return revocationIds.some((id) => credentials.revoked.has(id) || members?.revoked.has(id) === true);
}

export function authoritiesOf({ credentials, members }: Trust): readonly X509Certificate[] {
  return [...credentials.authorities, ...(members?.authorities ?? [])];
}

/** Refuses a certificate that OpenSSL has read but Node.js cannot, such as one with an unknown kind of key. */
function refuseIfUnreadable<T>(verify: () => T | string): T | string {
  try {
    return verify();
  } catch {
    return 'one of its certificates cannot be read';
  }
}

let publicAuthorities: readonly X509Certificate[] | undefined;

function clientChain(presented: PeerCertificates, trust: Trust): readonly X509Certificate[] | undefined {
  const { authorities } = trust.credentials;
  if (authorities.length > 0) return chainTo(authorities, presented);
  // Without any CA file, OpenSSL has used the system's CAs alone, and its verdict is enough.
  if (authoritiesOf(trust).length === 0) return [];
  publicAuthorities ??= rootCertificates.map((pem) => new X509Certificate(pem));
  return chainTo(publicAuthorities, presented);
}

function revocationIdsOf(
  { leaf, issuers }: PeerCertificates,
  ...chains: (readonly X509Certificate[] | undefined)[]
): readonly string[] {
  const all = new Set([leaf, ...issuers, ...chains.flatMap((chain) => chain ?? [])]);
  return [...all].map(({ raw }) => revocationIdOf(raw));
}

function nameRefusal({ leaf, commonName }: PeerCertificates, { options }: TlsCredentials): string | undefined {
  const { allowedNames = [], allowedHosts = [] } = options;
  if (allowedNames.length > 0 && (commonName === undefined || !allowedNames.includes(commonName))) {
    return `its certificate has the common name ${JSON.stringify(commonName ?? '')}, which is not allowed`;
  }
  if (allowedHosts.length > 0 && !allowedHosts.some((host) => matchesHost(leaf, host))) {
    return 'its certificate does not match any allowed host name';
  }
  return undefined;
}

/**
 * Checks a connection's source address against its certificate, as etcd does, so that a stolen certificate is useless
 * elsewhere. The address must match a listed IP address or DNS name. A certificate that lists neither is accepted from
 * anywhere.
 */
export async function matchesSourceAddress(certificate: X509Certificate, address: string): Promise<boolean> {
  const entries = (certificate.subjectAltName ?? '').split(', ');
  const names = entries.flatMap((entry) => /^DNS:(.+)$/.exec(entry)?.[1] ?? []);
  const hasAddresses = entries.some((entry) => entry.startsWith('IP Address:'));
  if (names.length === 0 && !hasAddresses) return true;

  const plain = address.replace(/^::ffff:/, '').replace(/%.*$/, '');
  if (hasAddresses && matchesHost(certificate, plain)) return true;
  if (names.length === 0) return false;

  // Both calls are needed: reverse() omits the first name of a line in the hosts file, and lookupService() returns only
  // that name.
  for (const namesOf of [async () => [(await lookupService(plain, 0)).hostname], async () => await reverse(plain)]) {
    const found = await namesOf().catch((): readonly string[] => []);
    if (found.some((name) => isIP(name) === 0 && matchesHost(certificate, name.replace(/\.$/, '')))) return true;
  }

  for (const name of names.filter((one) => !one.startsWith('*'))) {
    const leadsTo = await lookup(name, { all: true }).catch(() => []);
    if (leadsTo.some((one) => one.address === plain)) return true;
  }
  return false;
}

/**
 * Reads a directory's existing certificates, so that `quorate certificates` can renew them with the same hosts and
 * validity period.
 */
import { X509Certificate } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { type KeyPair, revocationIdOf, serialOf } from '@quorate/io/tls';
import { TLS_DIR_FILES } from '@quorate/server/config';
import { CLIENT_CA, readCrl } from './folder.js';
import { normalizeHost } from './hosts.js';
import type { RecordedCertificate } from './record.js';

const DAY_MS = 86_400_000;
/** The extended key usage of a TLS server. */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
/** The name of the clients' CA, and that of an existing CA whose certificates stand for no user. */
const OWN_ISSUERS: ReadonlySet<string> = new Set([`CN=${CLIENT_CA.commonName}`, 'CN=Quorate CA']);

export interface IssuedCertificate {
  readonly kind: 'member' | 'client' | 'authority' | 'other';
  readonly issuer: string;
  /** True if `quorate certificates` renews this certificate when the user gives no names. */
  readonly isRenewable: boolean;
  readonly isRevoked: boolean;
  /** Serial number in hexadecimal. */
  readonly serial: string;
  /**
   * True if the serial number is too short to be unique across CAs, so that only its own CA's revocation list can
   * revoke it.
   */
  readonly hasShortSerial: boolean;
  readonly hosts: readonly string[];
  readonly days: number;
}

/**
 * Returns the certificates, keyed by file name without `.crt`. Skips damaged files, so that new certificates can
 * replace them. `otherLists` are the absolute paths of revocation lists outside the directory.
 */
export async function readIssuedCertificates(
  dir: string,
  record: readonly RecordedCertificate[],
  otherLists: readonly string[] = [],
): Promise<ReadonlyMap<string, IssuedCertificate>> {
  const files = (await readdir(dir)).toSorted();
  const lists = await Promise.all(
    [...files.filter((one) => one.endsWith('.crl')), ...otherLists].map((list) => readCrl(dir, list)),
  );

  const issued = new Map<string, IssuedCertificate>();
  for (const file of files.filter((one) => one.endsWith('.crt'))) {
    const name = path.basename(file, '.crt');
    const certificate = tryParseCertificate(await readFile(path.join(dir, file)));
    if (certificate === undefined) continue;

    const { ca, issuer, keyUsage, raw, subject, subjectAltName, validFrom, validTo } = certificate;
    // Node.js quotes an entry that is no host name, such as one with bytes outside ASCII. A renewal drops that entry.
    const hosts =
      subjectAltName
        ?.split(', ')
        .filter((one) => /^(?:DNS|IP Address):[^"]/u.test(one))
        .map((one) => normalizeHost(one.slice(one.indexOf(':') + 1))) ?? [];
    const isOwn = subject.replaceAll('\\', '') === `CN=${name}` || name === TLS_DIR_FILES.client;
    const isMember = files.includes(TLS_DIR_FILES.memberCertificate(name));

    // A member is normally recognized by its peer certificate file. In case that file is missing, also check the key
    // usage, so that a member's server certificate is not mistaken for a client certificate.
    const kind = isMember || keyUsage?.includes(SERVER_AUTH) ? 'member' : 'client';
    const isRenewable = OWN_ISSUERS.has(issuer) && (isMember || kind === 'client');

    const [serial, id] = [serialOf(raw), revocationIdOf(raw)];
    // The record has the requested validity, which the CA's own expiry may have cut short.
    const days =
      record.find((one) => one.serial === serial)?.days ??
      Math.max(1, Math.round((Date.parse(validTo) - Date.parse(validFrom)) / DAY_MS));

    issued.set(name, {
      kind: ca ? 'authority' : isOwn ? kind : 'other',
      issuer,
      isRenewable,
      isRevoked: lists.some((list) => list.has(id)),
      serial,
      hasShortSerial: id.includes(' '),
      hosts,
      days,
    });
  }
  return issued;
}

/** Returns the directory's certificates that its record lacks: those made before the record, or by hand. */
export function unrecordedCertificates(
  issued: ReadonlyMap<string, IssuedCertificate>,
  record: readonly RecordedCertificate[],
): readonly RecordedCertificate[] {
  return [...issued]
    .filter(([name, { kind }]) => kind !== 'authority' && !/\s/u.test(name))
    .map(([name, { serial, days }]) => ({ file: TLS_DIR_FILES.certificate(name), serial, days }))
    .filter(({ file, serial }) => !record.some((one) => one.file === file && one.serial === serial));
}

export function subjectOf({ cert }: KeyPair): string {
  return new X509Certificate(cert).subject;
}

function tryParseCertificate(bytes: Buffer): X509Certificate | undefined {
  try {
    return new X509Certificate(bytes);
  } catch {
    return undefined;
  }
}

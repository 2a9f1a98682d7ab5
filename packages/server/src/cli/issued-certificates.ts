/** Reads a folder's existing certificates, so that `quorate certificates` can renew them with the same hosts and validity period. */
import { X509Certificate } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { FOLDER_FILES } from '../tls/plan.js';

const DAY_MS = 86_400_000;
/** The extended key usage of a TLS server. */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
export const CA_NAME = 'Quorate CA';

export interface Issued {
  readonly kind: 'member' | 'client' | 'other';
  readonly issuer: string;
  /** True if `quorate certificates` renews this certificate when the user gives no names. */
  readonly isRenewable: boolean;
  readonly hosts: readonly string[];
  readonly days: number;
}

/** Returns the certificates, keyed by file name without `.crt`. Skips damaged files, so that new certificates can replace them. */
export async function issuedIn(dir: string): Promise<ReadonlyMap<string, Issued>> {
  const files = (await readdir(dir)).toSorted();
  const issued = new Map<string, Issued>();
  for (const file of files.filter((one) => one.endsWith('.crt'))) {
    const name = path.basename(file, '.crt');
    const certificate = parsed(await readFile(path.join(dir, file)));
    if (certificate === undefined) continue;
    const { ca, issuer, keyUsage, subject, subjectAltName, validFrom, validTo } = certificate;
    const hosts =
      subjectAltName
        ?.split(', ')
        .filter((one) => /^(?:DNS|IP Address):/u.test(one))
        .map(hostOf) ?? [];
    const isOwn = !ca && (subject.replaceAll('\\', '') === `CN=${name}` || name === FOLDER_FILES.client);
    const isMember = files.includes(FOLDER_FILES.memberCertificate(name));
    // A member is normally recognized by its peer certificate file. In case that file is missing, also check the key usage, so that a
    // member's server certificate is not mistaken for a client certificate.
    const kind = isMember || keyUsage?.includes(SERVER_AUTH) ? 'member' : 'client';
    const isRenewable = issuer === `CN=${CA_NAME}` && (isMember || kind === 'client');
    const days = Math.max(1, Math.round((Date.parse(validTo) - Date.parse(validFrom)) / DAY_MS));
    issued.set(name, { kind: isOwn ? kind : 'other', issuer, isRenewable, hosts, days });
  }
  return issued;
}

function parsed(bytes: Buffer): X509Certificate | undefined {
  try {
    return new X509Certificate(bytes);
  } catch {
    return undefined;
  }
}

/**
 * Extracts the host from a subject alternative name. Node.js prints IPv6 addresses in their long form. This function shortens them, so
 * that a renewed certificate does not list the same address in both forms.
 */
function hostOf(altName: string): string {
  const host = altName.slice(altName.indexOf(':') + 1);
  return altName.startsWith('IP') && host.includes(':') ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host;
}

/** Reads the TLS files of one port, and checks that they can be used together. */

import type { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { unreadableFileError } from '@quorate/common/unreadable';
import {
  type CertificatePurpose,
  checkKeyPair,
  describeWrongPurpose,
  parseCertificates,
  type TlsFile,
  trustAnchorOf,
  type Validity,
  validityOf,
} from '@quorate/runtime/tls-files';
import { opensslCiphers } from '../interfaces/tls-ciphers.js';
import type { TlsOptions } from '../interfaces/tls-options.js';
import { chainTo } from './chain.js';
import { mergeRevocations, type Revocations, readRevocations } from './revocations.js';

/** The content of each file that exists, by path. */
export type TlsFileContents = ReadonlyMap<string, Buffer>;

export interface TlsMaterial {
  readonly contents: TlsFileContents;
  readonly serverCertificate: X509Certificate;
  readonly server: SecureContextOptions;
  readonly clientContext: SecureContext;
  readonly client: SecureContextOptions;
  readonly authorities: readonly X509Certificate[];
  readonly revocations: Revocations;
  readonly expiry: Validity;
  /** For each purpose, the reason why others will refuse this port's certificate. */
  readonly keyUsageProblems: Readonly<Record<CertificatePurpose, string | undefined>>;
}

export function filesOf(options: TlsOptions): readonly string[] {
  const { certFile, keyFile, clientCertFile, clientKeyFile, caFile, crlFile, optionalCrlFile } = options;
  const all = [certFile, keyFile, clientCertFile, clientKeyFile, caFile, crlFile, optionalCrlFile];
  return [...new Set(all.flatMap((file) => file ?? []))];
}

export async function readTlsFiles(options: TlsOptions): Promise<TlsFileContents> {
  const contents = new Map<string, Buffer>();
  for (const file of filesOf(options)) {
    try {
      contents.set(file, await readFile(file));
    } catch (cause) {
      const isOptional = file === options.optionalCrlFile && file !== options.crlFile;
      if (isOptional && (cause as NodeJS.ErrnoException).code === 'ENOENT') continue;
      throw unreadableFileError(file, cause);
    }
  }
  return contents;
}

/** Throws an Error that names the unusable file and the cause. */
export function parseTlsFiles(options: TlsOptions, contents: TlsFileContents): TlsMaterial {
  const { certFile, keyFile, caFile, minVersion = 'TLSv1.2', maxVersion, cipherSuites } = options;
  const { clientCertFile = certFile, clientKeyFile = keyFile } = options;
  const file = (name: string): TlsFile => ({ name, content: contents.get(name) ?? '' });
  const serverChain = checkKeyPair(file(certFile), file(keyFile));
  const clientChain = checkKeyPair(file(clientCertFile), file(clientKeyFile));
  const authorities = caFile === undefined ? [] : parseCertificates(file(caFile));

  const common = {
    ...(authorities.length > 0 && { ca: authorities.map(trustAnchorOf), allowPartialTrustChain: true }),
    minVersion,
    ...(maxVersion && { maxVersion }),
    ...(cipherSuites && cipherSuites.length > 0 && { ciphers: opensslCiphers(cipherSuites), honorCipherOrder: true }),
  };
  const cert = withIntermediates(serverChain, authorities) ?? contents.get(certFile);
  const server = { ...common, cert, key: contents.get(keyFile) };
  const client = { ...common, cert: contents.get(clientCertFile), key: contents.get(clientKeyFile) };
  withFileInError(`${certFile} with ${keyFile}`, () => createSecureContext(server));

  const lists = [...contents].filter(([name]) => name === options.crlFile || name === options.optionalCrlFile);
  const expiries = [
    validityOf(certFile, serverChain),
    validityOf(clientCertFile, clientChain),
    validityOf(caFile ?? '', authoritiesInUse(authorities, [...serverChain, ...clientChain])),
  ];

  return {
    contents,
    serverCertificate: serverChain[0],
    server,
    client,
    clientContext: withFileInError(`${clientCertFile} with ${clientKeyFile}`, () => createSecureContext(client)),
    authorities,
    revocations: mergeRevocations(
      lists.map(([name, content]) => withFileInError(name, () => readRevocations(content))),
    ),
    expiry: expiries.reduce((first, one) => (one.atMs < first.atMs ? one : first)),
    keyUsageProblems: {
      serverAuth: describeWrongPurpose(certFile, serverChain[0], 'serverAuth'),
      clientAuth: describeWrongPurpose(clientCertFile, clientChain[0], 'clientAuth'),
    },
  };
}

/**
 * If the certificate file has only a leaf, returns it in PEM with its intermediates from the CA file, for clients that
 * know only the root. OpenSSL would add just the first one, because each is a trust anchor.
 */
function withIntermediates(
  [leaf, ...sent]: ReturnType<typeof checkKeyPair>,
  issuers: readonly X509Certificate[],
): string | undefined {
  if (sent.length > 0) return undefined;
  const roots = issuers.filter(({ subject, issuer }) => subject === issuer);
  return chainTo(roots, { leaf, issuers })?.join('');
}

/** Leaves out the CAs that have expired and signed none of the port's own certificates: bundles often keep some. */
function authoritiesInUse(
  authorities: readonly X509Certificate[],
  own: readonly X509Certificate[],
): readonly X509Certificate[] {
  const needed = authorities.filter(
    (authority) => Date.parse(authority.validTo) > Date.now() || own.some((one) => one.checkIssued(authority)),
  );
  return needed.length > 0 ? needed : authorities;
}

function withFileInError<T>(file: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw new Error(`${file} cannot be used: ${(cause as Error).message}`, { cause });
  }
}

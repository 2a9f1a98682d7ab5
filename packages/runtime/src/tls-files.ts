/**
 * Reads certificates and keys for members, commands and clients. Each error names the file and the cause, because
 * OpenSSL's own messages name neither. This module needs Node.js, so the package's main entry point does not export it.
 */
import type * as Crypto from 'node:crypto';
import type { KeyObject, X509Certificate } from 'node:crypto';

export interface TlsFile {
  /** Path of the file, or name of the option that holds the content. */
  readonly name: string;
  readonly content: Buffer | string;
}

export type CertificatePurpose = 'serverAuth' | 'clientAuth';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const ENCRYPTED_KEY = /-----BEGIN ENCRYPTED PRIVATE KEY-----|Proc-Type: 4,ENCRYPTED/;
const SEQUENCE = 0x30;

/** Object identifier of each purpose, as text and in DER. */
const PURPOSES: Readonly<Record<CertificatePurpose, { readonly id: string; readonly der: string }>> = {
  serverAuth: { id: '1.3.6.1.5.5.7.3.1', der: '06082b06010505070301' },
  clientAuth: { id: '1.3.6.1.5.5.7.3.2', der: '06082b06010505070302' },
};

/**
 * Returns the certificates of a PEM file, at least one. Throws if one is damaged, because Node.js would skip it
 * silently.
 */
export function parseCertificates(file: TlsFile): readonly [X509Certificate, ...X509Certificate[]] {
  const text = file.content.toString('latin1');
  const blocks = text.match(CERTIFICATE) ?? [];
  if (blocks.length !== text.split('-----BEGIN CERTIFICATE-----').length - 1) {
    throw unusableFileError(file, 'the file contains a truncated certificate');
  }

  const [first, ...others] = blocks.map((block) => {
    try {
      return new (nodeCrypto().X509Certificate)(block);
    } catch (cause) {
      throw unusableFileError(file, 'the file contains a corrupt certificate', cause);
    }
  });
  if (first !== undefined) return [first, ...others];

  if (text.includes('PRIVATE KEY-----')) {
    throw unusableFileError(file, 'expected a certificate, but found a private key');
  }
  throw unusableFileError(file, describeWrongEncoding(text, 'x509') ?? 'no PEM certificate found');
}

export function parsePrivateKey(file: TlsFile, passphrase?: string): KeyObject {
  const text = file.content.toString('latin1');
  try {
    return nodeCrypto().createPrivateKey({ key: file.content, ...(passphrase !== undefined && { passphrase }) });
  } catch (cause) {
    if (ENCRYPTED_KEY.test(text)) {
      const advice = `the key has a passphrase: remove it with "openssl pkey -in ${file.name} -out NEW.key"`;
      throw unusableFileError(file, passphrase === undefined ? advice : 'the passphrase is wrong', cause);
    }
    if (text.includes('PRIVATE KEY-----')) throw unusableFileError(file, 'the key is truncated or damaged', cause);
    if (text.includes('CERTIFICATE-----')) {
      throw unusableFileError(file, 'expected a private key, but found a certificate', cause);
    }
    throw unusableFileError(file, describeWrongEncoding(text, 'pkey') ?? 'no PEM private key found', cause);
  }
}

/**
 * Returns the certificates of `cert`, and throws unless `key` belongs to the first. OpenSSL accepts a key of another
 * algorithm, and then fails every handshake.
 */
export function checkKeyPair(cert: TlsFile, key: TlsFile, passphrase?: string): ReturnType<typeof parseCertificates> {
  const chain = parseCertificates(cert);
  if (chain[0].checkPrivateKey(parsePrivateKey(key, passphrase))) return chain;
  throw new Error(`${cert.name} cannot be used with ${key.name}: the key does not match the certificate`);
}

export function allowsPurpose(certificate: X509Certificate, purpose: CertificatePurpose): boolean {
  // Node.js calls the extended key usage `keyUsage`. A certificate without that extension is valid for any purpose.
  return (certificate.keyUsage as readonly string[] | undefined)?.includes(PURPOSES[purpose].id) ?? true;
}

/**
 * Explains why the other side will refuse the certificate in the file `name`. Returns undefined if the certificate is
 * valid for the purpose.
 */
export function describeWrongPurpose(
  name: string,
  certificate: X509Certificate,
  purpose: CertificatePurpose,
): string | undefined {
  if (allowsPurpose(certificate, purpose)) return undefined;
  return `${name} is not valid for ${purpose === 'serverAuth' ? 'servers' : 'clients'}: its extended key usage lacks ${purpose}`;
}

/**
 * Returns a CA in the PEM form that makes OpenSSL end a chain there, as etcd does with every certificate of its CA
 * file.
 *
 * OpenSSL ends a chain only at a root, or at a certificate with trust settings. The option `allowPartialTrustChain` is
 * not enough: tls.createServer() drops it, and Node.js 22 has it only from 22.9 on.
 */
export function trustAnchorOf(authority: X509Certificate): string {
  if (authority.subject === authority.issuer) return authority.toString();
  const purposes = (['serverAuth', 'clientAuth'] as const).filter((purpose) => allowsPurpose(authority, purpose));
  const ids = Buffer.from(purposes.map((purpose) => PURPOSES[purpose].der).join(''), 'hex');
  const trusted = Buffer.concat([authority.raw, Buffer.from([SEQUENCE, ids.length + 2, SEQUENCE, ids.length]), ids]);
  const lines = trusted.toString('base64').match(/.{1,64}/g) ?? [];
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines.join('\n')}\n-----END TRUSTED CERTIFICATE-----\n`;
}

/** Returns a file's CAs as trust anchors (see trustAnchorOf), for the `ca` option of node:tls. */
export function parseTrustAnchors(file: TlsFile): string {
  const text = file.content.toString('latin1');
  // A file with these PEM labels has trust settings of its own.
  if (/-----BEGIN (?:TRUSTED|X509) CERTIFICATE-----/.test(text)) return text;
  return parseCertificates(file).map(trustAnchorOf).join('');
}

/**
 * Returns conversion advice for a file in UTF-16, DER or PKCS #12. `command` is the `openssl` subcommand that converts
 * the file.
 */
function describeWrongEncoding(text: string, command: string): string | undefined {
  if (text.includes('-\0-\0-\0')) return 'the file is encoded as UTF-16: save it as UTF-8';
  // DER begins with a SEQUENCE, and the version number is an INTEGER of one byte.
  if (text.charCodeAt(0) !== SEQUENCE || !text.includes('\u0002\u0001')) return undefined;
  return `expected PEM, but found DER or PKCS #12: convert the file with "openssl ${command} -inform DER" or "openssl pkcs12 -nodes"`;
}

function unusableFileError({ name }: TlsFile, reason: string, cause?: unknown): Error {
  return new Error(`${name} cannot be used: ${reason}`, { cause });
}

/** The validity of the certificate in a file that ends first, in milliseconds since 1970. */
export interface Validity {
  readonly file: string;
  readonly fromMs: number;
  readonly atMs: number;
}

/** A certificate that ends within 14 days. */
export interface Expiry {
  readonly file: string;
  /** Expiry time of the certificate, in ISO 8601 format. */
  readonly expireAt: string;
  readonly isOver: boolean;
  /** Whether under a quarter of its validity is left. A deliberately short certificate is renewed before that. */
  readonly isUrgent: boolean;
}

export const EXPIRY_CHECK_MS = 86_400_000;
const WARN_BEFORE_MS = 14 * EXPIRY_CHECK_MS;

export function validityOf(file: string, certificates: readonly X509Certificate[]): Validity {
  return certificates
    .map(({ validFrom, validTo }) => ({ file, fromMs: Date.parse(validFrom), atMs: Date.parse(validTo) }))
    .reduce((first, one) => (one.atMs < first.atMs ? one : first), { file, fromMs: 0, atMs: Infinity });
}

export function nearExpiryOf({ file, fromMs, atMs }: Validity): Expiry | undefined {
  const leftMs = atMs - Date.now();
  if (!(leftMs < WARN_BEFORE_MS)) return undefined;
  return { file, expireAt: new Date(atMs).toISOString(), isOver: leftMs <= 0, isUrgent: leftMs < (atMs - fromMs) / 4 };
}

export function describeExpiry({ file, expireAt, isOver }: Omit<Expiry, 'isUrgent'>): string {
  return `the certificate in ${file} ${isOver ? 'expired' : 'expires'} at ${expireAt}: renew it, because new connections require a valid certificate`;
}

/** Loads node:crypto at its first use, because it would add several milliseconds to every command. */
function nodeCrypto(): typeof Crypto {
  return process.getBuiltinModule('node:crypto');
}

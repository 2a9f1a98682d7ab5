/**
 * Creates X.509 certificates and revocation lists (RFC 5280), since Node.js cannot. Uses P-256 keys, which make
 * handshakes much faster than RSA.
 */
import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';
import { isIP, isIPv4 } from 'node:net';
import {
  BIT_STRING,
  element,
  elementsOf,
  GENERALIZED_TIME,
  INTEGER,
  OBJECT_ID,
  OCTET_STRING,
  objectId,
  SEQUENCE,
  SET,
  signedFieldsOf,
  UTC_TIME,
  UTF8_STRING,
} from './der.js';
import type { Revocation } from './revocations.js';

/** A certificate and its private key, both in PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateRequest {
  readonly commonName: string;
  /**
   * `ca` signs certificates; `server` allows server and client authentication; `client` allows client authentication
   * only.
   */
  readonly use: 'ca' | 'server' | 'client';
  /** Host names and addresses at which a server is reached. */
  readonly hosts?: readonly string[];
  /** Validity in days. A certificate never outlives its CA. */
  readonly days: number;
}

const DAY_MS = 86_400_000;
/** Milliseconds by which certificates are backdated, to allow for clock skew. */
const BACKDATE_MS = 3_600_000;

const COMMON_NAME = objectId('2.5.4.3');
const SUBJECT_KEY_ID = objectId('2.5.29.14');
const SERVER_AUTH = objectId('1.3.6.1.5.5.7.3.1');
const CLIENT_AUTH = objectId('1.3.6.1.5.5.7.3.2');
const TRUE = element(0x01, Buffer.from([0xff]));

interface Algorithm {
  readonly id: Buffer;
  /** Name of the digest; null for an algorithm that has its own. */
  readonly digest: string | null;
}

/** The signature algorithm for each type of key. */
const ALGORITHMS: Readonly<Record<string, Algorithm>> = {
  ec: { id: element(SEQUENCE, objectId('1.2.840.10045.4.3.2')), digest: 'sha256' },
  rsa: { id: element(SEQUENCE, objectId('1.2.840.113549.1.1.11'), element(0x05)), digest: 'sha256' },
  ed25519: { id: element(SEQUENCE, objectId('1.3.101.112')), digest: null },
};

/** The types of key with which a CA can sign. */
export const CA_KEY_TYPES: readonly string[] = Object.keys(ALGORITHMS);

/** Creates a certificate, which is self-signed if `issuer` is omitted. */
export function makeCertificate(request: CertificateRequest, issuer?: KeyPair): KeyPair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const signingKey = issuer === undefined ? privateKey : createPrivateKey(issuer.key);

  const subject = element(SEQUENCE, element(SET, element(SEQUENCE, COMMON_NAME, text(request.commonName))));
  const key = publicKey.export({ type: 'spki', format: 'der' });
  const keyId = createHash('sha1')
    .update(elementsOf(elementsOf(key)[0]?.body ?? key)[1]?.body.subarray(1) ?? key)
    .digest();
  const signer =
    issuer === undefined ? { name: subject, keyId, untilMs: Infinity } : signerOf(new X509Certificate(issuer.cert));

  const nowMs = Date.now();
  const signed = element(
    SEQUENCE,
    element(0xa0, element(INTEGER, Buffer.from([2]))),
    serialNumber(),
    algorithmOf(signingKey).id,
    signer.name,
    element(SEQUENCE, time(nowMs - BACKDATE_MS), time(Math.min(nowMs + request.days * DAY_MS, signer.untilMs))),
    subject,
    key,
    element(0xa3, element(SEQUENCE, ...extensionsOf(request, keyId, signer.keyId))),
  );

  return {
    cert: pem('CERTIFICATE', withSignature(signed, signingKey)),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  };
}

/** Creates a revocation list in PEM. The list is valid for as long as its CA, so that nobody has to renew it. */
export function makeRevocationList(revoked: readonly Revocation[], issuer: KeyPair): string {
  const signingKey = createPrivateKey(issuer.key);
  const { name, keyId, untilMs } = signerOf(new X509Certificate(issuer.cert));
  const entries = revoked.map(({ serial, atMs }) =>
    element(SEQUENCE, element(INTEGER, Buffer.from(serial, 'hex')), time(atMs)),
  );
  // Each list needs a higher number than the one before. A list only grows, so its length serves; the leading 1 keeps
  // it positive.
  const number = element(INTEGER, Buffer.from(`01${entries.length.toString(16).padStart(8, '0')}`, 'hex'));

  const signed = element(
    SEQUENCE,
    element(INTEGER, Buffer.from([1])),
    algorithmOf(signingKey).id,
    name,
    time(Date.now() - BACKDATE_MS),
    time(untilMs),
    ...(entries.length === 0 ? [] : [element(SEQUENCE, Buffer.concat(entries))]),
    element(0xa0, element(SEQUENCE, ...issuerKeyExtension(keyId), extension('2.5.29.20', false, number))),
  );
  return pem('X509 CRL', withSignature(signed, signingKey));
}

function algorithmOf({ asymmetricKeyType }: KeyObject): Algorithm {
  const algorithm = ALGORITHMS[asymmetricKeyType ?? ''];
  if (algorithm === undefined) throw new RangeError(`cannot sign with a key of type ${asymmetricKeyType}`);
  return algorithm;
}

function withSignature(signed: Buffer, key: KeyObject): Buffer {
  const { id, digest } = algorithmOf(key);
  return element(SEQUENCE, signed, id, element(BIT_STRING, Buffer.from([0]), sign(digest, signed, key)));
}

function issuerKeyExtension(keyId: Buffer | undefined): readonly Buffer[] {
  return keyId === undefined ? [] : [extension('2.5.29.35', false, element(SEQUENCE, element(0x80, keyId)))];
}

function extensionsOf(
  { use, hosts = [] }: CertificateRequest,
  keyId: Buffer,
  issuerKeyId: Buffer | undefined,
): readonly Buffer[] {
  const isCa = use === 'ca';
  const purposes = use === 'server' ? [SERVER_AUTH, CLIENT_AUTH] : [CLIENT_AUTH];
  // KeyUsage bits: keyCertSign and cRLSign for a CA, otherwise digitalSignature.
  const keyUse = Buffer.from(isCa ? [1, 0x06] : [7, 0x80]);
  return [
    extension('2.5.29.19', true, element(SEQUENCE, ...(isCa ? [TRUE] : []))),
    extension('2.5.29.15', true, element(BIT_STRING, keyUse)),
    ...(isCa ? [] : [extension('2.5.29.37', false, element(SEQUENCE, ...purposes))]),
    extension('2.5.29.14', false, element(OCTET_STRING, keyId)),
    ...issuerKeyExtension(issuerKeyId),
    ...(hosts.length === 0 ? [] : [extension('2.5.29.17', false, element(SEQUENCE, ...hosts.map(alternativeName)))]),
  ];
}

function extension(id: string, isCritical: boolean, value: Buffer): Buffer {
  return element(SEQUENCE, objectId(id), ...(isCritical ? [TRUE] : []), element(OCTET_STRING, value));
}

function alternativeName(host: string): Buffer {
  return isIP(host) === 0 ? element(0x82, Buffer.from(host, 'latin1')) : element(0x87, addressBytes(host));
}

function addressBytes(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number));
  // Normalise the IPv6 address with the URL parser, which converts an embedded IPv4 part to hex groups. Only `::` is
  // then left to expand.
  const [head = '', tail] = new URL(`http://[${address.replace(/%.*$/, '')}]`).hostname.slice(1, -1).split('::');
  const [before, after] = [groupsOf(head), groupsOf(tail ?? '')];
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => '0');
  return Buffer.from([...before, ...zeros, ...after].map((group) => group.padStart(4, '0')).join(''), 'hex');
}

function groupsOf(part: string): readonly string[] {
  return part === '' ? [] : part.split(':');
}

/** A CA's subject name and key id as raw bytes, and its expiry in milliseconds since 1970. */
interface Signer {
  readonly name: Buffer;
  readonly keyId: Buffer | undefined;
  readonly untilMs: number;
}

function signerOf({ raw, validTo }: X509Certificate): Signer {
  const fields = signedFieldsOf(raw);
  // The subject is the fourth SEQUENCE, after the algorithm, the issuer and the validity.
  const subject = fields.filter(({ tag }) => tag === SEQUENCE)[3];
  const extensions = elementsOf(fields.find(({ tag }) => tag === 0xa3)?.body ?? Buffer.alloc(0))[0]?.body;
  const keyId = elementsOf(extensions ?? Buffer.alloc(0))
    .map(({ body }) => elementsOf(body))
    .find(([id]) => id?.tag === OBJECT_ID && id.whole.equals(SUBJECT_KEY_ID))
    ?.at(-1);
  return { name: subject?.whole ?? raw, keyId: keyId && elementsOf(keyId.body)[0]?.body, untilMs: Date.parse(validTo) };
}

function text(value: string): Buffer {
  return element(UTF8_STRING, Buffer.from(value));
}

/** A random serial number. RFC 5280 requires it to be positive. */
function serialNumber(): Buffer {
  const bytes = randomBytes(16);
  bytes[0] = 0x40 | ((bytes[0] ?? 0) & 0x3f);
  return element(INTEGER, bytes);
}

/** Encodes an ASN.1 time. Years from 2050 on need four digits instead of two. */
function time(atMs: number): Buffer {
  const digits = new Date(atMs).toISOString().replaceAll(/[-:T]|\.\d+/g, '');
  return digits < '2050'
    ? element(UTC_TIME, Buffer.from(digits.slice(2), 'latin1'))
    : element(GENERALIZED_TIME, Buffer.from(digits, 'latin1'));
}

function pem(label: string, der: Buffer): string {
  const lines = der.toString('base64').match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`;
}

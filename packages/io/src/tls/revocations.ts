/**
 * Reads revocation lists (RFC 5280, section 5), in PEM or DER. As in etcd, a list's signature is not checked, because
 * the list is a trusted local file.
 */
import { type Element, elementsOf, GENERALIZED_TIME, INTEGER, SEQUENCE, signedFieldsOf, UTC_TIME } from './der.js';

export interface Revocation {
  /** The certificate's serial number: the content of its DER integer, in hexadecimal. */
  readonly serial: string;
  readonly atMs: number;
}

export interface Revocations {
  /** The revoked certificates, keyed as by revocationIdOf(). */
  readonly revoked: ReadonlyMap<string, Revocation>;
  /** When the next revocation list is due; undefined if not specified. */
  readonly nextUpdateMs: number | undefined;
}

const PEM = /-----BEGIN X509 CRL-----([^-]+)-----END X509 CRL-----/g;
/** A serial number of at least this many bytes is random, so no two CAs share it. */
const RANDOM_SERIAL_BYTES = 8;
const BMP_STRING = 0x1e;

/** Parses the lists in a file. Throws a RangeError if the file is malformed. */
export function readRevocations(file: Uint8Array): Revocations {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length);
  const text = bytes.toString('latin1');
  const lists = [...text.matchAll(PEM)].map(([, body = '']) => Buffer.from(body, 'base64'));
  if (lists.length !== text.split('-----BEGIN X509 CRL-----').length - 1) throw new RangeError('the file is truncated');
  if (lists.length === 0 && bytes[0] !== SEQUENCE) throw notAList();
  return mergeRevocations((lists.length > 0 ? lists : [bytes]).map(readList));
}

export function mergeRevocations(lists: readonly Revocations[]): Revocations {
  const updates = lists.flatMap(({ nextUpdateMs }) => nextUpdateMs ?? []);
  return {
    revoked: new Map(lists.flatMap(({ revoked }) => [...revoked])),
    nextUpdateMs: updates.length === 0 ? undefined : Math.min(...updates),
  };
}

/** Returns the key for looking up a DER certificate in the revocation lists. */
export function revocationIdOf(certificate: Uint8Array): string {
  const { serial, issuer } = serialAndIssuerOf(certificate);
  return idOf(serial, () => nameOf(issuer));
}

/** Returns the serial number of a DER certificate, in the format of `Revocation.serial`. */
export function serialOf(certificate: Uint8Array): string {
  return serialAndIssuerOf(certificate).serial.body.toString('hex');
}

function serialAndIssuerOf(certificate: Uint8Array): { readonly serial: Element; readonly issuer: Element } {
  const fields = signedFieldsOf(Buffer.from(certificate));
  // The serial number, the algorithm and the issuer follow the version, which is optional.
  const [serial, , issuer] = fields[0]?.tag === INTEGER ? fields : fields.slice(1);
  if (serial === undefined || issuer === undefined) throw new RangeError('not a valid certificate');
  return { serial, issuer };
}

/**
 * Returns a revocation's lookup key. A short serial number is combined with its issuer, because many CAs count up from
 * the same number. A random serial number matches in any CA's list, as in etcd.
 */
function idOf({ body }: Element, issuer: () => string): string {
  const serial = body.toString('hex').replace(/^0+(?=.)/, '');
  return body.length >= RANDOM_SERIAL_BYTES ? serial : `${serial} ${issuer()}`;
}

/** Normalises a distinguished name, because tools write the same name with different string types, case and order. */
function nameOf(name: Element): string {
  const attributes = elementsOf(name.body).flatMap(({ body }) => elementsOf(body));
  const texts = attributes.map(({ body }) => {
    const [type, value] = elementsOf(body);
    const text = value?.tag === BMP_STRING ? new TextDecoder('utf-16be').decode(value.body) : String(value?.body);
    return `${type?.body.toString('hex')}=${text.trim().replaceAll(/\s+/g, ' ').toLowerCase()}`;
  });
  return texts.toSorted().join('\n');
}

function readList(der: Buffer): Revocations {
  const fields = signedFieldsOf(der);
  const times = fields.filter(({ tag }) => tag === UTC_TIME || tag === GENERALIZED_TIME);
  const [thisUpdate, nextUpdate] = times;
  // The issuer comes before the times, and the revoked certificates come after them.
  const issuer = thisUpdate && fields[fields.indexOf(thisUpdate) - 1];
  if (thisUpdate === undefined || issuer?.tag !== SEQUENCE) throw notAList();

  const issuerName = nameOf(issuer);
  const entries = fields.slice(fields.indexOf(nextUpdate ?? thisUpdate) + 1).find(({ tag }) => tag === SEQUENCE);
  const revoked = elementsOf(entries?.body ?? Buffer.alloc(0)).map(({ body }): [string, Revocation] => {
    const [serial, time = thisUpdate] = elementsOf(body);
    if (serial?.tag !== INTEGER) throw notAList();
    return [idOf(serial, () => issuerName), { serial: serial.body.toString('hex'), atMs: timeOf(time) }];
  });
  return { revoked: new Map(revoked), nextUpdateMs: nextUpdate && timeOf(nextUpdate) };
}

/** Parses an ASN.1 time. Two-digit years range from 1950 to 2049. */
function timeOf({ tag, body }: Element): number {
  const digits = body.toString('latin1');
  const full = tag === GENERALIZED_TIME ? digits : `${Number(digits.slice(0, 2)) < 50 ? '20' : '19'}${digits}`;
  const [, year, month, day, hour, minute, second] = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(full) ?? [];
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

function notAList(): RangeError {
  return new RangeError('not a revocation list in PEM or DER format');
}

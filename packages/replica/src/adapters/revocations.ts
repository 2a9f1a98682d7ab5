/**
 * Reads revocation lists (RFC 5280, section 5), in PEM or DER. As in etcd, a certificate is revoked if its serial number is in the list.
 * The list's issuer and signature are not checked, because the list is a trusted local file.
 */
import { type Element, elementsOf, GENERALIZED_TIME, INTEGER, SEQUENCE, UTC_TIME } from './der.js';

export interface Revocations {
  /** Serial numbers of the revoked certificates, normalised by serialOf(). */
  readonly serials: ReadonlySet<string>;
  /** When the next revocation list is due; undefined if not specified. */
  readonly nextUpdateMs: number | undefined;
}

const PEM = /-----BEGIN X509 CRL-----([^-]+)-----END X509 CRL-----/g;

/** Parses a revocation list. Throws a RangeError if the file is malformed. */
export function readRevocations(file: Uint8Array): Revocations {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length);
  const texts = [...bytes.toString('latin1').matchAll(PEM)].map(([, body = '']) => Buffer.from(body, 'base64'));
  const lists = (texts.length > 0 ? texts : [bytes]).map(readList);
  const updates = lists.flatMap(({ nextUpdateMs }) => nextUpdateMs ?? []);
  return {
    serials: new Set(lists.flatMap(({ serials }) => [...serials])),
    nextUpdateMs: updates.length === 0 ? undefined : Math.min(...updates),
  };
}

/** Normalises a serial number to hexadecimal without leading zeros. */
export function serialOf(hexadecimal: string): string {
  return hexadecimal.toLowerCase().replace(/^0+(?=.)/, '');
}

function readList(der: Buffer): Revocations {
  const [list] = elementsOf(der);
  const [signed] = list?.tag === SEQUENCE ? elementsOf(list.body) : [];
  if (signed?.tag !== SEQUENCE) throw notAList();
  const fields = elementsOf(signed.body);
  const times = fields.filter(({ tag }) => tag === UTC_TIME || tag === GENERALIZED_TIME);
  const [thisUpdate, nextUpdate] = times;
  if (thisUpdate === undefined) throw notAList();
  // The list of revoked certificates is the first SEQUENCE after the timestamp fields.
  const revoked = fields.slice(fields.indexOf(times.at(-1) ?? thisUpdate) + 1).find(({ tag }) => tag === SEQUENCE);
  const serials = elementsOf(revoked?.body ?? Buffer.alloc(0)).map(({ body }) => {
    const [serial] = elementsOf(body);
    if (serial?.tag !== INTEGER) throw notAList();
    return serialOf(serial.body.toString('hex'));
  });
  return { serials: new Set(serials), nextUpdateMs: nextUpdate && timeOf(nextUpdate) };
}

/** Parses an ASN.1 time. Two-digit years range from 1950 to 2049. */
function timeOf({ tag, body }: Element): number {
  const digits = body.toString('latin1');
  const full = tag === GENERALIZED_TIME ? digits : `${Number(digits.slice(0, 2)) < 50 ? '20' : '19'}${digits}`;
  const [, year, month, day, hour, minute, second] = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(full) ?? [];
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

function notAList(): RangeError {
  return new RangeError('this is no revocation list in PEM or DER');
}

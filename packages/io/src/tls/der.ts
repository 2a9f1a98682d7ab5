/** Reads and writes DER, the encoding of certificates and revocation lists (ITU-T X.690). */

export interface Element {
  readonly tag: number;
  readonly body: Buffer;
  /** The bytes of the whole element, including its tag and length. */
  readonly whole: Buffer;
}

export const INTEGER = 0x02;
export const BIT_STRING = 0x03;
export const OCTET_STRING = 0x04;
export const OBJECT_ID = 0x06;
export const UTF8_STRING = 0x0c;
export const UTC_TIME = 0x17;
export const GENERALIZED_TIME = 0x18;
export const SEQUENCE = 0x30;
export const SET = 0x31;

/** Parses the consecutive elements in `der`. Throws a RangeError if the data is truncated. */
export function elementsOf(der: Buffer): readonly Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < der.length; ) {
    const tag = der[at] ?? 0;
    const first = der[at + 1] ?? 0x80;
    const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
    const start = at + 2 + lengthBytes;
    if (first === 0x80 || lengthBytes > 4 || start > der.length) throw new RangeError('invalid DER encoding');
    const end = start + (lengthBytes === 0 ? first : der.readUIntBE(at + 2, lengthBytes));
    if (end > der.length) throw new RangeError('the file is truncated');
    elements.push({ tag, body: der.subarray(start, end), whole: der.subarray(at, end) });
    at = end;
  }
  return elements;
}

/**
 * Returns the fields that the signature of a certificate or a revocation list covers; none if `der` has another shape.
 */
export function signedFieldsOf(der: Buffer): readonly Element[] {
  const [whole] = elementsOf(der);
  const [signed] = whole?.tag === SEQUENCE ? elementsOf(whole.body) : [];
  return signed?.tag === SEQUENCE ? elementsOf(signed.body) : [];
}

export function element(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(parts);
  const length: number[] = [];
  for (let rest = body.length; rest > 0; rest = Math.floor(rest / 256)) length.unshift(rest % 256);
  const head = body.length < 0x80 ? [tag, body.length] : [tag, 0x80 + length.length, ...length];
  return Buffer.concat([Buffer.from(head), body]);
}

/** Encodes an object identifier such as `2.5.29.17`. */
export function objectId(text: string): Buffer {
  const [first = 0, second = 0, ...rest] = text.split('.').map(Number);
  const bytes = rest.flatMap((number) => {
    const digits = [number % 128];
    for (let left = Math.floor(number / 128); left > 0; left = Math.floor(left / 128)) {
      digits.unshift(128 + (left % 128));
    }
    return digits;
  });
  return element(OBJECT_ID, Buffer.from([40 * first + second, ...bytes]));
}

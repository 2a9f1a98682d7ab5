/**
 * The byte array type used in results. In Node.js it is Buffer. In browsers it is a Uint8Array that adds Buffer's
 * toString(), equals() and compare().
 */

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export class TextBytes extends Uint8Array {
  override toString(encoding = 'utf8', start = 0, end: number = this.length): string {
    const bytes = this.subarray(Math.max(0, start), Math.max(0, end));
    switch (encoding.toLowerCase()) {
      case 'utf8':
      case 'utf-8':
        return decoder.decode(bytes);
      case 'hex':
        return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
      case 'base64':
        return btoa(fromCharCodes(bytes));
      case 'base64url':
        return btoa(fromCharCodes(bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
      case 'latin1':
      case 'binary':
        return fromCharCodes(bytes);
      case 'ascii':
        return fromCharCodes(bytes.map((byte) => byte & 0x7f));
      case 'utf16le':
      case 'utf-16le':
      case 'ucs2':
      case 'ucs-2': {
        const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
        return fromCharCodes(Array.from({ length: bytes.length >> 1 }, (_, index) => view.getUint16(2 * index, true)));
      }
      default:
        throw Object.assign(new TypeError(`Unknown encoding: ${encoding}`), { code: 'ERR_UNKNOWN_ENCODING' });
    }
  }

  equals(other: Uint8Array): boolean {
    return this.compare(other) === 0;
  }

  compare(other: Uint8Array, otherStart?: number, otherEnd?: number, start?: number, end?: number): number {
    if (!(other instanceof Uint8Array)) throw new TypeError('bytes can be compared only with a Uint8Array');
    const [left, right] = [this.subarray(start, end), other.subarray(otherStart, otherEnd)];
    const index = left.findIndex((byte, at) => byte !== right[at]);
    return Math.sign(index < 0 ? left.length - right.length : (left[index] ?? 0) - (right[index] ?? -1));
  }
}

function fromCharCodes(codes: Iterable<number>): string {
  let text = '';
  for (const code of codes) text += String.fromCharCode(code);
  return text;
}

const hasBuffer = typeof globalThis.Buffer === 'function';

/** Wraps bytes in a Buffer (TextBytes in browsers) without copying. */
export function octets(bytes: Uint8Array | string): Buffer {
  const { buffer, byteOffset, byteLength } = typeof bytes === 'string' ? encoder.encode(bytes) : bytes;
  if (hasBuffer) return Buffer.from(buffer, byteOffset, byteLength);
  return new TextBytes(buffer as ArrayBuffer, byteOffset, byteLength) as unknown as Buffer;
}

/** Converts a key to a string with one character per byte, for use as a Map key. */
export function keyIdOf(key: Uint8Array): string {
  return fromCharCodes(key);
}

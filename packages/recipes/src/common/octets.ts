/** The byte type of results: Buffer in Node.js; in browsers, a Uint8Array whose toString() decodes UTF-8 as Buffer's does. */

const encoder = new TextEncoder();
const decoder = new TextDecoder();

class TextBytes extends Uint8Array {
  override toString(): string {
    return decoder.decode(this);
  }
}

const hasBuffer = typeof globalThis.Buffer === 'function';

/** Wraps bytes in a Buffer (TextBytes in browsers) without copying. */
export function octets(bytes: Uint8Array | string): Buffer {
  const { buffer, byteOffset, byteLength } = typeof bytes === 'string' ? encoder.encode(bytes) : bytes;
  if (hasBuffer) return Buffer.from(buffer, byteOffset, byteLength);
  return new TextBytes(buffer as ArrayBuffer, byteOffset, byteLength) as unknown as Buffer;
}

/** Converts a key to a string with one character per byte, for use as a Map key. */
export function idOf(key: Uint8Array): string {
  let id = '';
  for (const byte of key) id += String.fromCharCode(byte);
  return id;
}

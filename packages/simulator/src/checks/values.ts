/**
 * Generates the values that clients write: a unique prefix `client.number.`, padded with "x" to the requested length.
 *
 * Values may be long and are compared often, so histories use a short form: `3.17.(500)` means `3.17.` followed by 500
 * "x" characters.
 */

import { nodePlatform } from '@quorate/io/node';
import { matchesAt } from '@quorate/io/virtual';

const POINT = '.'.charCodeAt(0);
const PADDING = 'x'.charCodeAt(0);
const ZERO = '0'.charCodeAt(0);
const DIGITS_MAX = 6;
const NUMBERS_MAX = 10 ** DIGITS_MAX;

interface GeneratedValue {
  readonly text: string;
  readonly length: number;
  /** The full value, computed lazily by bytesOf(). */
  bytes: Uint8Array | undefined;
}

export class ValueGenerator {
  readonly #byPrefix = new Map<number, GeneratedValue>();
  readonly #byText = new Map<string, GeneratedValue>();

  /**
   * Creates a unique value, padded with "x" to at least `length` bytes. Example: `3.17.xxxx` for client 3 and
   * number 17. Returns the value's short form, here `3.17.(4)`.
   */
  make(client: number, number: number, length: number): string {
    const beginning = `${client}.${number}.`;
    const padding = length - beginning.length;
    const text = padding > 0 ? `${beginning}(${padding})` : beginning;
    const known = { text, length: Math.max(length, beginning.length), bytes: undefined };
    this.#byPrefix.set(client * NUMBERS_MAX + number, known);
    this.#byText.set(text, known);
    return text;
  }

  /**
   * Returns the bytes of the full value for an abbreviation from make(). Any other text is encoded as is. Do not modify
   * the result.
   */
  bytesOf(text: string): Uint8Array {
    const known = this.#byText.get(text);
    if (known === undefined) return bytesOf(text, text.length);
    known.bytes ??= bytesOf(text.slice(0, text.lastIndexOf('.') + 1), known.length);
    return known.bytes;
  }

  /**
   * Returns the abbreviated form of a value that a client wrote. Any other value, such as a corrupt one, is returned as
   * its full text.
   */
  textOf(value: Uint8Array): string {
    const known = this.#byPrefix.get(packPrefix(value));
    const bytes = known?.bytes;
    const isKnown = bytes !== undefined && bytes.length === value.length && matchesAt(value, bytes, 0);
    return known !== undefined && isKnown ? known.text : nodePlatform.latin1(value, 0, value.length);
  }
}

function bytesOf(beginning: string, length: number): Uint8Array {
  const bytes = nodePlatform.allocate(length).fill(PADDING);
  nodePlatform.writeLatin1(beginning, bytes, 0);
  return bytes;
}

/** Packs a value's `client.number.` prefix into one number. Returns -1 if there is no such prefix. */
function packPrefix(value: Uint8Array): number {
  const point = digitsEnd(value, 0);
  const end = digitsEnd(value, point + 1);
  if (value[point] !== POINT || value[end] !== POINT) return -1;
  return numberAt(value, 0, point) * NUMBERS_MAX + numberAt(value, point + 1, end);
}

function digitsEnd(value: Uint8Array, from: number): number {
  let end = from;
  while (end < from + DIGITS_MAX && isDigit(value[end])) end += 1;
  return end;
}

function isDigit(byte: number | undefined): boolean {
  return byte !== undefined && byte >= ZERO && byte < ZERO + 10;
}

function numberAt(value: Uint8Array, from: number, end: number): number {
  let number = 0;
  for (let at = from; at < end; at += 1) number = 10 * number + (value[at] as number) - ZERO;
  return number;
}

/**
 * Splits a byte stream into JSON objects. White space between objects is optional, and a chunk may end anywhere. The
 * splitter looks only at braces and strings, and leaves other errors to the JSON parser. Scanning raw bytes is safe,
 * because multi-byte UTF-8 characters never contain ASCII bytes.
 */

import { GatheredBytes } from '../../http/gathered-bytes.js';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const OPEN = 0x7b;
const CLOSE = 0x7d;

export type SplitResult = 'ok' | 'not-an-object' | 'too-large';

export class JsonObjectSplitter {
  readonly #bytesMax: number;
  readonly #onObject: (text: string) => void;
  /** Bytes received so far of the current, incomplete JSON object. */
  readonly #partialObject: GatheredBytes = new GatheredBytes();
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** `bytesMax` is the maximum size of one JSON object. */
  constructor(bytesMax: number, onObject: (text: string) => void) {
    this.#bytesMax = bytesMax;
    this.#onObject = onObject;
  }

  /** True unless the input so far ends in the middle of an object. */
  get isEmpty(): boolean {
    return this.#depth === 0;
  }

  /** Buffered bytes of the incomplete object. */
  get heldBytes(): number {
    return this.#partialObject.length;
  }

  /** Discards the incomplete object. */
  clear(): void {
    this.#partialObject.take();
  }

  /**
   * Calls `onObject` for every object that ends in this chunk. Do not call push() again after a result other than 'ok'.
   */
  push(chunk: Uint8Array): SplitResult {
    let start = 0;
    for (let at = 0; at < chunk.length; at += 1) {
      const byte = chunk[at] ?? 0;
      if (this.#depth === 0) {
        if (isSpace(byte)) continue;
        if (byte !== OPEN) return 'not-an-object';
        start = at;
        this.#depth = 1;
      } else if (this.#isInString) at = this.#skipText(chunk, at);
      else if (byte === QUOTE) this.#isInString = true;
      else if (byte === OPEN) this.#depth += 1;
      else if (byte === CLOSE) {
        this.#depth -= 1;
        if (this.#depth > 0) continue;
        if (!this.#append(chunk.subarray(start, at + 1))) return 'too-large';
        this.#onObject(this.#partialObject.take().toString('utf8'));
      }
    }

    return this.#depth === 0 || this.#append(chunk.subarray(start)) ? 'ok' : 'too-large';
  }

  /**
   * Scans a string up to its next quote or the chunk's end, and returns the index of the last byte read. A native
   * search keeps megabytes of base64 from holding up other clients.
   */
  #skipText(chunk: Uint8Array, from: number): number {
    if (this.#isEscaped) {
      this.#isEscaped = false;
      return from;
    }
    const quote = chunk.indexOf(QUOTE, from);
    const end = quote === -1 ? chunk.length : quote;
    let first = end;
    while (first > from && chunk[first - 1] === BACKSLASH) first -= 1;
    const isEscaped = (end - first) % 2 === 1;
    if (quote === -1) this.#isEscaped = isEscaped;
    else this.#isInString = isEscaped;
    return Math.min(end, chunk.length - 1);
  }

  #append(part: Uint8Array): boolean {
    if (this.#partialObject.length + part.length > this.#bytesMax) return false;
    this.#partialObject.push(part);
    return true;
  }
}

function isSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

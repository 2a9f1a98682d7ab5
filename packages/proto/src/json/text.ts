/**
 * Builds JSON output in parts. Long byte strings are base64-encoded only when sent, which saves memory while a response
 * waits for a slow client.
 */
import { UTF8_ENCODER } from '../common/platform.js';
import { base64Length, toBase64 } from './base64.js';

/** One part of the JSON output: either UTF-8 text, or raw bytes that still need base64 encoding. */
export interface JsonPart {
  readonly bytes: Uint8Array;
  readonly isBase64: boolean;
}

/** Byte strings up to this length are base64-encoded immediately. Longer ones are encoded when sent. */
const SHORT_BYTES_MAX = 4096;
/** Once this many characters are buffered, they become one part of the output, and a new part is started. */
const PIECE_CHARACTERS = 65_536;

export class JsonText {
  readonly #parts: JsonPart[] = [];
  #text = '';

  add(text: string): void {
    this.#text += text;
    if (this.#text.length >= PIECE_CHARACTERS) this.#flushText();
  }

  /** Appends bytes as a base64 JSON string. */
  bytes(value: Uint8Array): void {
    if (value.length <= SHORT_BYTES_MAX) {
      this.add(`"${toBase64(value)}"`);
      return;
    }
    this.#text += '"';
    this.#flushText();
    this.#parts.push({ bytes: value, isBase64: true });
    this.#text = '"';
  }

  take(): readonly JsonPart[] {
    if (this.#text !== '') this.#flushText();
    return this.#parts;
  }

  #flushText(): void {
    this.#parts.push({ bytes: UTF8_ENCODER.encode(this.#text), isBase64: false });
    this.#text = '';
  }
}

/** Returns a part's length in bytes, after any base64 encoding. */
export function jsonPartLength({ bytes, isBase64 }: JsonPart): number {
  return isBase64 ? base64Length(bytes.length) : bytes.length;
}

/**
 * Encodes a call's result. JSON.stringify() would build it on the heap, where a control byte of a key can take twelve
 * bytes.
 */
import { escapedPieces, PIECE_CHARS } from '../../common/json-pieces.js';
import { CallError } from '../common/errors.js';

/**
 * Maximum size of a JSON response. Twice the largest page of a list with the default limit on requests: 1 MiB of keys,
 * one more key and a cursor, all of control bytes.
 */
export const RESULT_BYTES_MAX: number = 64 * 1024 * 1024;

/** Returns the JSON of a value in UTF-8. Throws as soon as it exceeds `bytesMax`. */
export function encodeResult(result: unknown, bytesMax: number = RESULT_BYTES_MAX): Buffer {
  const pieces: Buffer[] = [];
  let [text, bytes] = ['', 0];

  const flush = (): void => {
    const piece = Buffer.from(text);
    text = '';
    bytes += piece.length;
    pieces.push(piece);
    if (bytes <= bytesMax) return;
    throw new CallError(400, 'answer-too-large', `the result is too large to show: the limit is ${bytesMax} bytes`);
  };

  const write = (given: unknown): void => {
    const value = (given as { toJSON?: () => unknown } | null | undefined)?.toJSON?.() ?? given;
    if (typeof value === 'string' && value.length > PIECE_CHARS) {
      text += '"';
      for (const piece of escapedPieces(value)) {
        text += piece;
        flush();
      }
      text += '"';
    } else if (Array.isArray(value)) {
      text += '[';
      for (const [at, item] of value.entries()) {
        if (at > 0) text += ',';
        write(item);
      }
      text += ']';
    } else if (typeof value === 'object' && value !== null) {
      const fields = Object.entries(value).filter(([, field]) => field !== undefined);
      text += '{';
      for (const [at, [name, field]] of fields.entries()) {
        text += `${at > 0 ? ',' : ''}${JSON.stringify(name)}:`;
        write(field);
      }
      text += '}';
    } else text += JSON.stringify(value) ?? 'null';
    if (text.length >= PIECE_CHARS) flush();
  };

  write(result);
  flush();
  return Buffer.concat(pieces);
}

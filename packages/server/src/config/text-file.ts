/**
 * Decodes the text files that people make: settings, secrets and lists of keys.
 *
 * UTF-8 and UTF-16, which Windows programs often write, are read with or without a byte order mark. A legacy code page
 * is never guessed, because its bytes do not say which one it is.
 */
import { isUtf8 } from 'node:buffer';
import { decodeTextFile, encodingOf } from '@quorate/api/common';

export { decodeTextFile };

/**
 * A file that cannot be read as text. The message continues a sentence that begins with the file's name, and never
 * quotes the file.
 */
export class TextFileError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'TextFileError';
  }
}

const LINE_FEED = 0x0a;
/** Bytes at the start of a file that reveal its encoding. */
const HEAD_BYTES = 4;
/** Longest line. V8's strings end at 512 MiB. */
const LINE_BYTES_MAX = 400_000_000;
const SAVE_AS_UTF8 = 'save the file as UTF-8';

/** Archives and compressed files, by their first bytes in hexadecimal. */
const ARCHIVE_SIGNATURES: readonly (readonly [head: RegExp, problem: string])[] = [
  [/^1f8b/, 'is compressed with gzip: unpack it first'],
  [/^28b52ffd/, 'is compressed with zstd: unpack it first'],
  [/^fd377a58/, 'is compressed with xz: unpack it first'],
  [/^425a683[1-9]314159265359/, 'is compressed with bzip2: unpack it first'],
  [/^504b0304/, 'is a zip archive or an office document: unpack it, or save it as text'],
  [/^.{514}7573746172(?:00|202000)/, 'is a tar archive: unpack it first'],
];
/** Bytes at the start of a file that reveal its archive or compression format. */
const SIGNATURE_BYTES = 265;

/** Returns the end of an error message if the file is an archive or compressed, and otherwise undefined. */
export function archiveProblemOf(head: Buffer): string | undefined {
  const hex = head.toString('hex', 0, SIGNATURE_BYTES);
  return ARCHIVE_SIGNATURES.find(([pattern]) => pattern.test(hex))?.[1];
}

function formatProblemOf(head: Buffer): string | undefined {
  const isUtf32 = /^(?:fffe0000|0000feff|..000000|000000..)/.test(head.toString('hex', 0, HEAD_BYTES));
  return archiveProblemOf(head) ?? (isUtf32 ? `is UTF-32: ${SAVE_AS_UTF8}` : undefined);
}

function assertText(head: Buffer): void {
  const problem = formatProblemOf(head);
  if (problem !== undefined) throw new TextFileError(problem);
}

/** Returns the text of a file of settings. Throws if the file is no text. */
export function decodeSettings(bytes: Buffer): string {
  const problem = formatProblemOf(bytes);
  if (problem !== undefined) throw new Error(`it ${problem}`);
  return decodeTextFile(bytes);
}

/** Whether the text decoded cleanly. False if the file had invalid UTF-8, for example from a legacy code page. */
export function isDecoded(text: string): boolean {
  return !text.includes('\ufffd');
}

/**
 * Returns the password or token in a file, without the white space around it. Throws a TextFileError unless the file is
 * one line of text, because nobody could type any other secret again.
 */
export function decodeSecret(bytes: Buffer): string {
  assertText(bytes);
  const secret = decodeTextFile(bytes).trim();
  if (!isDecoded(secret)) throw new TextFileError(`is not UTF-8: ${SAVE_AS_UTF8}`);
  if (secret === '') throw new TextFileError('is empty');
  if (/[\r\n]/.test(secret)) throw new TextFileError('has several lines: it must contain only the secret');
  if (/(?!\t)\p{Cc}/u.test(secret)) throw new TextFileError('has control characters: it must be plain text');
  return secret;
}

/**
 * Yields the lines of a file of any size, and throws a TextFileError at the first line that is not text. Only a line
 * feed ends a line: node:readline also breaks at U+2028 and U+2029, which JSON allows in strings.
 */
export async function* decodeLines(source: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let begun: Buffer[] = [];
  let begunBytes = 0;
  let number = 0;
  const lineOf = (end: Buffer): string => {
    const bytes = begun.length === 0 ? end : Buffer.concat([...begun, end]);
    begun = [];
    begunBytes = 0;
    number += 1;
    if (!isUtf8(bytes)) throw new TextFileError(`contains invalid UTF-8 on line ${number}: ${SAVE_AS_UTF8}`);
    // Any line may begin with a byte order mark, because people concatenate files.
    return bytes.toString().replace(/^\ufeff|\r$/g, '');
  };

  for await (const piece of asUtf8(source)) {
    let from = 0;
    for (let end = piece.indexOf(LINE_FEED); end !== -1; end = piece.indexOf(LINE_FEED, from)) {
      yield lineOf(piece.subarray(from, end));
      from = end + 1;
    }

    if (from < piece.length) begun.push(piece.subarray(from));
    begunBytes += piece.length - from;
    if (begunBytes > LINE_BYTES_MAX) {
      throw new TextFileError(`exceeds the maximum line length of ${LINE_BYTES_MAX} bytes on line ${number + 1}`);
    }
  }

  if (begun.length > 0) yield lineOf(Buffer.alloc(0));
}

/** Converts UTF-16 to UTF-8, and passes other bytes on unchanged. */
async function* asUtf8(source: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let head = Buffer.alloc(0);
  let convert: Converter | undefined;
  for await (const piece of source) {
    if (convert !== undefined) {
      yield convert(Buffer.from(piece.buffer, piece.byteOffset, piece.length), true);
      continue;
    }
    head = Buffer.concat([head, piece]);
    if (head.length < HEAD_BYTES) continue;
    convert = converterFor(head);
    yield convert(head, true);
  }
  yield convert === undefined ? converterFor(head)(head, false) : convert(Buffer.alloc(0), false);
}

type Converter = (piece: Buffer, hasMore: boolean) => Buffer;

function converterFor(head: Buffer): Converter {
  assertText(head);
  const encoding = encodingOf(head);
  if (encoding === 'utf-8') return (piece) => piece;
  const decoder = new TextDecoder(encoding, { fatal: true });
  return (piece, hasMore) => {
    try {
      return Buffer.from(decoder.decode(piece, { stream: hasMore }));
    } catch (cause) {
      throw new TextFileError(`begins as UTF-16, but is truncated or continues in another encoding: ${SAVE_AS_UTF8}`, {
        cause,
      });
    }
  };
}

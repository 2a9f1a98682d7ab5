/** Decodes UTF-8 and UTF-16 text files, with or without a byte order mark. Windows programs often save text as UTF-16. */

const UTF8_MARK = [0xef, 0xbb, 0xbf];
const UTF16_LE_MARK = [0xff, 0xfe];
const UTF16_BE_MARK = [0xfe, 0xff];

/** Decodes a file's contents. Invalid bytes become U+FFFD, which isDecoded() detects. */
export function decodeTextFile(bytes: Buffer): string {
  if (begins(bytes, UTF8_MARK)) return bytes.toString('utf8', UTF8_MARK.length);
  // Without a byte order mark, detect UTF-16 by a zero among the first two bytes. This assumes that the first character is ASCII.
  if (begins(bytes, UTF16_LE_MARK) || (bytes[0] !== 0 && bytes[1] === 0)) return decode('utf-16le', bytes);
  if (begins(bytes, UTF16_BE_MARK) || (bytes[0] === 0 && bytes[1] !== 0)) return decode('utf-16be', bytes);
  return bytes.toString();
}

/** Whether the text decoded cleanly. False if the file had invalid UTF-8, for example from a legacy code page. */
export function isDecoded(text: string): boolean {
  return !text.includes('\ufffd');
}

function begins(bytes: Buffer, mark: readonly number[]): boolean {
  return mark.every((byte, index) => bytes[index] === byte);
}

/** Decodes with TextDecoder, which also strips the byte order mark. */
function decode(encoding: string, bytes: Buffer): string {
  return new TextDecoder(encoding).decode(bytes);
}

/**
 * Decodes a file that a user has saved, and drops its byte order mark. Throws unless the file is UTF-8. UTF-16 without
 * a byte order mark can be valid UTF-8, but is full of zero bytes.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  const text = new TextDecoder().decode(bytes);
  if (/[\0\ufffd]/.test(text)) throw new Error('it is not UTF-8 text: save it as UTF-8');
  return text;
}

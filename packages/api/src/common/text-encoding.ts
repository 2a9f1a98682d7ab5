/** Recognizes the encoding of a user's text file: UTF-8 or UTF-16, with or without a byte order mark. */

export function encodingOf(head: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const [first, second] = head;
  // Without a byte order mark, a zero among the first two bytes reveals UTF-16. This assumes that the first character
  // is ASCII.
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}

/** Decodes a file's contents. Invalid bytes become U+FFFD, so they do no harm in the file's comments. */
export function decodeTextFile(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

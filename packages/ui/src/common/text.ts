/**
 * Turns keys and values into text that cannot mislead. Two different keys must not look the same, and no key may hide
 * or reorder the text around it. So invisible characters, and bytes that are not UTF-8, become escapes, which the page
 * highlights.
 */

/** Text, or bytes as the server sends them. */
export type TextOrBytes = string | { readonly base64: string; readonly text?: string | undefined };

export interface TextPiece {
  readonly text: string;
  /** Whether the text is an escape that stands for one character or byte. */
  readonly isEscape: boolean;
}

/** Matches controls, direction marks, invisible characters, unusual spaces, and a space at either end. */
const INVISIBLE_CHARACTER = /((?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]|^ | $)/u;
/** Also matches the characters that Unicode composes or replaces, such as the accent that follows the e of an é. */
const INVISIBLE_OR_COMPOSING =
  /((?! )[\p{C}\p{Z}\p{DI}\u2800\p{M}\u1160-\u11ff\u2126\u212a\u212b\uf900-\ufaff]|^ | $)/u;
/** The characters that lay out a text of several lines. */
export const LAYOUT = ' \n\t';
const NAMED_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

export function fromBase64(base64: string): Uint8Array {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at += 1) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

export function toBase64(content: Uint8Array | string): string {
  const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : content;
  let binary = '';
  for (let at = 0; at < bytes.length; at += 8192) binary += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(binary);
}

/** Returns one character per byte. Such strings sort as the store sorts keys. */
export function rawOf(name: TextOrBytes): string {
  return atob(typeof name === 'string' ? toBase64(name) : name.base64);
}

function byteEscape(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, '0')}`;
}

function escapeOf(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  return NAMED_ESCAPES[character] ?? (code < 0x80 ? byteEscape(code) : `\\u{${code.toString(16)}}`);
}

/** `plain` has the characters that need no escape, because the view shows them: the line breaks of a document, say. */
export function piecesOf(shown: TextOrBytes, plain: string = ''): TextPiece[] {
  const text = typeof shown === 'string' ? shown : shown.text;
  const isText = text !== undefined;
  // Text that is not in the usual, composed form would look like another key that is.
  const escapes = text === text?.normalize() ? INVISIBLE_CHARACTER : INVISIBLE_OR_COMPOSING;
  // split() puts each match at an odd index.
  const parts = isText ? text.split(escapes) : atob((shown as { base64: string }).base64).split(/([^!-~])/);
  const escaped = isText ? escapeOf : (byte: string): string => byteEscape(byte.charCodeAt(0));
  const pieces: TextPiece[] = [];
  for (const [at, part] of parts.entries()) {
    const last = pieces.at(-1);
    if (at % 2 === 1 && !plain.includes(part)) pieces.push({ text: escaped(part), isEscape: true });
    else if (last?.isEscape === false) pieces[pieces.length - 1] = { text: last.text + part, isEscape: false };
    else if (part !== '') pieces.push({ text: part, isEscape: false });
  }
  return pieces;
}

/** Returns the escaped text as one string, for titles, labels and messages. */
export function visibleText(shown: TextOrBytes, plain?: string): string {
  return piecesOf(shown, plain)
    .map(({ text }) => text)
    .join('');
}

/**
 * Quotes a word for a POSIX shell, unless it needs no quotes. A terminal acts on a pasted control character even within
 * quotes, so such characters become escapes. A backslash stays outside the quotes, because fish reads it as an escape
 * inside them.
 */
export function shellQuote(word: string): string {
  if (/^[\w@%+=:,./-]+$/.test(word)) return word;
  return `'${word.replace(/['\\\p{C}]/gu, outsideQuotes)}'`;
}

function outsideQuotes(character: string): string {
  if (character === "'" || character === '\\') return `'\\${character}'`;
  return `'$'${Array.from(new TextEncoder().encode(character), byteEscape).join('')}''`;
}

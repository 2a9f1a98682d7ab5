/**
 * Checks a JSON text without building its values. JSON.parse takes a tenth of a second and 30 MB for a megabyte of
 * small objects, which is too much while a member applies its log. The check must accept exactly the texts that
 * JSON.parse accepts.
 */

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const OPEN_OBJECT = 0x7b;
/** Difference between the character codes of an opening bracket or brace and its closing one. */
const CLOSING_BRACKET_OFFSET = 2;

const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;
const LITERAL = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;
const INVALID_INDEX = -1;

export function skipWhitespace(text: string, start: number): number {
  let at = start;
  for (let code = text.charCodeAt(at); code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09; ) {
    at += 1;
    code = text.charCodeAt(at);
  }
  return at;
}

function skipMatch(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start;
  return pattern.test(text) ? pattern.lastIndex : INVALID_INDEX;
}

/** Returns the index after the string, number or keyword at `start`, or -1 if there is none. */
export function skipScalar(text: string, start: number): number {
  if (text.charCodeAt(start) !== QUOTE) return skipMatch(LITERAL, text, start);
  for (let at = start + 1; at > 0 && at < text.length; ) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) return at + 1;
    if (code < 0x20) break;
    at = code === BACKSLASH ? skipMatch(ESCAPE, text, at) : at + 1;
  }
  return INVALID_INDEX;
}

/** Returns the index of the value that follows the name at `start`. */
function skipMemberName(text: string, start: number): number {
  const end = text.charCodeAt(start) === QUOTE ? skipScalar(text, start) : INVALID_INDEX;
  if (end === INVALID_INDEX) return INVALID_INDEX;
  const colon = skipWhitespace(text, end);
  return text.charCodeAt(colon) === COLON ? skipWhitespace(text, colon + 1) : INVALID_INDEX;
}

/**
 * Maps the index of each opening bracket or brace to that of its closing one. Returns undefined unless the text is JSON
 * within the depth.
 */
export function matchBrackets(text: string, depthMax: number): Int32Array | undefined {
  const ends = new Int32Array(text.length);
  const open: number[] = [];

  // Each iteration starts at a JSON value.
  for (let at = skipWhitespace(text, 0); at !== INVALID_INDEX; ) {
    const first = text.charCodeAt(at);
    const isOpening = first === OPEN_ARRAY || first === OPEN_OBJECT;
    if (isOpening && open.push(at) > depthMax) return undefined;
    at = isOpening ? at + 1 : skipScalar(text, at);
    if (at === INVALID_INDEX) return undefined;

    let needsComma = !isOpening;
    at = skipWhitespace(text, at);
    while (open.length > 0 && text.charCodeAt(at) === text.charCodeAt(open.at(-1) as number) + CLOSING_BRACKET_OFFSET) {
      ends[open.pop() as number] = at;
      at = skipWhitespace(text, at + 1);
      needsComma = true;
    }
    if (open.length === 0) return at === text.length ? ends : undefined;

    if (needsComma && text.charCodeAt(at) !== COMMA) return undefined;
    if (needsComma) at = skipWhitespace(text, at + 1);
    if (text.charCodeAt(open.at(-1) as number) === OPEN_OBJECT) at = skipMemberName(text, at);
  }

  return undefined;
}

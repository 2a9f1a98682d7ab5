/**
 * Decodes the key in `/key/{key}`, which is one percent-encoded path segment. A slash in a key must be written as
 * `%2F`; a path with a further plain slash matches no route. Keys are bytes: `%FF` is the byte 255.
 */

/**
 * Decodes the key to a string, or to bytes if it might not be UTF-8. Returns undefined for invalid percent-encoding.
 */
export function decodeKeySegment(segment: string): string | Buffer | undefined {
  if (!isAscii(segment)) return decodeBytes(segment);
  if (!segment.includes('%')) return segment;
  try {
    return decodeURIComponent(segment);
  } catch {
    return decodeBytes(segment);
  }
}

/**
 * Whether the path segment is pure ASCII. node:http decodes URLs as latin1, so a non-ASCII character here represents
 * one raw byte.
 */
function isAscii(segment: string): boolean {
  for (let index = 0; index < segment.length; index += 1) if (segment.charCodeAt(index) > 0x7f) return false;
  return true;
}

const PERCENT = 0x25;

function decodeBytes(segment: string): Buffer | undefined {
  const bytes: number[] = [];
  for (let index = 0; index < segment.length; index += 1) {
    const code = segment.charCodeAt(index);
    if (code > 0xff) return undefined; // A character code above 255 cannot have come from the wire.
    if (code !== PERCENT) {
      bytes.push(code);
      continue;
    }

    const digits = segment.slice(index + 1, index + 3);
    if (!/^[0-9A-Fa-f]{2}$/.test(digits)) return undefined;
    bytes.push(Number.parseInt(digits, 16));
    index += 2;
  }

  return Buffer.from(bytes);
}

/**
 * Returns the first query parameter with this name, decoded, or '' if it has no value. Pass the query without the
 * leading `?`.
 */
export function queryParameter(query: string, name: string): string | undefined {
  if (query === '') return undefined;
  return new URLSearchParams(query).get(name) ?? undefined;
}

/**
 * Whether the value exceeds `max` bytes in UTF-8. Counts the bytes only if the string's length alone does not answer
 * the question.
 */
export function isLongerThan(value: string | Uint8Array, max: number): boolean {
  if (typeof value !== 'string') return value.length > max;
  if (value.length > max) return true;
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  return value.length * 3 > max && Buffer.byteLength(value) > max;
}

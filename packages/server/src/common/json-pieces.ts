/**
 * Escapes a long text for JSON in pieces. JSON.stringify() would build it whole on the heap, where a control byte can
 * take twelve bytes.
 */

/** Number of characters that are escaped, and moved off the heap, at a time. */
export const PIECE_CHARS: number = 32 * 1024;

/** Yields the text of a JSON string, without its quotes. */
export function* escapedPieces(text: string): Generator<string> {
  for (let [at, end] = [0, 0]; at < text.length; at = end) {
    end = at + PIECE_CHARS;
    // A surrogate pair that is cut would become two escapes.
    if ((text.codePointAt(end - 1) ?? 0) > 0xffff) end += 1;
    yield JSON.stringify(text.slice(at, end)).slice(1, -1);
  }
}

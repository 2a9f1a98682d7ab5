/** Finds the closest known name to a misspelt name, for "did you mean" hints. */

/** Returns the Levenshtein distance between two names. */
export function editDistance(left: string, right: string): number {
  let previous = Array.from({ length: right.length + 1 }, (_, index) => index);
  for (let row = 1; row <= left.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= right.length; column += 1) {
      const substitution = (previous[column - 1] ?? 0) + (left[row - 1] === right[column - 1] ? 0 : 1);
      current.push(Math.min(substitution, (previous[column] ?? 0) + 1, (current[column - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[right.length] ?? 0;
}

/** Length limits for suggestions: very short names resemble everything, and very long names are slow to compare. */
const NAME_LENGTH_MIN = 3;
const NAME_LENGTH_MAX = 64;

/**
 * Returns the known name closest to `name`, ignoring case and underscores. Returns undefined if even the closest name
 * differs in over a third of the characters.
 */
export function nearest(name: string, known: readonly string[]): string | undefined {
  if (name.length < NAME_LENGTH_MIN || name.length > NAME_LENGTH_MAX) return undefined;
  const plain = normalizeName(name);
  let best: string | undefined;
  let bestDistance = Math.floor(plain.length / 3) + 1;
  for (const candidate of known) {
    const distance = editDistance(plain, normalizeName(candidate));
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

function normalizeName(name: string): string {
  return name.replaceAll('_', '').toLowerCase();
}

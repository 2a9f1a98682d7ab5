/** Finds the numbers that JSON.parse() silently rounds, such as 64-bit ids. */

const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

/**
 * Returns the first number in valid JSON that would be written back as another one. `1.50` and `1.5` are the same
 * number.
 */
export function findLossyNumber(json: string): string | undefined {
  return json.match(STRING_OR_NUMBER)?.find((token) => !token.startsWith('"') && losesPrecision(token));
}

function losesPrecision(written: string): boolean {
  const number = Number(written);
  if (!Number.isFinite(number)) return true;
  const digits = digitsOf(written);
  if (digits === digitsOf(String(number))) return false;
  // C and other languages print a double with 17 digits, as in 0.10000000000000001.
  return Number.isInteger(number) || digits !== digitsOf(number.toExponential(16));
}

/** Returns the significant digits. The exponent can be ignored, because rounding never changes only the exponent. */
function digitsOf(number: string): string {
  return number.replace(/[eE].*|[-.]/g, '').replace(/^0+|0+$/g, '');
}

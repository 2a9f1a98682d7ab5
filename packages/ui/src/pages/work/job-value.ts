/** Checks the value of a new job. */

/**
 * Returns the reason why the text cannot be a job's value. A queue keeps the parsed value, so it would round a large
 * number.
 */
export function problemOf(json: string): string | undefined {
  let isRounded = false;
  try {
    JSON.parse(json, (_, value: unknown) => {
      isRounded ||= typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
      return value;
    });
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`;
  }
  return isRounded
    ? `Numbers beyond ${Number.MAX_SAFE_INTEGER} may lose precision. Put them in double quotes.`
    : undefined;
}

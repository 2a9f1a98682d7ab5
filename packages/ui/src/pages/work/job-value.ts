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
    return `This is not JSON: ${(error as Error).message}`;
  }
  return isRounded ? `A number beyond ${Number.MAX_SAFE_INTEGER} may lose digits. Put it in double quotes.` : undefined;
}

/** Throws on a programming error, which stops the member. The message is built only if the assertion fails. */
export function assert(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${message()}`);
}

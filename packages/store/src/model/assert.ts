/** Throws on a programming error, which stops the member. The message is built only if the assertion fails. */
export function assert(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${message()}`);
}

/** Throws unless an invariant holds. Only the checks for tests and the simulator call this function. */
export function check(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Error(`the store's invariant is broken: ${message}`);
}

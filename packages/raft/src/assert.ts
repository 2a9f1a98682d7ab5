/** Stops the member after a bug. Assertions are always on, and `message` is called only for a failed one. */
export function assert(condition: boolean, message: () => string): asserts condition {
  if (!condition) assertionFailed(message());
}

/** Fails an assertion directly. Hot paths use this to avoid allocating assert()'s `message` closure. */
export function assertionFailed(message: string): never {
  throw new Error(`assertion failed: ${message}`);
}

/** Stops the member on a bug. Assertions are always enabled; `message` is evaluated only on failure. */
export function assert(condition: boolean, message: () => string): asserts condition {
  if (!condition) assertionFailed(message());
}

/** Fails an assertion directly. Hot paths use this to avoid allocating assert()'s `message` closure. */
export function assertionFailed(message: string): never {
  throw new Error(`assertion failed: ${message}`);
}

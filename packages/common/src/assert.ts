/** Assertions. They are enabled in production too: a violated one is a bug, and stops the member. */

/** Pass a function as `message` if building the text costs time, because the function is called only on failure. */
export function assert(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) assertionFailed(typeof message === 'string' ? message : message());
}

/** Fails an assertion. Hot paths test the condition themselves and then call this, which saves them a closure. */
export function assertionFailed(message: string): never {
  throw new Error(`assertion failed: ${message}`);
}

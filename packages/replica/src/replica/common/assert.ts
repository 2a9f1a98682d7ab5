/** Asserts an invariant; a violation is a bug and halts the member. `message` is evaluated only on failure. */
export function assert(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${message()}`);
}

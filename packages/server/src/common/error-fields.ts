/** Builds the log fields for a fatal error: the message, plus the stack trace if the error is a bug. */

export function errorFields(error: unknown): { readonly err: unknown } | { readonly reason: string } {
  return isBug(error) ? { err: error } : { reason: (error as Error).message };
}

function isBug(error: unknown): boolean {
  if (!(error instanceof Error)) return true;
  const isOwn = [TypeError, RangeError, ReferenceError, SyntaxError].some((kind) => error instanceof kind);
  if (isOwn || error.message.startsWith('assertion failed:')) return true;
  // Treat the code `stopped` as a bug. A member reports this code when it halts itself after an unexpected error.
  if ('code' in error && error.code === 'stopped') return true;
  return error.cause !== undefined && isBug(error.cause);
}

/** Returns the message of anything that was thrown. */
export function messageOf(error: unknown): string {
  // If no address of a name can be reached, Node.js reports their errors in an AggregateError without a message.
  if (error instanceof AggregateError && error.message === '') return error.errors.map(messageOf).join(', ');
  return error instanceof Error ? error.message : String(error);
}

/** Thrown if a peer sends bytes that are invalid in this version of the protocol. */
export class WireError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'WireError';
  }
}

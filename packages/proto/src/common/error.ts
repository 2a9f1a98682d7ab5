/** Decoding failed: the bytes or the JSON are not a valid message. */
export class ProtoError extends Error {
  override readonly name = 'ProtoError';
}

/** Encoding failed: the message would be too large. */
export class MessageTooLargeError extends RangeError {
  override readonly name = 'MessageTooLargeError';
  /** Lower bound on the message's length: bytes in the wire format, characters in JSON. */
  readonly length: number;
  /** Maximum allowed length: bytes in the wire format, characters in JSON. */
  readonly lengthMax: number;

  constructor(length: number, lengthMax: number) {
    super(`message too large: its length is at least ${length} (max ${lengthMax})`);
    this.length = length;
    this.lengthMax = lengthMax;
  }
}

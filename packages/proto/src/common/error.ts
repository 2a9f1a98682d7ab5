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
    super(`a message of ${length} or more is larger than the ${lengthMax} that it may have`);
    this.length = length;
    this.lengthMax = lengthMax;
  }
}

/**
 * Limits on what one message may decode into. A size limit is not enough, because two bytes can decode into an object
 * of a hundred bytes.
 */
import { ProtoError } from './error.js';

export interface DecodeLimits {
  /** Maximum number of nested messages, or of JSON objects. */
  readonly messagesMax: number;
  /** Maximum number of fields and list items, known or not. JSON counts its arrays and commas. */
  readonly fieldsMax: number;
}

/** Decoding stopped at one of its DecodeLimits. */
export class TooManyPartsError extends ProtoError {
  /** The largest number of children in any message, object or array that was still open when decoding stopped. */
  readonly width: number;

  constructor({ messagesMax, fieldsMax }: DecodeLimits, width: number) {
    super(`the request is too complex: the limit is ${messagesMax} objects and ${fieldsMax} fields`);
    this.width = width;
  }
}

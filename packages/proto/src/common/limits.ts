/** Limits on what one message may decode into. Its size is no such limit, because two bytes can become an object of a hundred. */
import { ProtoError } from './error.js';

export interface DecodeLimits {
  /** Maximum number of nested messages, or of JSON objects. */
  readonly messagesMax: number;
  /** Maximum number of fields and list items, known or not. JSON counts its arrays and commas. */
  readonly fieldsMax: number;
}

/** Decoding stopped at one of its DecodeLimits. */
export class TooManyPartsError extends ProtoError {
  /** Most parts that one unfinished message, object or array had by then. */
  readonly width: number;

  constructor({ messagesMax, fieldsMax }: DecodeLimits, width: number) {
    super(`the request has too many parts; allowed: ${messagesMax} objects and ${fieldsMax} fields`);
    this.width = width;
  }
}

/** Reads request metadata and encodes response metadata. */

/**
 * Metadata to send. Names are lower case. Values are bytes if the name ends in `-bin`, and printable ASCII otherwise.
 */
export type MetadataFields = Iterable<readonly [name: string, value: string | Uint8Array]>;

const NAME = /^[0-9a-z_.-]+$/;
const ASCII_VALUE = /^[ -~]*$/;

/** Whether the field belongs to the protocol, not to the application. */
function isReserved(name: string): boolean {
  return name.startsWith(':') || name.startsWith('grpc-') || name === 'te' || name === 'content-type';
}

/** The metadata of a request. */
export class Metadata {
  readonly #fields: readonly string[];

  /** `fields` is a flat list of alternating names and values. */
  constructor(fields: readonly string[]) {
    this.#fields = fields;
  }

  /** Returns the first value for `name`, undecoded. If the name ends in `-bin`, the value is base64. */
  get(name: string): string | undefined {
    for (let at = 0; at < this.#fields.length; at += 2) {
      if (this.#fields[at] === name && !isReserved(name)) return this.#fields[at + 1];
    }
    return undefined;
  }

  /** Returns all values for `name`, in the order received. */
  getAll(name: string): string[] {
    return [...this.entries()].filter(([key]) => key === name).map(([, value]) => value);
  }

  /**
   * Returns the decoded values of a binary (`-bin`) header. Values may be comma-separated (gRPC over HTTP/2,
   * "Binary-Header").
   */
  getBinary(name: string): Uint8Array[] {
    return this.getAll(name).flatMap((value) => value.split(',').map((part) => Buffer.from(part, 'base64')));
  }

  *entries(): IterableIterator<readonly [name: string, value: string]> {
    for (let at = 0; at < this.#fields.length; at += 2) {
      const name = this.#fields[at] as string;
      if (!isReserved(name)) yield [name, this.#fields[at + 1] as string];
    }
  }
}

/** Converts a handler's metadata to header fields. Throws a TypeError for invalid names and values. */
export function toHeaderFields(metadata: MetadataFields): [name: string, value: string][] {
  return Array.from(metadata, ([name, value]) => {
    if (!NAME.test(name) || isReserved(name)) throw new TypeError(`invalid or reserved metadata name "${name}"`);
    if (name.endsWith('-bin')) {
      if (typeof value === 'string') throw new TypeError(`metadata "${name}" must have a binary value`);
      return [name, Buffer.from(value).toString('base64').replace(/=+$/, '')];
    }
    if (typeof value !== 'string' || !ASCII_VALUE.test(value)) {
      throw new TypeError(`metadata "${name}" must be printable ASCII`);
    }
    return [name, value.trim()];
  });
}

/** Status messages are truncated to this size, because clients limit the size of trailers. */
const STATUS_MESSAGE_BYTES_MAX = 4096;

/** Encodes `grpc-message`: UTF-8, percent-encoded except for printable ASCII (gRPC over HTTP/2, "Status-Message"). */
export function encodeStatusMessage(message: string): string {
  if (message.length <= STATUS_MESSAGE_BYTES_MAX && /^[ -$&-~]*$/.test(message)) return message;
  let encoded = '';
  for (const byte of Buffer.from(message, 'utf8')) {
    if (encoded.length >= STATUS_MESSAGE_BYTES_MAX) break;
    const isPlain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    encoded += isPlain ? String.fromCharCode(byte) : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  }
  return encoded;
}

/** Codecs, which convert messages to and from both the protobuf wire format and JSON. */
import type { DecodeLimits } from '../common/limits.js';
import { MessageJsonCodec } from '../json/codec.js';
import type { JsonObject } from '../json/kinds.js';
import { type JsonPart, JsonText } from '../json/text.js';
import type { MessageInit, WireCodec } from '../wire/codec.js';
import { EMPTY_BYTES, ProtoReader } from '../wire/reader.js';
import { Writer } from '../wire/writer.js';

/** Converts the messages of one type to bytes and to JSON, and back. */
export interface Codec<T> {
  /** The message's full name, such as `etcdserverpb.PutRequest`. */
  readonly name: string;
  /** Makes a message with every field at its default. */
  create(): T;
  /**
   * Encodes the message. The returned bytes stay valid after later calls.
   * @throws RangeError if a number is out of range, or if two fields of a oneof are set.
   * @throws MessageTooLargeError if the result would exceed 2^31 - 1 bytes.
   */
  encode(message: MessageInit<T>): Uint8Array;
  /** Appends the message to a writer. On error, the writer is left unchanged. */
  encodeInto(writer: Writer, message: MessageInit<T>): void;
  /**
   * Decodes one message. Its byte fields are views into the input, so copy them before you reuse the input buffer.
   * Throws ProtoError if the message is malformed or exceeds `limits`.
   */
  decode(bytes: Uint8Array, limits?: DecodeLimits): T;
  /**
   * Converts the message to a plain object for JSON.stringify, in the format of etcd's gateway. Throws
   * MessageTooLargeError if the JSON would exceed roughly `lengthMax` characters, not counting escapes (default: no
   * limit).
   */
  toJson(message: MessageInit<T>, lengthMax?: number): JsonObject;
  /**
   * Serializes the message to JSON in parts. Long byte fields are not copied, so do not modify them until the parts are
   * sent.
   */
  toJsonParts(message: MessageInit<T>): readonly JsonPart[];
  /**
   * Reads the message from the result of parseJson(). If a field is invalid, throws a ProtoError that names the field
   * and its allowed values.
   */
  fromJson(json: unknown): T;
}

/**
 * Size of the buffer that small encoded messages share. Allocating a buffer per message would cost more than the
 * encoding itself.
 */
const SLAB_BYTES = 16 * 1024;
const IN_SLAB_BYTES_MAX = SLAB_BYTES / 8;

let slab = new Uint8Array(SLAB_BYTES);
let slabUsed = 0;

function pooledCopy(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length > IN_SLAB_BYTES_MAX) return bytes.slice();
  if (slabUsed + length > SLAB_BYTES) {
    slab = new Uint8Array(SLAB_BYTES);
    slabUsed = 0;
  }
  const copy = new Uint8Array(slab.buffer, slabUsed, length);
  copy.set(bytes);
  slabUsed += length;
  return copy;
}

/**
 * If the shared writer's buffer grows beyond this size, the writer is replaced. Otherwise one large message would keep
 * that memory allocated forever.
 */
const SHARED_WRITER_BYTES_MAX = 1024 * 1024;

/** Encoding and decoding are synchronous, so one reader and one writer serve all codecs. */
const reader = new ProtoReader();
let writer = new Writer();

class MessageCodec<T> implements Codec<T> {
  readonly name: string;
  readonly #wire: WireCodec<T>;
  readonly #json: MessageJsonCodec;

  constructor(name: string, wire: WireCodec<T>) {
    this.name = name;
    this.#wire = wire;
    this.#json = new MessageJsonCodec(name, () => wire.create());
  }

  create(): T {
    return this.#wire.create();
  }

  encode(message: MessageInit<T>): Uint8Array {
    writer.clear();
    try {
      this.#wire.write(writer, message);
      return pooledCopy(writer.view());
    } finally {
      if (writer.capacity > SHARED_WRITER_BYTES_MAX) writer = new Writer();
    }
  }

  encodeInto(into: Writer, message: MessageInit<T>): void {
    const { length } = into;
    try {
      this.#wire.write(into, message);
    } catch (error) {
      into.truncate(length);
      throw error;
    }
  }

  decode(bytes: Uint8Array, limits?: DecodeLimits): T {
    const message = this.#wire.create();
    reader.reset(bytes, limits);
    try {
      this.#wire.read(reader, message);
    } finally {
      // Drop the reference to the input, so that it can be garbage collected.
      reader.reset(EMPTY_BYTES);
    }
    return message;
  }

  toJson(message: MessageInit<T>, lengthMax?: number): JsonObject {
    if (lengthMax !== undefined) this.#json.checkLength(message, lengthMax);
    return this.#json.toJson(message);
  }

  toJsonParts(message: MessageInit<T>): readonly JsonPart[] {
    const text = new JsonText();
    this.#json.write(message, text);
    return text.take();
  }

  fromJson(json: unknown): T {
    return this.#json.fromJson(json) as T;
  }
}

export function codec<T>(name: string, wire: WireCodec<T>): Codec<T> {
  return new MessageCodec(name, wire);
}

/** The interface that generated code implements for each message type, to read and write protobuf's wire format. */
import type { ProtoReader } from './reader.js';
import type { Writer } from './writer.js';

/** A decoded enum value that the schema does not define. */
export type UnknownEnum = number;

/** A message without fields. */
export type Empty = Readonly<Record<string, never>>;

/**
 * A message to encode, with all fields optional. An omitted scalar or list defaults to 0, false or empty; an omitted
 * nested message or oneof field stays unset.
 */
export type MessageInit<T> = T extends Uint8Array
  ? Uint8Array
  : T extends readonly (infer Element)[]
    ? readonly MessageInit<Element>[]
    : T extends object
      ? { readonly [Key in keyof T]?: MessageInit<T[Key]> | undefined }
      : T;

export interface WireCodec<T> {
  /** Makes a message with every field at its default. */
  create(): T;
  /** Reads all remaining fields into `message`: overwrites scalars, merges nested messages and appends to lists. */
  read(reader: ProtoReader, message: T): void;
  /** Writes every field that does not have its default value. */
  write(writer: Writer, message: MessageInit<T>): void;
}

/** Reads a nested message. If the field occurs again, the new data is merged into `existing`, as protobuf requires. */
export function readMessage<T>(reader: ProtoReader, codec: WireCodec<T>, existing: T | undefined): T {
  const message = existing ?? codec.create();
  const outer = reader.enter();
  codec.read(reader, message);
  reader.leave(outer);
  return message;
}

/** Writes a nested message. `hintBytes` is an estimate of the message's size. */
export function writeMessage<T>(
  writer: Writer,
  tag: number,
  codec: WireCodec<T>,
  message: MessageInit<T>,
  hintBytes: number,
): void {
  const start = writer.open(tag, hintBytes);
  codec.write(writer, message);
  writer.close(start, hintBytes);
}

/** The error for a oneof with more than one field set, which the wire format cannot express. */
export function ambiguous(message: string, oneof: string): RangeError {
  return new RangeError(`${message} sets more than one field of oneof ${oneof}`);
}

/** Types for the descriptor tables of protobuf messages and enums. */

export interface FieldDescriptor {
  /** The field's number in the wire format. */
  readonly number: number;
  /** A scalar type such as `int64`, or the full name of a message or an enumeration. */
  readonly type: string;
  /**
   * If set, the field is decoded as a bigint, as ids require. Without this flag, a 64-bit field is decoded as a number
   * and loses precision above 2^53.
   */
  readonly bigint?: true;
  /**
   * If set, a value is decoded as a number if it is a safe integer, and as a bigint otherwise. TypeScript still
   * declares the field as `number`, although it may hold a bigint.
   */
  readonly exact?: true;
  readonly repeated?: true;
  /** Whether JSON output includes the field even when its value is 0. */
  readonly shownAtZero?: true;
  /**
   * Name of the oneof that contains this field. At most one field of a oneof is set. That field is encoded even if it
   * has the default value.
   */
  readonly oneof?: string;
}

/** A message's fields, keyed by proto name and ordered by field number. */
export type MessageDescriptor = Readonly<Record<string, FieldDescriptor>>;

/** An enum's numeric values, keyed by name. The first value is 0. */
export type EnumDescriptor = Readonly<Record<string, number>>;

/**
 * Returns the name by which a field's type is looked up: the protobuf type, plus the field's `bigint` or `exact` flag
 * if it has one. Example: `uint64 bigint`.
 */
export function scalarName({ type, bigint, exact }: FieldDescriptor): string {
  if (bigint === true) return `${type} bigint`;
  return exact === true ? `${type} exact` : type;
}

/**
 * Converts a proto field name to a property name by protobuf's JSON rule: `range_end` becomes rangeEnd; `peerURLs` is
 * unchanged.
 */
export function propertyName(protoName: string): string {
  return protoName.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
}

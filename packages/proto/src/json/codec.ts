/**
 * Converts messages to and from the JSON format of etcd's gateway.
 *
 * The encoder uses proto field names, omits default values, and writes bytes as base64, 64-bit integers as strings and
 * enums by name. The decoder also accepts camelCase names, URL-safe base64, and JSON numbers for integers and enums. It
 * ignores unknown fields and nulls.
 */

import {
  type EnumDescriptor,
  type FieldDescriptor,
  type MessageDescriptor,
  propertyName,
  scalarName,
} from '../common/descriptor.js';
import { EnumNames } from '../common/enum-names.js';
import { MessageTooLargeError, ProtoError } from '../common/error.js';
import { ENUMS, MESSAGES } from '../common/tables.generated.js';
import { MAX_DEPTH } from '../wire/reader.js';
import { base64Length } from './base64.js';
import { enumKind, type JsonKind, type JsonObject, type JsonValue, SCALAR_KINDS } from './kinds.js';
import { QUOTED_INTEGER } from './parse.js';
import type { JsonText } from './text.js';

interface JsonField {
  readonly name: string;
  readonly property: string;
  readonly isRepeated: boolean;
  readonly isShownAtZero: boolean;
  readonly oneof: string | undefined;
  readonly kind: JsonKind | undefined;
  readonly message: MessageJsonCodec | undefined;
}

const MESSAGE_TABLE: Readonly<Record<string, MessageDescriptor>> = MESSAGES;
const ENUM_TABLE: Readonly<Record<string, EnumDescriptor>> = ENUMS;

/** Number of punctuation characters per JSON field: two quotation marks, a colon, and a comma or a brace. */
const FIELD_PUNCTUATION_CHARS = 4;

/** Computes the length of the JSON output without building the output. Throws if the length exceeds the limit. */
class TextLength {
  readonly #max: number;
  #length = 0;

  constructor(max: number) {
    this.#max = max;
  }

  add(characters: number): void {
    this.#length += characters;
    if (this.#length > this.#max) throw new MessageTooLargeError(this.#length, this.#max);
  }
}

type AnyMessage = Record<string, unknown>;

/** JSON converters indexed by full message name, used to look up the converter for a nested message. */
const JSON_CODECS = new Map<string, MessageJsonCodec>();

export class MessageJsonCodec {
  readonly #create: () => unknown;
  readonly #fields: readonly JsonField[];
  /** The message's fields, keyed by both proto name and camelCase name. */
  readonly #byName = new Map<string, JsonField>();

  constructor(name: string, create: () => unknown) {
    this.#create = create;
    this.#fields = Object.entries(MESSAGE_TABLE[name] as MessageDescriptor).map(fieldOf);
    for (const field of this.#fields) this.#byName.set(field.name, field).set(field.property, field);
    JSON_CODECS.set(name, this);
  }

  toJson(message: unknown, depth: number = 1): JsonObject {
    if (depth > MAX_DEPTH) throw new RangeError(`messages are nested deeper than ${MAX_DEPTH} levels`);
    const json: JsonObject = {};
    for (const field of this.#fields) {
      const value = (message as AnyMessage)[field.property];
      if (isOmitted(field, value)) continue;
      const single = (element: unknown): JsonValue =>
        field.kind === undefined
          ? (field.message as MessageJsonCodec).toJson(element, depth + 1)
          : field.kind.toJson(element);
      json[field.name] = field.isRepeated ? (value as unknown[]).map(single) : single(value);
    }
    return json;
  }

  /** Appends the message as JSON text. The text equals `JSON.stringify(toJson(message))`. */
  write(message: unknown, text: JsonText, depth: number = 1): void {
    if (depth > MAX_DEPTH) throw new RangeError(`messages are nested deeper than ${MAX_DEPTH} levels`);
    let before = '{';
    for (const field of this.#fields) {
      const value = (message as AnyMessage)[field.property];
      if (isOmitted(field, value)) continue;
      text.add(`${before}"${field.name}":`);
      before = ',';
      if (field.isRepeated) writeList(field, value as readonly unknown[], text, depth);
      else writeSingle(field, value, text, depth);
    }
    text.add(before === '{' ? '{}' : '}');
  }

  /** Throws MessageTooLargeError if the JSON would exceed roughly `lengthMax` characters, not counting escapes. */
  checkLength(message: unknown, lengthMax: number): void {
    this.#measure(message, new TextLength(lengthMax));
  }

  #measure(message: unknown, length: TextLength): void {
    for (const field of this.#fields) {
      const value = (message as AnyMessage)[field.property];
      if (isOmitted(field, value)) continue;
      length.add(field.name.length + FIELD_PUNCTUATION_CHARS);
      const elements = field.isRepeated ? (value as unknown[]) : [value];
      for (const element of elements) {
        // Count the enclosing quotes or braces.
        length.add(2);
        if (field.message !== undefined) field.message.#measure(element, length);
        else length.add(element instanceof Uint8Array ? base64Length(element.length) : String(element).length);
      }
    }
  }

  fromJson(json: unknown, path: string = '', depth: number = 1): AnyMessage {
    if (depth > MAX_DEPTH) throw new ProtoError(`messages are nested deeper than ${MAX_DEPTH} levels`);
    if (typeof json !== 'object' || json === null || Array.isArray(json)) {
      throw new ProtoError(
        `invalid value for ${path === '' ? 'the message' : `message field ${path}`}: ${formatForError(json)} (allowed: an object)`,
      );
    }

    const message = this.#create() as AnyMessage;
    const oneofs = new Set<string>();
    for (const name of Object.keys(json)) {
      const field = this.#byName.get(name);
      const value = field && (json as AnyMessage)[name];
      if (field === undefined || value === null) continue;

      const at = path === '' ? field.name : `${path}.${field.name}`;
      if (field.oneof !== undefined) {
        if (oneofs.has(field.oneof)) {
          throw new ProtoError(`error parsing ${at}: another field of oneof "${field.oneof}" is already set`);
        }
        oneofs.add(field.oneof);
      }
      message[field.property] = field.isRepeated
        ? listFromJson(field, value, at, depth)
        : singleFromJson(field, value, at, depth);
    }

    return message;
  }
}

function writeList(field: JsonField, elements: readonly unknown[], text: JsonText, depth: number): void {
  text.add('[');
  for (const [index, element] of elements.entries()) {
    if (index > 0) text.add(',');
    writeSingle(field, element, text, depth);
  }
  text.add(']');
}

function writeSingle(field: JsonField, value: unknown, text: JsonText, depth: number): void {
  if (field.message !== undefined) field.message.write(value, text, depth + 1);
  else if (value instanceof Uint8Array) text.bytes(value);
  else text.add(JSON.stringify((field.kind as JsonKind).toJson(value)));
}

function isOmitted(field: JsonField, value: unknown): boolean {
  if (value === undefined) return true;
  if (field.isRepeated) return (value as unknown[]).length === 0;
  return !field.isShownAtZero && field.oneof === undefined && field.kind?.isDefault(value) === true;
}

function listFromJson(field: JsonField, json: unknown, path: string, depth: number): unknown[] {
  if (!Array.isArray(json)) {
    throw new ProtoError(`invalid value for repeated field ${path}: ${formatForError(json)} (allowed: an array)`);
  }
  return json.map((element: unknown, index) => singleFromJson(field, element, `${path}[${index}]`, depth));
}

function singleFromJson(field: JsonField, json: unknown, path: string, depth: number): unknown {
  if (field.message !== undefined) return field.message.fromJson(json, path, depth + 1);
  const kind = field.kind as JsonKind;
  const value = kind.fromJson(json);
  if (value === undefined) {
    throw new ProtoError(
      `invalid value for ${kind.name} field ${path}: ${formatForError(json)} (allowed: ${kind.allowed})`,
    );
  }
  return value;
}

const SHOWN_CHARACTERS_MAX = 64;

/** Formats an invalid value for an error message, truncating it if necessary. */
function formatForError(json: unknown): string {
  if (Array.isArray(json)) return 'an array';
  if (typeof json === 'object' && json !== null) return 'an object';
  if (json === undefined) return 'nothing';
  const isInteger = typeof json === 'string' && json.startsWith(QUOTED_INTEGER);
  const text = isInteger ? json.slice(QUOTED_INTEGER.length) : JSON.stringify(json);
  return text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}...` : text;
}

function fieldOf([name, descriptor]: [name: string, descriptor: FieldDescriptor]): JsonField {
  const values = ENUM_TABLE[descriptor.type];
  const scalar = SCALAR_KINDS[scalarName(descriptor)];
  return {
    name,
    property: propertyName(name),
    isRepeated: descriptor.repeated === true,
    isShownAtZero: descriptor.shownAtZero === true,
    oneof: descriptor.oneof,
    kind: values === undefined ? scalar : enumKind(new EnumNames(values)),
    // Resolved lazily, because message types can be mutually recursive.
    get message() {
      return JSON_CODECS.get(descriptor.type);
    },
  };
}

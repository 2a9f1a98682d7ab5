/**
 * Generates src/messages/messages.generated.ts, which contains the type and the codec of every message. Every request
 * and response passes through the codecs, so for speed they are generated as straight-line code with one line per
 * field.
 */
import protobuf from 'protobufjs';
import { fullName, type Schema } from './schema.js';
import { isMarked, propertyName } from './tables.js';

const WIRE_VARINT = 0;
const WIRE_BYTES = 2;

/** The names and constants that the code generator needs for one scalar type. */
interface Kind {
  readonly type: string;
  readonly zero: string;
  /** Name of the method that reads this type in Reader and writes it in Writer. */
  readonly method: string;
  readonly wireType: number;
}

const varint = (type: string, zero: string, method: string): Kind => ({ type, zero, method, wireType: WIRE_VARINT });

const KINDS: Readonly<Record<string, Kind>> = {
  bool: varint('boolean', 'false', 'bool'),
  int32: varint('number', '0', 'int32'),
  int64: varint('number', '0', 'int64'),
  uint32: varint('number', '0', 'uint32'),
  uint64: varint('number', '0', 'uint64'),
  'int64 exact': varint('number', '0', 'exactInt64'),
  'int64 bigint': varint('bigint', '0n', 'int64Bigint'),
  'uint64 bigint': varint('bigint', '0n', 'uint64Bigint'),
  bytes: { type: 'Uint8Array', zero: 'EMPTY_BYTES', method: 'byteString', wireType: WIRE_BYTES },
  string: { type: 'string', zero: "''", method: 'string', wireType: WIRE_BYTES },
};

function kindOf(field: protobuf.Field): Kind {
  const marks = ['bigint', 'exact'].filter((mark) => isMarked(field, mark));
  const kind = KINDS[[field.type, ...marks].join(' ')];
  if (kind === undefined) throw new Error(`${field.fullName}: unsupported field type ${field.type}`);
  return kind;
}

/**
 * Returns an enum's TypeScript name. `Permission.Type` becomes PermissionType, and all other enums keep their names.
 */
function enumType(values: protobuf.Enum): string {
  return values.name === 'Type' ? `${values.parent?.name}Type` : values.name;
}

function lowerFirst(name: string): string {
  return name.charAt(0).toLowerCase() + name.slice(1);
}

function tagOf(field: protobuf.Field, wireType: number): string {
  return `0x${((field.id << 3) | wireType).toString(16).padStart(2, '0')}`;
}

function docOf({ comment }: protobuf.ReflectionObject, indent: string): string {
  return comment ? `${indent}/** ${comment.replaceAll('\n', ' ')} */\n` : '';
}

function enumText(values: protobuf.Enum): string {
  const type = enumType(values);
  const names = Object.keys(values.values).map((name) => `'${name}'`);
  return `${docOf(values, '')}export type ${type} = ${names.join(' | ')} | UnknownEnum;
const ${lowerFirst(type)}Names = new EnumNames(ENUMS['${fullName(values)}']);
`;
}

/** Describes one field to the code generator, and produces the code that reads and writes the field's values. */
interface FieldCode {
  readonly field: protobuf.Field;
  readonly property: string;
  readonly type: string;
  readonly zero: string;
  readonly wireType: number;
  /**
   * Returns code that reads a value. A nested message is merged into the message that the expression `existing` refers
   * to.
   */
  read(existing: string): string;
  /** Returns a statement that writes the value of an expression. */
  write(value: string): string;
  /** Returns a condition that tests whether the value must be written. Default values are not written. */
  isPresent(value: string): string;
}

function fieldCode(field: protobuf.Field): FieldCode {
  const shared = { field, property: propertyName(field.name) };
  const { resolvedType } = field;
  if (resolvedType instanceof protobuf.Type) {
    const wire = `${lowerFirst(resolvedType.name)}Wire`;
    const tag = tagOf(field, WIRE_BYTES);
    return {
      ...shared,
      type: resolvedType.name,
      zero: 'undefined',
      wireType: WIRE_BYTES,
      read: (existing) => `readMessage(reader, ${wire}, ${existing})`,
      write: (value) => `writeMessage(writer, ${tag}, ${wire}, ${value}, ${sizeHint(resolvedType, value)});`,
      isPresent: (value) => `${value} !== undefined`,
    };
  }

  if (resolvedType instanceof protobuf.Enum) {
    const names = `${lowerFirst(enumType(resolvedType))}Names`;
    const zero = `'${resolvedType.valuesById[0]}'`;
    return {
      ...shared,
      type: enumType(resolvedType),
      zero,
      wireType: WIRE_VARINT,
      read: () => `${names}.name(reader.int32())`,
      write: (value) => `writer.int32(${tagOf(field, WIRE_VARINT)}, ${names}.number(${value}));`,
      isPresent: (value) => `${value} && ${value} !== ${zero}`,
    };
  }

  const kind = kindOf(field);
  const tag = tagOf(field, kind.wireType);
  const isBool = kind.method === 'bool';
  const isMember = field.partOf !== null;
  return {
    ...shared,
    ...kind,
    read: () => `reader.${kind.method}()`,
    write: (value) => {
      // An ordinary bool field is written only when true, so Writer.bool() takes no value. A bool in a oneof is also
      // written when false, and needs boolValue().
      if (isBool) return isMember ? `writer.boolValue(${tag}, ${value});` : `writer.bool(${tag});`;
      return `writer.${kind.method}(${tag}, ${value});`;
    },
    isPresent: (value) => {
      if (kind.zero === 'EMPTY_BYTES') return `${value} !== undefined && ${value}.length > 0`;
      // Compare numbers with 0 instead of testing truthiness, so that NaN reaches the writer, which rejects it. A
      // truthiness test would omit NaN, and the receiver would read the field as 0.
      return kind.type === 'number' ? `${value} !== undefined && ${value} !== 0` : value;
    },
  };
}

/**
 * Returns true if the message or a nested message has a `bytes` field that is not repeated.
 *
 * Skipping repeated fields guarantees that the recursion ends: in this schema, a message type contains itself only
 * through repeated fields.
 */
function hasBytes(message: protobuf.Type): boolean {
  return message.fieldsArray.some(
    ({ repeated, type, resolvedType }) =>
      !repeated && (type === 'bytes' || (resolvedType instanceof protobuf.Type && hasBytes(resolvedType))),
  );
}

/**
 * Returns an expression that estimates a nested message's size. Messages without bytes fields are small, so their
 * estimate is 0.
 */
function sizeHint(message: protobuf.Type, value: string): string {
  return hasBytes(message) ? `${lowerFirst(message.name)}Size(${value})` : '0';
}

/**
 * Generates a function that estimates a message's encoded size. The estimate for a bytes field is its length plus 2,
 * and for a number it is 4 bytes.
 */
function sizeFunction(message: protobuf.Type): string {
  const single = message.fieldsArray.filter(({ repeated }) => !repeated).map(fieldCode);
  const sizes = single.flatMap(({ field, property, type }) => {
    if (type === 'Uint8Array') return [`(${property}?.length ?? 0)`];
    if (!(field.resolvedType instanceof protobuf.Type) || !hasBytes(field.resolvedType)) return [];
    return [`(${property} === undefined ? 0 : ${sizeHint(field.resolvedType, property)} + 3)`];
  });
  const rest = single.reduce((sum, { type }) => sum + (type === 'Uint8Array' ? 2 : type === 'number' ? 4 : 0), 0);
  const properties = single.filter(({ property }) => sizes.some((size) => size.startsWith(`(${property}`)));
  const names = properties.map(({ property }) => property).join(', ');
  return `const ${lowerFirst(message.name)}Size = ({ ${names} }: MessageInit<${message.name}>): number => ${[...sizes, rest].join(' + ')};
`;
}

function propertyText({ field, property, type }: FieldCode): string {
  const isOptional = field.partOf !== null || field.resolvedType instanceof protobuf.Type;
  return `${docOf(field, '  ')}  ${property}: ${type}${field.repeated ? '[]' : isOptional ? ' | undefined' : ''};\n`;
}

function typeText(message: protobuf.Type, fields: readonly FieldCode[]): string {
  if (fields.length === 0) return `export type ${message.name} = Empty;`;
  return `export interface ${message.name} {\n${fields.map(propertyText).join('')}}`;
}

function zeroText({ field, property, zero }: FieldCode): string {
  return ` ${property}: ${field.repeated ? '[]' : field.partOf === null ? zero : 'undefined'}`;
}

function readCase(code: FieldCode): string {
  const { field, property, wireType } = code;
  const indent = '        ';
  const tag = tagOf(field, wireType);
  if (field.repeated) {
    const push = `message.${property}.push(${code.read('undefined')});`;
    const single = `${indent}case ${tag}: ${push} break;\n`;
    if (wireType !== WIRE_VARINT) return single;
    return `${single}${indent}case ${tagOf(field, WIRE_BYTES)}: {
          const outer = reader.enter();
          while (reader.position < reader.end) ${push}
          reader.leave(outer);
          break;
        }\n`;
  }

  const assign = `message.${property} = ${code.read(`message.${property}`)};`;
  // A protobuf oneof holds at most one of its fields. The generated code clears the oneof's other fields, so the field
  // read last wins.
  const others = (field.partOf?.fieldsArray ?? []).filter((other) => other !== field);
  const clear = others.map((other) => ` message.${propertyName(other.name)} = undefined;`).join('');
  return `${indent}case ${tag}: ${assign}${clear} break;\n`;
}

function readText(fields: readonly FieldCode[]): string {
  const numbers = `[${fields.map(({ field }) => field.id).join(', ')}]`;
  if (fields.length === 0) {
    return `  read(reader) {
    while (reader.position < reader.end) reader.skip(reader.tag(), []);
  },`;
  }
  return `  read(reader, message) {
    while (reader.position < reader.end) {
      const tag = reader.tag();
      switch (tag) {
${fields.map(readCase).join('')}        default: reader.skip(tag, ${numbers});
      }
    }
  },`;
}

function writeLines(code: FieldCode): string[] {
  const { field, property, wireType } = code;
  if (field.repeated && wireType === WIRE_VARINT) {
    if (!(field.resolvedType instanceof protobuf.Enum)) {
      throw new Error(`${field.fullName}: packed encoding is only supported for enums`);
    }
    const names = `${lowerFirst(enumType(field.resolvedType))}Names`;
    return [
      `if (${property} && ${property}.length > 0) {`,
      `  const start = writer.open(${tagOf(field, WIRE_BYTES)}, ${property}.length);`,
      `  for (const each of ${property}) writer.int32Element(${names}.number(each));`,
      `  writer.close(start, ${property}.length);`,
      '}',
    ];
  }

  if (field.repeated) return [`if (${property}) for (const each of ${property}) ${code.write('each')}`];
  if (field.partOf === null) return [`if (${code.isPresent(property)}) ${code.write(property)}`];

  const { name, fieldsArray, parent } = field.partOf;
  const isLast = fieldsArray.at(-1) === field;
  return [
    ...(fieldsArray[0] === field ? ['let members = 0;'] : []),
    `if (${property} !== undefined) {`,
    '  members += 1;',
    `  ${code.write(property)}`,
    '}',
    ...(isLast ? [`if (members > 1) throw ambiguous('${fullName(parent as protobuf.Type)}', '${name}');`] : []),
  ];
}

function writeText(fields: readonly FieldCode[]): string {
  if (fields.length === 0) return '  write: () => undefined,';
  return `  write(writer, { ${fields.map(({ property }) => property).join(', ')} }) {
${fields
  .flatMap(writeLines)
  .map((line) => `    ${line}\n`)
  .join('')}  },`;
}

function messageText(message: protobuf.Type, isNested: boolean): string {
  const fields = message.fieldsArray.map(fieldCode);
  const { name } = message;
  const wire = `${lowerFirst(name)}Wire`;
  return `${docOf(message, '')}${typeText(message, fields)}
const ${wire}: WireCodec<${name}> = {
  create: () => ({${fields.map(zeroText).join(',')} }),
${readText(fields)}
${writeText(fields)}
};
${isNested && hasBytes(message) ? sizeFunction(message) : ''}export const ${name}: Codec<${name}> = codec('${fullName(message)}', ${wire});
`;
}

export function writeMessages({ messages, enums }: Schema): string {
  const nested = new Set(messages.flatMap(({ fieldsArray }) => fieldsArray.map(({ resolvedType }) => resolvedType)));
  return `import { type Codec, codec } from '../codec/codec.js';
import { EnumNames } from '../common/enum-names.js';
import { ENUMS } from '../common/tables.generated.js';
import { ambiguous, type Empty, type MessageInit, readMessage, type UnknownEnum, type WireCodec, writeMessage } from '../wire/codec.js';
import { EMPTY_BYTES } from '../wire/reader.js';

${enums.map(enumText).join('\n')}
${messages.map((message) => messageText(message, nested.has(message))).join('\n')}
/** The type of every message, by the message's full name. */
export interface MessageTypes {
${messages.map((message) => `  '${fullName(message)}': ${message.name};\n`).join('')}}
`;
}

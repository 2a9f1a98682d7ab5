/**
 * Writes src/common/tables.generated.ts. The JSON codecs and the client's argument checks use the descriptors in that
 * file.
 */
import type protobuf from 'protobufjs';
import { fullName, type Schema } from './schema.js';

const MARKS = ['bigint', 'exact', 'shown_at_zero'];

/** The type of a field: a scalar, or the full name of a message or an enumeration. */
export function typeOf(field: protobuf.Field): string {
  return field.resolvedType === null ? field.type : fullName(field.resolvedType);
}

export function propertyName(protoName: string): string {
  return protoName.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
}

export function isMarked(field: protobuf.Field, mark: string): boolean {
  return field.options?.[`(${mark})`] === true;
}

function fieldRow(field: protobuf.Field): string {
  const marks = MARKS.filter((mark) => isMarked(field, mark)).map((mark) => `, ${propertyName(mark)}: true`);
  const repeated = field.repeated ? ', repeated: true' : '';
  const oneof = field.partOf === null ? '' : `, oneof: '${field.partOf.name}'`;
  return `    ${field.name}: { number: ${field.id}, type: '${typeOf(field)}'${marks.join('')}${repeated}${oneof} },\n`;
}

function messageRows(message: protobuf.Type): string {
  const rows = message.fieldsArray.map(fieldRow).join('');
  return `  '${fullName(message)}': {${rows === '' ? '' : `\n${rows}  `}},\n`;
}

function enumRow(values: protobuf.Enum): string {
  const numbers = Object.entries(values.values).map(([name, number]) => `${name}: ${number}`);
  return `  '${fullName(values)}': { ${numbers.join(', ')} },\n`;
}

export function writeTables({ messages, enums }: Schema): string {
  return `/** Every message by its full name, its fields by their proto names, in the order of their numbers. */
export const MESSAGES = {
${messages.map(messageRows).join('')}} as const;

/** Every enumeration by its full name. */
export const ENUMS = {
${enums.map(enumRow).join('')}} as const;

export type MessageTable = typeof MESSAGES;
export type EnumTable = typeof ENUMS;
`;
}

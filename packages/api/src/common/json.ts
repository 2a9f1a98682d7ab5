/** JSON serialization that rejects values which JSON.stringify() would silently turn into null or {}. */
import { invalid, messageOf } from './errors.js';

/**
 * Returns the built-in type name of a value, such as `Map`. Unlike `instanceof`, this also works for values from
 * another realm, such as a node:vm context.
 */
export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

const SERIALIZABLE = new Set(['Object', 'Array', 'Number', 'String', 'Boolean']);

/**
 * Describes a value that JSON cannot represent, for example as "an invalid Date". Returns undefined if JSON can
 * represent the value. `original` is the value before toJSON() was called.
 */
function describeUnserializable(original: unknown, value: unknown): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  if (value === null) return tagOf(original) === 'Date' ? 'an invalid Date' : undefined;
  if (typeof value !== 'object' || SERIALIZABLE.has(tagOf(value))) return undefined;
  return Object.keys(value).length === 0 ? `of type ${tagOf(value)}` : undefined;
}

function strictReplacer(this: Readonly<Record<string, unknown>>, field: string, value: unknown): unknown {
  const loss = describeUnserializable(this[field], value);
  if (loss !== undefined) throw new TypeError(`${field === '' ? 'it' : field} is ${loss}`);
  return value;
}

/** Serializes a value. `name` is the argument's name in error messages. */
export function jsonOf(name: string, value: unknown): string {
  let json: string | undefined;
  try {
    json = JSON.stringify(value, strictReplacer);
  } catch (error) {
    throw invalid(`${name} cannot be serialized as JSON: ${messageOf(error)}`, error);
  }
  if (json === undefined) throw invalid(`${name} is ${typeof value}, which JSON cannot represent`);
  return json;
}

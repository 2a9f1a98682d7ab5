/** Deep copies of application data. */
import { tagOf } from './json.js';

/**
 * True for a plain object: an object literal (even one from another realm, such as node:vm) or an object without a
 * prototype.
 */
export function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  if (Object.getPrototypeOf(value) === Object.prototype && !(Symbol.toStringTag in value)) return true;
  if (tagOf(value) !== 'Object') return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/**
 * Whether a copy would lose something: a getter, a hidden field such as `toJSON`, or the state of a subclass of Array.
 */
function isUncopyable(value: object): boolean {
  // Array.prototype is itself an array, in every realm.
  if (Array.isArray(value)) return !Array.isArray(Object.getPrototypeOf(value));
  if (!isPlain(value)) return false;
  return Object.getOwnPropertyNames(value).some((name) => {
    const field = Object.getOwnPropertyDescriptor(value, name);
    return field?.enumerable !== true || !('value' in field);
  });
}

/**
 * Returns a frozen value itself if no part of it can change, because programs compare constants with `===`. Otherwise
 * freezes the copy.
 */
function preserveFrozen(value: object, copy: object): object {
  const isConstant =
    (Array.isArray(value) || isPlain(value)) &&
    Object.entries(copy).every(([field, item]) => Object.is(item, Reflect.get(value, field)));
  return isConstant ? value : Object.freeze(copy);
}

/** The input from which a schema has made a value. */
interface SchemaInput {
  /** The parsed JSON at the value's path, or undefined where the schema has filled in a default. */
  readonly stored: unknown;
}

/**
 * Whether a transform has turned a stored string, number or boolean into the value, as in `(name) => PLANS[name]`. Such
 * a value is a shared constant, not a default.
 */
function isMappedFromPrimitive({ stored }: SchemaInput): boolean {
  return stored !== undefined && typeof stored !== 'object';
}

/**
 * Copies plain objects, arrays, maps, sets, dates and bytes. Instances of other classes are shared, as they may have
 * private state. For a schema's output, which has an `origin`, frozen objects stay frozen, and constants and custom
 * objects are shared too.
 */
export function copyOf<Type>(value: Type, origin?: SchemaInput, copies: Map<unknown, unknown> = new Map()): Type {
  if (
    typeof value !== 'object' ||
    value === null ||
    (origin && (isMappedFromPrimitive(origin) || isUncopyable(value)))
  ) {
    return value;
  }
  if (copies.has(value)) return copies.get(value) as Type;

  const copy = shallowCopyOf(value);
  if (copy === undefined) return value;
  copies.set(value, copy);

  if (copy instanceof Map) {
    for (const [key, item] of copy) copy.set(key, copyOf(item, origin, copies));
  } else if (copy instanceof Set) {
    const items = [...copy];
    copy.clear();
    for (const item of items) copy.add(copyOf(item, origin, copies));
  } else if (!(copy instanceof Uint8Array)) {
    for (const field of Object.keys(copy)) {
      const item: unknown = copy[field as keyof object];
      if (typeof item !== 'object' || item === null) continue;
      const inner = origin && { stored: (origin.stored as Record<string, unknown> | null | undefined)?.[field] };
      Reflect.set(copy, field, copyOf(item, inner, copies));
    }
  }

  // Remove the finished copy from `copies`, because the map exists only to detect cycles. As a result, an object that
  // two fields share is copied twice.
  copies.delete(value);
  return (origin && Object.isFrozen(value) ? preserveFrozen(value, copy) : copy) as Type;
}

function shallowCopyOf(value: object): object | undefined {
  if (Array.isArray(value)) return value.slice();
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
  if (value.constructor === Date) return new Date(value);
  if (value.constructor === Map) return new Map(value as Map<unknown, unknown>);
  if (value.constructor === Set) return new Set(value as Set<unknown>);
  return isPlain(value) ? Object.setPrototypeOf({ ...value }, Object.getPrototypeOf(value)) : undefined;
}

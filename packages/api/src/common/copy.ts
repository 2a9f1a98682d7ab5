/** Deep copies of application data. */
import { tagOf } from './json.js';

/** True for a plain object: an object literal (even one from another realm, such as node:vm) or an object without a prototype. */
function isPlain(value: unknown): value is Record<string, unknown> {
  if (tagOf(value) !== 'Object') return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/**
 * Copies plain objects, arrays, maps, sets, dates and bytes. Instances of other classes are shared, as they may have private state. With
 * `keepsFrozen`, the copy of a frozen object is frozen too.
 */
export function copyOf<Type>(
  value: Type,
  keepsFrozen: boolean = false,
  copies: Map<unknown, unknown> = new Map(),
): Type {
  if (typeof value !== 'object' || value === null) return value;
  if (copies.has(value)) return copies.get(value) as Type;
  const copy = shallowCopyOf(value);
  if (copy === undefined) return value;
  copies.set(value, copy);
  if (copy instanceof Map) {
    for (const [key, item] of copy) copy.set(key, copyOf(item, keepsFrozen, copies));
  } else if (copy instanceof Set) {
    const items = [...copy];
    copy.clear();
    for (const item of items) copy.add(copyOf(item, keepsFrozen, copies));
  } else if (!(copy instanceof Uint8Array)) {
    for (const [field, item] of Object.entries(copy)) Reflect.set(copy, field, copyOf(item, keepsFrozen, copies));
  }
  // Remove the finished copy from `copies`, because the map exists only to detect cycles. As a result, an object that two fields share is
  // copied twice.
  copies.delete(value);
  return (keepsFrozen && Object.isFrozen(value) ? Object.freeze(copy) : copy) as Type;
}

function shallowCopyOf(value: object): object | undefined {
  if (Array.isArray(value)) return value.slice();
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
  if (value.constructor === Date) return new Date(value);
  if (value.constructor === Map) return new Map(value as Map<unknown, unknown>);
  if (value.constructor === Set) return new Set(value as Set<unknown>);
  return isPlain(value) ? Object.setPrototypeOf({ ...value }, Object.getPrototypeOf(value)) : undefined;
}

/**
 * Values of every JavaScript type, for testing what untyped callers may pass. Each value is created anew by a factory
 * function, because the code under test may modify it.
 */

import { types } from 'node:util';

/**
 * Weight of omitting a field, and of misspelling its name, when a corruption is picked at random. For comparison,
 * replacing the field's value has weight 1 for each value in ANY_VALUES.
 */
const FIELD_WEIGHT = 6;

function detachedBytes(): Uint8Array {
  const bytes = new Uint8Array(4);
  structuredClone(bytes, { transfer: [bytes.buffer] });
  return bytes;
}

function cyclic(): object {
  const object: { self?: object } = {};
  object.self = object;
  return object;
}

/** Message of the errors thrown by stubs of user code. */
export const USER_CODE_ERROR = 'a caller’s own code fails';

function fail(): never {
  throw new Error(USER_CODE_ERROR);
}

/**
 * Returns true if the error was thrown by the test value itself. Some of the values in ANY_VALUES throw when they are
 * read or called.
 */
export function isUserCodeError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return error.message === USER_CODE_ERROR || /proxy that has been revoked|^Class constructor Some/.test(error.message);
}

function throwingProxy(): object {
  return new Proxy({}, { get: fail, has: fail, ownKeys: fail, getPrototypeOf: fail, getOwnPropertyDescriptor: fail });
}

function revokedProxy(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

function* generator(): Generator<number> {
  yield 1;
}

class Some {
  readonly some = 1;
}

/** Returns a sparse array in which no element is set. */
function sparse(): unknown[] {
  const list: unknown[] = [];
  list.length = 3;
  return list;
}

/**
 * Values that tests pass as arbitrary arguments. The list has no host names, absolute paths or parent directories,
 * because the code under test might access them.
 */
export const ANY_VALUES: readonly (() => unknown)[] = [
  () => undefined,
  () => null,
  () => true,
  () => false,
  () => 0,
  () => -0,
  () => 1,
  () => -1,
  () => 1.5,
  () => 300,
  () => 2 ** 31,
  () => Number.MAX_SAFE_INTEGER,
  () => 2 ** 53,
  () => Number.NaN,
  () => Number.POSITIVE_INFINITY,
  () => Number.NEGATIVE_INFINITY,
  () => 0n,
  () => 1n,
  () => -1n,
  () => 2n ** 63n,
  () => 2n ** 200n,
  () => '',
  () => ' ',
  () => '\0',
  () => '5',
  () => 'ключ\u{1f511}',
  () => '\ud800',
  () => '__proto__',
  () => 'constructor',
  () => 'x'.repeat(70_000),
  () => Symbol('s'),
  () => () => 1,
  () => async () => await Promise.reject(new Error(USER_CODE_ERROR)),
  () => generator,
  () => Some,
  () => [],
  () => [undefined],
  () => [1, 'a', {}],
  () => sparse(),
  () => ({}),
  () => ({ nonsense: 1 }),
  () => Object.create(null) as object,
  () => JSON.parse('{"__proto__": {"key": "a"}}') as object,
  () => new Map([['key', 'a']]),
  () => new Set(['a']),
  () => new WeakMap(),
  () => new Date(0),
  () => new Date(Number.NaN),
  () => /a/g,
  () => new Error('an error as a value'),
  () => Promise.resolve('a'),
  () => new URL('data:,a'),
  () => new ArrayBuffer(4),
  () => new SharedArrayBuffer(4),
  () => new DataView(new ArrayBuffer(4)),
  () => new Uint8Array(0),
  () => new Uint8Array([0, 255, 1]),
  () => new Uint8Array(new SharedArrayBuffer(3)),
  () => new Uint8ClampedArray(3),
  () => new Uint16Array([1000]),
  () => new Float64Array(1),
  () => new BigInt64Array(1),
  () => detachedBytes(),
  () => Object(1) as unknown,
  () => Object('a') as unknown,
  () => new AbortController(),
  () => new AbortController().signal,
  () => AbortSignal.abort(),
  () => new EventTarget(),
  () => cyclic(),
  () => throwingProxy(),
  () => revokedProxy(),
  () => globalThis,
];

interface Field {
  readonly parent: Record<string, unknown>;
  readonly name: string;
}

const DEPTH_MAX = 6;

function fieldsIn(value: unknown, depth = 0): Field[] {
  if (typeof value !== 'object' || value === null || types.isProxy(value) || depth > DEPTH_MAX) return [];
  const isStructure = Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value) as null);
  if (!isStructure || Object.isFrozen(value)) return [];
  const within = value as Record<string, unknown>;
  return Object.keys(within).flatMap((name) => [{ parent: within, name }, ...fieldsIn(within[name], depth + 1)]);
}

/** Returns a deep copy of `value` with one field corrupted by corruptField(). */
export function corruptedCopy<Value extends object>(value: Value, where: number, what: number): Value {
  const copy = structuredClone(value);
  corruptField(copy, where, what);
  return copy;
}

/**
 * Corrupts one field of an object or array, at any depth. The corruption replaces the field's value, removes the field,
 * or misspells its name. `where` selects the field and `what` selects the corruption; both are non-negative integers.
 * Frozen objects are not changed.
 */
export function corruptField(value: object, where: number, what: number): void {
  const fields = fieldsIn(value);
  const { parent: within, name } = fields[where % fields.length] ?? {
    parent: value as Record<string, unknown>,
    name: '0',
  };
  const way = what % (ANY_VALUES.length + 2 * FIELD_WEIGHT);
  if (way < ANY_VALUES.length || Array.isArray(within)) {
    within[name] = ANY_VALUES[way % ANY_VALUES.length]?.();
    return;
  }
  if (way < ANY_VALUES.length + FIELD_WEIGHT) within[`${name.slice(0, -1)}X`] = within[name];
  delete within[name];
}

/** Checks at run time whether a value matches a type. */
import { types } from 'node:util';
import type { Shape, Surface } from './public-types.js';

/**
 * Whether a value matches a type. `perhaps` covers the cases that the compiler could not decide either, and those that
 * it would reject only in a literal, such as an extra field.
 */
export type Fit = 'yes' | 'no' | 'perhaps';

const DEPTH_MAX = 12;

export function fits(surface: Surface, shape: Shape, value: unknown, depth = 0): Fit {
  if (depth > DEPTH_MAX) return 'perhaps';
  const within = (inner: Shape, one: unknown): Fit => fits(surface, inner, one, depth + 1);
  switch (shape.kind) {
    case 'any':
      return 'perhaps';
    case 'simple':
      return isSimple(shape.name, value) ? 'yes' : 'no';
    case 'literal':
      return value === shape.value ? 'yes' : 'no';
    case 'bigint-literal':
      return value === BigInt(shape.digits) ? 'yes' : 'no';
    case 'union':
      return best(shape.of.map((one) => within(one, value)));
    case 'list':
      if (types.isProxy(value)) return 'perhaps';
      return Array.isArray(value) ? worst(Array.from(value, (one) => within(shape.of, one))) : 'no';
    case 'function':
      return typeof value === 'function' ? 'perhaps' : 'no';
    case 'native':
      return fitsNative(shape.name, value);
    case 'object':
      return fitsObject(surface, shape.at, value, within);
    default:
      return shape satisfies never;
  }
}

function isSimple(name: string, value: unknown): boolean {
  return name === 'null' ? value === null : name === typeof value;
}

function fitsNative(name: string, value: unknown): Fit {
  if (name === 'Uint8Array' || name === 'Buffer') {
    if (!types.isUint8Array(value)) return 'no';
    return name === 'Uint8Array' && value.byteLength > 0 ? 'yes' : 'perhaps';
  }
  return isObject(value) ? 'perhaps' : 'no';
}

function fitsObject(
  { objects }: Surface,
  at: number,
  value: unknown,
  within: (inner: Shape, one: unknown) => Fit,
): Fit {
  if (!isObject(value)) return 'no';
  if (types.isProxy(value)) return 'perhaps';
  const { fields = [], others } = objects[at] ?? {};
  const found = fields.map(({ name, isOptional, shape }): Fit => {
    const { [name]: one } = value as Readonly<Record<string, unknown>>;
    if (one === undefined && isOptional) return 'yes';
    // A missing boolean field is not a definite mismatch (the result is `perhaps`), because the called function may
    // treat the field as false.
    return one === undefined && shape.kind === 'simple' && shape.name === 'boolean' ? 'perhaps' : within(shape, one);
  });
  const names = new Set(fields.map(({ name }) => name));
  const isPlain = [Object.prototype, null].includes(Object.getPrototypeOf(value) as null);
  for (const name of Object.keys(value)) {
    if (names.has(name)) continue;
    const { [name]: one } = value as Readonly<Record<string, unknown>>;
    found.push(others === undefined ? 'perhaps' : within(others, one));
  }
  return worst([isPlain ? 'yes' : 'perhaps', ...found]);
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function worst(all: readonly Fit[]): Fit {
  return all.includes('no') ? 'no' : all.includes('perhaps') ? 'perhaps' : 'yes';
}

function best(all: readonly Fit[]): Fit {
  return all.includes('yes') ? 'yes' : all.includes('perhaps') ? 'perhaps' : 'no';
}

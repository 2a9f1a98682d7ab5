/**
 * Adds fields to the JSON of a write, provided that a read returns the same value with them. Standard Schema does not
 * list a schema's fields, so this module runs the schema to find out.
 */
import { copyOfJson } from '../common/json.js';
import { type Path, valueAt } from './double-transform.js';

export interface AddedField {
  readonly path: Path;
  /** Undefined removes the field. */
  readonly value: unknown;
}

/** A value in the form of parsed JSON, and its schema's output. The schema has seen only a copy of `input`. */
export interface Checked<Output = unknown> {
  readonly input: unknown;
  readonly output: Output;
  /** Runs the schema again. Each write has its own, because a schema may be async for only some inputs. */
  readonly run: RunSchema;
}

/** Returns the schema's output or REFUSED, in a promise only if it must: a promise costs as much as most schemas. */
export type RunSchema = (input: unknown) => unknown;

export const REFUSED: symbol = Symbol('refused');
/** Number of runs in which a random choice among few values must show another one. */
export const DRAWS = 32;

/** Adds to the input those of the fields that leave the schema's output as it is. */
export async function addFields(checked: Checked, fields: readonly AddedField[]): Promise<void> {
  setFields(checked.input, await harmlessAmong(checked, fields));
}

/** A *trial* runs the schema with the fields, and compares its output. */
async function harmlessAmong(checked: Checked, fields: readonly AddedField[]): Promise<readonly AddedField[]> {
  if (fields.length === 0 || (await areHarmless(checked, fields))) return fields;

  let kept: readonly AddedField[] = [];
  for (const named of byName(fields)) {
    const tried = [...kept, ...named];
    if (tried.length < fields.length && (await areHarmless(checked, tried))) kept = tried;
  }
  return kept;
}

async function areHarmless({ input, output, run }: Checked, fields: readonly AddedField[]): Promise<boolean> {
  let changed = run(withFields(input, fields));
  if (changed instanceof Promise) changed = await changed;
  if (differences(output, changed) === 0) return true;

  if (changed === REFUSED || fields.some((field) => differsAt(field, output, changed))) return false;
  // A transform may use the time or a random number, so ignore what also differs without the fields.
  for (let draw = 0; draw < DRAWS; draw++) {
    const again = await run(copyOfJson(input));
    if (again !== REFUSED && differences(output, changed, again) === 0) return true;
  }
  return false;
}

/** Returns a copy of the input, with the fields. */
export function withFields(input: unknown, fields: readonly AddedField[]): unknown {
  const copy = copyOfJson(input);
  setFields(copy, fields);
  return copy;
}

export function setFields(input: unknown, fields: readonly AddedField[]): void {
  for (const field of fields) {
    const [holder, name] = [valueAt(input, field.path.slice(0, -1)), nameOf(field)];
    // An assignment to `__proto__` would set the prototype.
    if (!isContainer(holder) || name === '__proto__') continue;
    if (field.value === undefined) delete holder[name];
    else holder[name] = copyOfJson(field.value);
  }
}

/** Returns the values inside a field that have no fields themselves. */
export function leavesOf(field: AddedField): AddedField[] {
  const inner = isContainer(field.value) ? Object.entries(field.value) : [];
  if (inner.length === 0) return [field];
  return inner.flatMap(([name, value]) => leavesOf({ path: [...field.path, name], value }));
}

export function nameOf({ path }: AddedField): string {
  return path[path.length - 1] as string;
}

/** Fields with one name share a run, because a run for each item of a long array would take quadratic time. */
export function byName(fields: readonly AddedField[]): AddedField[][] {
  const groups = new Map<string, AddedField[]>();
  for (const field of fields) {
    const group = groups.get(nameOf(field));
    if (group === undefined) groups.set(nameOf(field), [field]);
    else group.push(field);
  }
  return [...groups.values()];
}

export function differsAt({ path }: AddedField, first: unknown, second: unknown): boolean {
  return differences(valueAt(first, path), valueAt(second, path)) > 0;
}

/** Deeper outputs are compared as JSON, because a transform may return a cycle. */
const DEPTH_MAX = 100;
const ENDLESS = Number.POSITIVE_INFINITY;

/** Counts the places in which two outputs of a schema differ, apart from those where `repeated` differs too. */
export function differences(first: unknown, second: unknown, repeated: unknown = first, depth: number = 0): number {
  if (Object.is(first, second)) return 0;
  const one = contentOf(first);
  const other = contentOf(second);
  const again = repeated === first ? one : contentOf(repeated);
  if (!isContainer(one) || !isContainer(other)) return Object.is(one, other) || differences(one, again) > 0 ? 0 : 1;
  if (depth === DEPTH_MAX) return haveSameJson(one, other) ? 0 : ENDLESS;

  const repeats = isContainer(again) ? again : one;
  let count = 0;
  if (Array.isArray(one) && Array.isArray(other)) {
    if (one.length !== other.length) return ENDLESS;
    for (let at = 0; at < one.length && count < ENDLESS; at++) {
      count += differences(one[at], other[at], repeats[at], depth + 1);
    }
    return count;
  }
  for (const name in one) {
    if (one[name] !== other[name]) count += differences(one[name], other[name], repeats[name], depth + 1);
    if (count === ENDLESS) return count;
  }
  for (const name in other) if (!(name in one) && other[name] !== undefined) count += 1;
  return count;
}

function haveSameJson(one: unknown, other: unknown): boolean {
  try {
    return JSON.stringify(one) === JSON.stringify(other);
  } catch {
    return false;
  }
}

/** Returns the state of a Date, a Map or a similar object, which has no fields to compare. */
function contentOf(value: unknown): unknown {
  if (!isContainer(value) || Array.isArray(value)) return value;
  if (Object.getPrototypeOf(value) === Object.prototype) return value;
  if (value instanceof Date) return value.getTime();
  if (typeof value['toJSON'] === 'function') return value['toJSON']();
  return Symbol.iterator in value ? Array.from(value as Iterable<unknown>) : value;
}

/** Whether the value is an object or an array. */
export function isContainer(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}

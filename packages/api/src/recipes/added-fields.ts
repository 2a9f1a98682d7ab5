/**
 * Adds fields to the JSON of a write, provided that a read returns the same value with them. Standard Schema does not
 * list a schema's fields, so this module runs the schema to find out.
 */
import { isPlain } from '../common/copy.js';
import { type Path, valueAt } from './double-transform.js';

export interface AddedField {
  readonly path: Path;
  readonly value: unknown;
}

/** A value's JSON, and the output of its schema for that JSON. */
export interface Checked<Output = unknown> {
  readonly json: string;
  readonly output: Output;
}

/** Returns the schema's output or REFUSED, in a promise only if it must: a promise costs as much as most schemas. */
export type RunSchema = (input: unknown) => unknown;

export const REFUSED: symbol = Symbol('refused');

/** Returns the JSON with the schema's defaults, because a default such as a random id would differ at each read. */
export async function withDefaults(run: RunSchema, value: unknown, checked: Checked): Promise<string> {
  const { json, output } = checked;
  if (!mayLackField(value, output)) return json;
  const input: unknown = JSON.parse(json);
  const missing = missingFields(input, output, [], []);
  if (missing.length === 0) return json;

  // The schema asks its input for a field with a default, but not for one that a transform computes, which may be a
  // decrypted secret. Each write needs its own probe, because the branches of a union treat one name differently.
  const asked = new Set<AddedField>();
  let probed = run(probeOf(input, missing, asked));
  if (probed instanceof Promise) probed = await probed;
  if (asked.size === missing.length) return await withFields(run, checked, missing);

  // A schema that copies its input first asks for nothing, so a field that varies counts too.
  const again = probed === REFUSED ? await run(JSON.parse(json)) : probed;
  const varies = ({ path }: AddedField): boolean =>
    again !== REFUSED && !isSame(valueAt(output, path), valueAt(again, path));
  const defaults = missing.filter((field) => asked.has(field) || varies(field));
  return await withFields(run, checked, defaults);
}

/** Returns `input` with a proxy for each object that lacks fields. The proxy supplies and notes those asked for. */
function probeOf(input: unknown, fields: readonly AddedField[], asked: Set<AddedField>, depth: number = 0): object {
  const holder = input as Record<string, unknown>;
  const own: AddedField[] = [];
  let inner: Map<string, AddedField[]> | undefined;
  for (const field of fields) {
    const name = field.path[depth] as string;
    if (field.path.length === depth + 1) own.push(field);
    else if (inner?.has(name) === true) inner.get(name)?.push(field);
    else (inner ??= new Map()).set(name, [field]);
  }
  for (const [name, below] of inner ?? []) holder[name] = probeOf(holder[name], below, asked, depth + 1);
  if (own.length === 0) return holder;

  // The proxy lists none of the fields, so that a loose schema does not pass them through.
  const ask = (name: string | symbol): PropertyDescriptor | undefined => {
    const field = own.find(({ path }) => path[depth] === name);
    if (field !== undefined) asked.add(field);
    return field && { value: field.value, configurable: true };
  };
  return new Proxy(holder, {
    get: (_, name) => (name in holder ? holder[name as string] : ask(name)?.value),
    has: (_, name) => name in holder || ask(name) !== undefined,
    getOwnPropertyDescriptor: (_, name) => Object.getOwnPropertyDescriptor(holder, name) ?? ask(name),
  });
}

/** Returns the JSON with those of the fields that leave the schema's output as it is. */
export async function withFields(run: RunSchema, checked: Checked, fields: readonly AddedField[]): Promise<string> {
  if (fields.length === 0) return checked.json;
  const withAll = await tryFields(run, checked, fields);
  if (withAll !== undefined) return withAll;

  // Fields with one name share a trial, because a trial for each item of a long array would take quadratic time.
  let [kept, json] = [[] as readonly AddedField[], checked.json];
  for (const name of new Set(fields.map(nameOf))) {
    const tried = [...kept, ...fields.filter((field) => nameOf(field) === name)];
    const withTried = await tryFields(run, checked, tried);
    if (withTried !== undefined) [kept, json] = [tried, withTried];
  }
  return json;
}

/** Returns the JSON with the fields, or undefined if they change the schema's output. */
async function tryFields(
  run: RunSchema,
  { json, output }: Checked,
  fields: readonly AddedField[],
): Promise<string | undefined> {
  const input: unknown = JSON.parse(json);
  addFields(input, fields);
  const extended = JSON.stringify(input);
  let changed = run(input);
  if (changed instanceof Promise) changed = await changed;
  if (isSame(output, changed)) return extended;

  const isChanged = ({ path }: AddedField): boolean => !isSame(valueAt(output, path), valueAt(changed, path));
  if (changed === REFUSED || fields.some(isChanged)) return undefined;
  // A transform may use the time or a random number, so ignore what also differs without the fields.
  const again = await run(JSON.parse(json));
  return isSame(output, changed, again === REFUSED ? output : again) ? extended : undefined;
}

/** A quick test on the caller's own value, which spares most writes a second parse of their JSON. */
function mayLackField(value: unknown, output: unknown): boolean {
  if (!isObject(output) || !isObject(value)) return false;
  if (Array.isArray(output) && Array.isArray(value)) return output.some((item, at) => mayLackField(value[at], item));
  if (Object.getPrototypeOf(value) !== Object.prototype || 'toJSON' in value) return isPlain(output);
  for (const name in output) {
    const given = value[name];
    if (given !== output[name] && (given === undefined || mayLackField(given, output[name]))) return true;
  }
  return false;
}

/** Collects the fields that only the output has, in the form in which JSON would store them. */
function missingFields(input: unknown, output: unknown, path: Path, found: AddedField[]): AddedField[] {
  if (Array.isArray(output) && Array.isArray(input)) {
    for (const [at, item] of output.entries()) {
      if (typeof item === 'object') missingFields(input[at], item, [...path, String(at)], found);
    }
  }
  if (!isPlain(output) || !isPlain(input)) return found;

  for (const name in output) {
    const field = output[name];
    if (!Object.hasOwn(input, name)) {
      const value = jsonFormOf(field);
      if (value !== undefined) found.push({ path: [...path, name], value });
    } else if (mayLackField(input[name], field)) missingFields(input[name], field, [...path, name], found);
  }
  return found;
}

/** Returns undefined for a field that JSON cannot store, such as a bigint. Each read then computes that field. */
function jsonFormOf(field: unknown): unknown {
  if (typeof field === 'string' || typeof field === 'boolean' || Number.isFinite(field)) return field;
  if (Array.isArray(field) && field.length === 0) return [];
  try {
    return field === undefined ? undefined : JSON.parse(JSON.stringify(field));
  } catch {
    return undefined;
  }
}

function addFields(input: unknown, fields: readonly AddedField[]): void {
  // An assignment to `__proto__` would set the prototype.
  for (const field of fields) if (nameOf(field) !== '__proto__') holderOf(input, field)[nameOf(field)] = field.value;
}

function holderOf(input: unknown, { path }: AddedField): Record<string, unknown> {
  let holder = input as Record<string, unknown>;
  for (let at = 0; at < path.length - 1; at += 1) holder = holder[path[at] as string] as Record<string, unknown>;
  return holder;
}

function nameOf({ path }: AddedField): string {
  return path.at(-1) as string;
}

/** Deeper outputs count as different, because a transform may return a cycle. */
const DEPTH_MAX = 100;

/** Compares two outputs of a schema, apart from the places where `repeated` differs from the first too. */
function isSame(first: unknown, second: unknown, repeated: unknown = first, depth: number = 0): boolean {
  if (Object.is(first, second)) return true;
  const one = contentOf(first);
  const other = contentOf(second);
  const again = repeated === first ? one : contentOf(repeated);
  if (!isObject(one) || !isObject(other)) return Object.is(one, other) || (again !== one && !isSame(one, again));
  if (depth === DEPTH_MAX) return false;

  const repeats = isObject(again) ? again : one;
  if (Array.isArray(one) && Array.isArray(other)) {
    return one.length === other.length && one.every((item, at) => isSame(item, other[at], repeats[at], depth + 1));
  }
  for (const name in one) {
    if (one[name] !== other[name] && !isSame(one[name], other[name], repeats[name], depth + 1)) return false;
  }
  for (const name in other) if (!(name in one) && other[name] !== undefined) return false;
  return true;
}

/** Returns the state of a Date, a Map or a similar object, which has no fields to compare. */
function contentOf(value: unknown): unknown {
  if (!isObject(value) || Array.isArray(value)) return value;
  if (Object.getPrototypeOf(value) === Object.prototype) return value;
  if (typeof value['toJSON'] === 'function') return value['toJSON']();
  return Symbol.iterator in value ? Array.from(value as Iterable<unknown>) : value;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}

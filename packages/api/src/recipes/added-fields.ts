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

/** Returns the schema's output, or rejects. */
export type RunSchema = (input: unknown) => Promise<unknown>;

const REFUSED = Symbol('refused');

/** Returns the JSON with the schema's defaults, because a default such as a random id would differ at each read. */
export async function withDefaults(run: RunSchema, checked: Checked): Promise<string> {
  const { json, output } = checked;
  const missing = missingFields(JSON.parse(json), output, [], []);
  if (missing.length === 0) return json;

  // The schema asks its input for a field with a default, but not for one that a transform computes, which may be a
  // decrypted secret. The getters are not enumerable, so that a loose schema does not pass them through.
  const asked = new Set<AddedField>();
  const input = inputWith(json, missing, (field) => ({
    get: () => {
      asked.add(field);
      return field.value;
    },
  }));
  const probed = await run(input).catch(() => REFUSED);
  if (isSame(output, probed)) return asked.size === 0 ? json : JSON.stringify(inputWith(json, [...asked]));

  // A schema that copies its input first never calls the getters, so a field that varies gets a trial too.
  const varies = ({ path }: AddedField): boolean =>
    probed !== REFUSED && !isSame(valueAt(output, path), valueAt(probed, path));
  return await withFields(
    run,
    checked,
    missing.filter((field) => asked.has(field) || varies(field)),
  );
}

/** Returns the JSON with those of the fields that leave the schema's output as it is. */
export async function withFields(
  run: RunSchema,
  { json, output }: Checked,
  fields: readonly AddedField[],
): Promise<string> {
  const isHarmless = async (tried: readonly AddedField[]): Promise<boolean> => {
    const changed = await run(inputWith(json, tried)).catch(() => REFUSED);
    if (isSame(output, changed)) return true;
    if (changed === REFUSED || tried.some(({ path }) => !isSame(valueAt(output, path), valueAt(changed, path)))) {
      return false;
    }
    // A transform may use the time or a random number, so ignore what also differs without the fields.
    return isSame(output, changed, await run(JSON.parse(json)).catch(() => output));
  };

  if (fields.length === 0) return json;
  if (await isHarmless(fields)) return JSON.stringify(inputWith(json, fields));

  // Fields with one name share a trial, because a trial for each item of a long array would take quadratic time.
  let kept: readonly AddedField[] = [];
  for (const name of new Set(fields.map(({ path }) => path.at(-1)))) {
    const tried = [...kept, ...fields.filter(({ path }) => path.at(-1) === name)];
    if (await isHarmless(tried)) kept = tried;
  }
  return JSON.stringify(inputWith(json, kept));
}

/** Collects the fields that only the output has, in the form in which JSON would store them. */
function missingFields(input: unknown, output: unknown, path: Path, found: AddedField[]): AddedField[] {
  const arePlain = isPlain(output) && isPlain(input);
  if (!arePlain && !(Array.isArray(output) && Array.isArray(input))) return found;

  for (const name of Object.keys(output as object)) {
    const field: unknown = Reflect.get(output as object, name);
    if (Object.hasOwn(input as object, name)) {
      if (typeof field === 'object') missingFields(Reflect.get(input as object, name), field, [...path, name], found);
    } else if (arePlain && field !== undefined) {
      try {
        found.push({ path: [...path, name], value: JSON.parse(JSON.stringify(field)) });
      } catch {
        // JSON cannot store this field, such as a bigint, so each read computes it.
      }
    }
  }
  return found;
}

function inputWith(
  json: string,
  fields: readonly AddedField[],
  describe: (field: AddedField) => PropertyDescriptor = ({ value }) => ({ value, enumerable: true, writable: true }),
): unknown {
  const input: unknown = JSON.parse(json);
  // An assignment to a field named `__proto__` would set the prototype.
  for (const field of fields) {
    const holder = valueAt(input, field.path.slice(0, -1));
    Object.defineProperty(holder, field.path.at(-1) as string, { configurable: true, ...describe(field) });
  }
  return input;
}

/** Deeper outputs count as different, because a transform may return a cycle. */
const DEPTH_MAX = 100;

/** Compares two outputs of a schema, apart from the places where `repeated` differs from the first too. */
function isSame(first: unknown, second: unknown, repeated: unknown = first, depth: number = 0): boolean {
  if (Object.is(first, second)) return true;
  const [one, other, again] = [contentOf(first), contentOf(second), contentOf(repeated)];
  if (!isObject(one) || !isObject(other)) return Object.is(one, other) || (repeated !== first && !isSame(one, again));
  if (depth === DEPTH_MAX) return false;

  const isSameAt = (name: string): boolean =>
    isSame(one[name], other[name], repeated === first || !isObject(again) ? one[name] : again[name], depth + 1);
  return Object.keys(one).every(isSameAt) && Object.keys(other).every((name) => name in one || isSameAt(name));
}

/** Returns the state of a Date, a Map or a similar object, which has no fields to compare. */
function contentOf(value: unknown): unknown {
  if (!isObject(value) || Array.isArray(value)) return value;
  if (typeof value['toJSON'] === 'function') return value['toJSON']();
  return Symbol.iterator in value ? Array.from(value as Iterable<unknown>) : value;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}

/**
 * Serializes the result of an update() callback without damaging the fields that it left untouched.
 *
 * The callback receives the schema's output, but the store holds the schema's input. Writing the output back would apply transforms twice
 * and drop fields that the schema does not know, so such fields are restored from the stored JSON. A schema may also rename, reorder or
 * migrate fields, so each restoration is checked by reading the result through the schema.
 */
import { invalid } from '../common/errors.js';
import { jsonOf } from '../common/json.js';
import { type Draft, fingerprintOf, hasParts, partOf, type Untouched } from './value-origins.js';

/** Returns the schema's output for a JSON text. Rejects if the schema refuses it. */
type Parse = (json: string) => Promise<unknown>;

/** A draft's JSON, and the schema's output for it. */
interface Reading {
  readonly json: string;
  readonly value: unknown;
}

/** Returns the JSON to store. */
export async function rewritten(draft: Draft, parse: Parse): Promise<string> {
  const read = async (): Promise<Reading> => {
    const json = jsonOf('the value', draft.value);
    return { json, value: await parse(json) };
  };
  const intended = await undoTransforms(draft, read);
  // Also restore all other untouched and stripped fields, unless doing so changes the schema's output.
  for (const { path, stored } of [...draft.untouched, ...draft.hidden]) {
    if (stored !== undefined) set(draft, path, stored);
  }
  const full = await read().catch(() => intended);
  const isSame = full.json === intended.json || agrees(full.value, intended.value, await parse(intended.json));
  return isSame ? full.json : intended.json;
}

/** Restores the stored JSON of each untouched field whose value would change if it went through the schema again. */
async function undoTransforms(draft: Draft, read: () => Promise<Reading>): Promise<Reading> {
  const direct = await read().catch(() => undefined);
  const drifted = draft.untouched.filter((field) => direct === undefined || at(direct, field) !== field.fingerprint);
  if (direct !== undefined && drifted.length === 0) return direct;
  for (const { path, stored } of drifted) set(draft, path, stored);
  const restored = await read().catch(() => undefined);
  for (const field of drifted) {
    if (restored !== undefined && at(restored, field) === field.fingerprint) continue;
    // Fail if a field with no stored form would be transformed twice. Derived fields are exempt: the schema recomputes them anyway.
    if (field.stored === undefined && direct !== undefined && at(restored, field) !== at(direct, field)) {
      const name = field.path.slice(1).join('.') || 'the value';
      throw invalid(`${name} is not stored yet, and the schema would transform it a second time: put a first value`);
    }
    // If validation fails either way, keep the field's stored form, so that the error names only fields that the callback changed.
    const isRefused = direct === undefined && restored === undefined;
    if (!isRefused || field.stored === undefined) set(draft, field.path, field.returned);
  }
  return await read();
}

/** Returns the fingerprint of a field in the schema's output. */
function at(reading: Reading | undefined, { path }: Untouched): string {
  return fingerprintOf(path.reduce<unknown>(partOf, reading));
}

function set(draft: Draft, path: readonly string[], value: unknown): void {
  const parent = path.slice(0, -1).reduce<unknown>(partOf, draft);
  // An assignment would treat a field named __proto__ as the prototype.
  Object.defineProperty(parent, path.at(-1) ?? '', { value, enumerable: true, writable: true, configurable: true });
}

/**
 * Whether `value` equals `first`, ignoring nondeterministic fields such as random defaults.
 * `first` and `second` are two parses of the same JSON, so any field in which they differ is nondeterministic.
 */
function agrees(value: unknown, first: unknown, second: unknown): boolean {
  if (!hasParts(value) || !hasParts(first)) {
    return fingerprintOf(value) === fingerprintOf(first) || fingerprintOf(first) !== fingerprintOf(second);
  }
  if (fingerprintOf(first) === fingerprintOf(second)) return fingerprintOf(value) === fingerprintOf(first);
  const names = Object.keys({ ...value, ...first });
  return names.every((name) => agrees(partOf(value, name), partOf(first, name), partOf(second, name)));
}

/**
 * Carries the stored fields that a schema strips through an update. During a deployment, a process with the older
 * schema would otherwise erase the fields that the newer one has added.
 *
 * The fields stay at their path. An object that the callback moves or spreads takes its fields along, under a symbol,
 * which is the only way to recognize an item of an array.
 */
import { isPlain } from '../common/copy.js';
import type { AddedField } from './added-fields.js';
import type { Path } from './double-transform.js';

/** The stripped fields of one stored object, and those of the objects in its other fields. */
interface Stripped {
  readonly fields: (readonly [name: string, value: unknown])[];
  inner?: Map<string, Stripped>;
}

type Marked = Record<symbol, Stripped | undefined>;

/** Marks the objects of `old`. Returns a function that lists the fields to add to the JSON of the callback's result. */
export function trackUnknownFields(
  stored: unknown,
  old: unknown,
): ((result: unknown) => readonly AddedField[]) | undefined {
  if (!hasStrippedField(stored, old)) return undefined;
  const mark = Symbol('unknown fields');
  const root = markObjects(stored, old, mark);

  return (result) => {
    const places: { readonly object: object; readonly path: Path; readonly stripped: Stripped }[] = [];
    const carried = new Set<Stripped>();
    const visit = (object: unknown, path: Path, atPath: Stripped | undefined): void => {
      if (typeof object !== 'object' || object === null || 'toJSON' in object) return;
      const own = path.length === 0 ? undefined : (object as Marked)[mark];
      const stripped = Array.isArray(object) ? undefined : (own ?? atPath);
      if (own !== undefined) carried.add(own);
      if (stripped !== undefined) places.push({ object, path, stripped });
      for (const name of Object.keys(object)) {
        const field: unknown = object[name as keyof object];
        if (typeof field === 'object') visit(field, [...path, name], stripped?.inner?.get(name));
      }
    };
    visit(result, [], root);

    const added: AddedField[] = [];
    for (const { object, path, stripped } of places) {
      // A new object does not inherit the fields of one that has moved elsewhere.
      if (stripped !== root && !(mark in object) && carried.has(stripped)) continue;
      for (const [name, value] of stripped.fields) {
        if (!Object.hasOwn(object, name)) added.push({ path: [...path, name], value });
      }
    }
    return added;
  };
}

function hasStrippedField(stored: unknown, old: unknown): boolean {
  if (typeof stored !== 'object') return false;
  if (Array.isArray(stored) && Array.isArray(old)) {
    return stored.some((item, at) => hasStrippedField(item, old[at] ?? old[0]));
  }
  if (!isPlain(stored) || !isPlain(old)) return false;
  return Object.keys(stored).some((name) => !Object.hasOwn(old, name) || hasStrippedField(stored[name], old[name]));
}

function markObjects(stored: unknown, old: unknown, mark: symbol): Stripped | undefined {
  if (Array.isArray(stored) && Array.isArray(old) && hasStrippedField(stored, old)) {
    for (const [at, item] of old.entries()) markObjects(sourceOf(item, stored, at), item, mark);
  }
  if (!isPlain(stored) || !isPlain(old)) return undefined;

  const stripped: Stripped = { fields: [] };
  for (const name of Object.keys(stored)) {
    const field = stored[name];
    if (!Object.hasOwn(old, name)) stripped.fields.push([name, field]);
    // `old.__proto__` would be Object.prototype.
    const inner =
      typeof field === 'object' && Object.hasOwn(old, name) ? markObjects(field, old[name], mark) : undefined;
    if (inner === undefined) continue;
    stripped.inner ??= new Map();
    stripped.inner.set(name, inner);
  }
  (old as Marked)[mark] = stripped;
  return stripped;
}

/** Returns the stored item that is most like an item of the output, because a schema may sort or filter an array. */
function sourceOf(item: unknown, stored: readonly unknown[], at: number): unknown {
  if (!isPlain(item)) return stored[at];
  const differences = (other: unknown): number => {
    if (!isPlain(other)) return Infinity;
    let count = 0;
    for (const name in item) {
      if (other[name] !== item[name] && typeof item[name] !== 'object' && name in other) count += 1;
    }
    return count;
  };

  let [source, fewest] = [stored[at], differences(stored[at])];
  for (const other of stored) {
    if (fewest === 0) break;
    if (differences(other) < fewest) [source, fewest] = [other, differences(other)];
  }
  return source;
}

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
  readonly inner: Map<string, Stripped>;
}

/** Marks the objects of `old`. Returns a function that lists the fields to add to the JSON of the callback's result. */
export function trackUnknownFields(
  stored: unknown,
  old: unknown,
): ((result: unknown, json: string) => readonly AddedField[]) | undefined {
  if (!hasStrippedField(stored, old)) return undefined;
  const mark = Symbol('unknown fields');
  const root = markObjects(stored, old, mark);

  return (result, json) => {
    const places: { readonly object: object; readonly path: Path; readonly stripped: Stripped }[] = [];
    const carried = new Set<Stripped>();
    const visit = (object: unknown, input: unknown, path: Path, atPath: Stripped | undefined): void => {
      if (typeof object !== 'object' || object === null || typeof input !== 'object' || input === null) return;
      const own = path.length === 0 ? undefined : (Reflect.get(object, mark) as Stripped | undefined);
      const stripped = Array.isArray(input) ? undefined : (own ?? atPath);
      if (own !== undefined) carried.add(own);
      if (stripped !== undefined) places.push({ object, path, stripped });
      for (const [name, field] of Object.entries(input)) {
        visit(Reflect.get(object, name), field, [...path, name], stripped?.inner.get(name));
      }
    };
    visit(result, JSON.parse(json), [], root);

    // A new object does not inherit the fields of one that has moved elsewhere.
    return places
      .filter(({ object, stripped }) => stripped === root || mark in object || !carried.has(stripped))
      .flatMap(({ object, path, stripped }) =>
        stripped.fields.flatMap(([name, value]) =>
          Object.hasOwn(object, name) ? [] : { path: [...path, name], value },
        ),
      );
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

  const stripped: Stripped = { fields: [], inner: new Map() };
  for (const [name, field] of Object.entries(stored)) {
    if (!Object.hasOwn(old, name)) stripped.fields.push([name, field]);
    const inner = typeof field === 'object' ? markObjects(field, old[name], mark) : undefined;
    if (inner !== undefined) stripped.inner.set(name, inner);
  }
  Reflect.set(old, mark, stripped);
  return stripped;
}

/** Returns the stored item that is most like an item of the output, because a schema may sort or filter an array. */
function sourceOf(item: unknown, stored: readonly unknown[], at: number): unknown {
  if (!isPlain(item)) return stored[at];
  const scalars = Object.entries(item).filter(([, field]) => typeof field !== 'object');
  const differences = (other: unknown): number =>
    isPlain(other) ? scalars.filter(([name, field]) => name in other && other[name] !== field).length : Infinity;

  let [source, fewest] = [stored[at], differences(stored[at])];
  for (const other of stored) {
    if (fewest === 0) break;
    if (differences(other) < fewest) [source, fewest] = [other, differences(other)];
  }
  return source;
}

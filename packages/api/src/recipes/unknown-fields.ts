/**
 * Carries the stored fields that a schema strips through an update. During a deployment, a process with the older
 * schema would otherwise erase the fields that the newer one has added.
 *
 * The fields stay at their path, or move with their object. An item of an array has no lasting path, and nothing but
 * a symbol survives a spread. So an item with such fields carries one. No other object does, because a symbol upsets
 * code such as `new Headers(object)`.
 */
import { isPlain } from '../common/copy.js';
import type { AddedField } from './added-fields.js';
import type { Path } from './double-transform.js';

/** The stripped fields of one stored object or array, and those of the objects inside it. */
interface Stripped {
  readonly fields: (readonly [name: string, value: unknown])[];
  readonly inner: Map<string, Stripped>;
  /** The object as the schema has returned it. */
  readonly old: unknown;
  /** Whether any field is stripped, at any depth. */
  hasAny: boolean;
}

const ITEM = Symbol('stored item');

type Marked = Partial<Record<typeof ITEM, object>>;

/**
 * Returns a function that lists the fields to add to the JSON of the callback's result. `given` is the callback's copy
 * of `old`.
 */
export function trackUnknownFields(
  stored: unknown,
  old: unknown,
  given: unknown,
): ((result: unknown) => readonly AddedField[]) | undefined {
  if (!hasStrippedField(stored, old)) return undefined;
  const known = new Map<unknown, Stripped>();
  const root = findStripped(stored, old, given, known);

  return (result) => {
    const places: { readonly object: object; readonly path: Path; readonly stripped: Stripped; isOwn: boolean }[] = [];
    const carried = new Set<Stripped>();
    const visit = (object: unknown, path: Path, atPath: () => Stripped | undefined): void => {
      if (typeof object !== 'object' || object === null || 'toJSON' in object) return;
      const own = path.length === 0 ? root : known.get((object as Marked)[ITEM] ?? object);
      const stripped = own ?? atPath();
      if (own !== undefined) carried.add(own);
      if (stripped !== undefined && !Array.isArray(object)) places.push({ object, path, stripped, isOwn: !!own });

      const originalOf = stripped && originalsIn(stripped, Array.isArray(object));
      for (const name of Object.keys(object)) {
        const field: unknown = object[name as keyof object];
        if (typeof field !== 'object') continue;
        visit(field, [...path, name], () => originalOf?.(name, field));
      }
    };
    visit(result, [], () => root);

    const added: AddedField[] = [];
    for (const { object, path, stripped, isOwn } of places) {
      // A new object does not inherit the fields of one that has moved elsewhere.
      if (!isOwn && carried.has(stripped)) continue;
      for (const [name, value] of stripped.fields) {
        if (!Object.hasOwn(object, name)) added.push({ path: [...path, name], value });
      }
    }
    return added;
  };
}

/**
 * Returns a function that finds the original of an unknown object in a field of `parent`. That is an equal object, of
 * which this one is a copy. Outside an array, it is otherwise the object that had the same field.
 */
function originalsIn({ inner }: Stripped, isArray: boolean): (name: string, object: unknown) => Stripped | undefined {
  let unclaimed: Map<string | undefined, Set<Stripped>> | undefined;
  return (name, object) => {
    const atPath = inner.get(name);
    if (!isArray && atPath !== undefined && inner.size === 1) return atPath;

    if (unclaimed === undefined) {
      unclaimed = new Map();
      for (const one of inner.values()) {
        const text = textOf(one.old);
        unclaimed.set(text, (unclaimed.get(text) ?? new Set<Stripped>()).add(one));
      }
    }
    const equal = unclaimed.get(textOf(object)) ?? new Set();
    const [original] = atPath !== undefined && equal.has(atPath) ? [atPath] : equal;
    if (original !== undefined) equal.delete(original);
    return original ?? (isArray ? undefined : atPath);
  };
}

/** Returns undefined for a schema's output that JSON cannot represent. No result can equal such an output. */
function textOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return undefined;
  }
}

function hasStrippedField(stored: unknown, old: unknown): boolean {
  if (typeof stored !== 'object') return false;
  if (Array.isArray(stored) && Array.isArray(old)) {
    return stored.some((item, at) => hasStrippedField(item, old[at] ?? old[0]));
  }
  if (!isPlain(stored) || !isPlain(old)) return false;
  return Object.keys(stored).some((name) => !Object.hasOwn(old, name) || hasStrippedField(stored[name], old[name]));
}

/** Adds the objects of `given` to `known`. Returns undefined for other values. */
function findStripped(
  stored: unknown,
  old: unknown,
  given: unknown,
  known: Map<unknown, Stripped>,
): Stripped | undefined {
  const stripped: Stripped = { fields: [], inner: new Map(), old, hasAny: false };
  const descend = (name: string | number, field: unknown): Stripped | undefined => {
    const inner = findStripped(field, (old as never)[name], (given as never)[name], known);
    if (inner !== undefined) stripped.inner.set(String(name), inner);
    stripped.hasAny ||= inner?.hasAny === true;
    return inner;
  };

  if (Array.isArray(stored) && Array.isArray(old) && Array.isArray(given) && hasStrippedField(stored, old)) {
    for (const [at, item] of given.entries()) {
      const inner = descend(at, sourceOf(item, stored, at));
      // The mark is an empty object, so that a log of the item does not show the stripped fields.
      if (inner?.hasAny === true && isPlain(item)) known.set(((item as Marked)[ITEM] = {}), inner);
    }
  } else if (isPlain(stored) && isPlain(old) && isPlain(given)) {
    for (const name of Object.keys(stored)) {
      if (!Object.hasOwn(old, name)) stripped.fields.push([name, stored[name]]);
      else if (typeof stored[name] === 'object') descend(name, stored[name]);
    }
  } else return undefined;

  known.set(given, stripped);
  stripped.hasAny ||= stripped.fields.length > 0;
  return stripped;
}

/** Returns the stored item that is most like an item of the output, because a schema may sort or filter an array. */
function sourceOf(item: unknown, stored: readonly unknown[], at: number): unknown {
  if (!isPlain(item)) return stored[at];
  const differences = (other: unknown): number => {
    if (!isPlain(other)) return Infinity;
    let count = 0;
    for (const name in item) {
      // A field that the schema has converted differs in every item.
      const isComparable = typeof item[name] !== 'object' && typeof item[name] === typeof other[name];
      if (isComparable && other[name] !== item[name]) count += 1;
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

/** Finds the fields that an update() callback left untouched, by comparing its result with a snapshot of its argument. */
import { isPlain } from '../common/copy.js';
import { tagOf } from '../common/json.js';

type Fields = Record<string, unknown>;

/** A snapshot of the value passed to the update() callback, or of a field or element nested in that value. */
interface Origin {
  /** The stored JSON for this value. Undefined if the value came from a schema default or from the initial value. */
  readonly stored: unknown;
  readonly fingerprint: string;
  /** Snapshots of the value's fields or elements. Undefined if the value is compared as a whole. */
  readonly parts: ReadonlyMap<string, Origin> | undefined;
}

/** A field of the draft that the callback did not change. */
export interface Untouched extends Pick<Origin, 'stored' | 'fingerprint'> {
  readonly path: readonly string[];
  /** The value that the callback returned for the field. */
  readonly returned: unknown;
}

/** A writable copy of the callback's result. All paths start with `value`. */
export interface Draft {
  value: unknown;
  readonly untouched: Untouched[];
  /** Stored fields that the schema stripped, so that the callback never saw them. */
  readonly hidden: Pick<Untouched, 'path' | 'stored'>[];
}

/** Whether JSON serializes the value field by field, or element by element. */
export function hasParts(value: unknown): value is Fields {
  if (tagOf(value) !== 'Object') return Array.isArray(value);
  return (
    typeof (value as Fields)['toJSON'] !== 'function' && (isPlain(value) || Object.keys(value as Fields).length > 0)
  );
}

export function partOf(value: unknown, name: string): unknown {
  return hasParts(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** Returns a string that is equal for values with equal content, including values that JSON cannot represent. */
export function fingerprintOf(value: unknown, ancestors: readonly unknown[] = []): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value)}`;
  if (ancestors.includes(value)) return 'cycle';
  const inner = (part: unknown): string => fingerprintOf(part, [...ancestors, value]);
  if ('toJSON' in value && typeof value.toJSON === 'function') return `${tagOf(value)}(${inner(value.toJSON())})`;
  if (value instanceof Map || value instanceof Set) return `${tagOf(value)}(${inner([...value])})`;
  const fields = Object.entries(value).map(([name, part]) => `${JSON.stringify(name)}:${inner(part)}`);
  return `${hasParts(value) ? tagOf(value) : (value as { toString(): string }).toString()}(${fields.toSorted().join()})`;
}

export class Origins {
  /** Maps each original object to its snapshot, so that objects are recognized even after the callback moves or mutates them. */
  readonly #byObject = new Map<unknown, Origin>();
  readonly #root: Origin;

  /** Takes a snapshot of `old`. Must run before the update() callback, which may mutate `old`. */
  constructor(stored: unknown, old: unknown) {
    this.#root = this.#snapshot(stored, old, []);
  }

  draftOf(result: unknown): Draft {
    const draft: Draft = { value: undefined, untouched: [], hidden: [] };
    draft.value = this.#trace(result, this.#root, ['value'], { draft, ancestors: [] });
    return draft;
  }

  #snapshot(stored: unknown, value: unknown, ancestors: readonly unknown[]): Origin {
    const isAligned = Array.isArray(value)
      ? Array.isArray(stored) && stored.length === value.length
      : stored === undefined || isPlain(stored);
    const snapshot = ([name, part]: [string, unknown]): [string, Origin] => [
      name,
      this.#snapshot(partOf(stored, name), part, [...ancestors, value]),
    ];
    const isSplit = hasParts(value) && isAligned && !ancestors.includes(value);
    const parts = isSplit ? new Map(Object.entries(value).map(snapshot)) : undefined;
    const origin = { stored, fingerprint: fingerprintOf(value), parts };
    if (typeof value === 'object' && value !== null) this.#byObject.set(value, origin);
    return origin;
  }

  #trace(value: unknown, guess: Origin | undefined, path: readonly string[], { draft, ancestors }: Walk): unknown {
    const origin = this.#byObject.get(value) ?? guess;
    if (origin !== undefined && isAtomic(origin, path.length === 1) && origin.fingerprint === fingerprintOf(value)) {
      draft.untouched.push({ ...origin, path, returned: value });
      return value;
    }
    if (!hasParts(value) || ancestors.includes(value)) return value;
    const trace = (name: string, from: Origin | undefined): unknown =>
      this.#trace(value[name], from, [...path, name], { draft, ancestors: [...ancestors, value] });
    if (Array.isArray(value)) {
      const before = Array.isArray(origin?.stored) ? [...(origin.parts?.values() ?? [])] : [];
      return this.#match(value, before).map((from, index) => trace(String(index), from));
    }
    for (const [name, stored] of Object.entries(isPlain(origin?.stored) ? origin.stored : {})) {
      const isHidden = origin?.parts?.has(name) === false && !Object.hasOwn(value, name);
      if (isHidden) draft.hidden.push({ path: [...path, name], stored });
    }
    return Object.fromEntries(Object.keys(value).map((name) => [name, trace(name, origin?.parts?.get(name))]));
  }

  /** Matches updated array elements to the original elements: by identity, then by equal content, then by the most fields in common. */
  #match(elements: readonly unknown[], before: readonly Origin[]): readonly (Origin | undefined)[] {
    const free = new Set(before);
    const claim = (origin: Origin | undefined): Origin | undefined => {
      if (origin !== undefined) free.delete(origin);
      return origin;
    };
    const same = elements.map((element) => claim(this.#byObject.get(element)));
    const byContent = indexOf([...free].toReversed(), ({ fingerprint }) => [fingerprint]);
    const equal = elements.map((element, index) => same[index] ?? claim(byContent.get(fingerprintOf(element))?.pop()));
    const byField = indexOf([...free], fieldsOf);
    return elements.map((element, index) => {
      if (equal[index] !== undefined || !hasParts(element)) return equal[index];
      const fields = new Set(Object.entries(element).map(([name, part]) => `${name}=${fingerprintOf(part)}`));
      const shared = (origin: Origin): number => fieldsOf(origin).filter((field) => fields.has(field)).length;
      // To keep the search linear, consider only the original element at the same index and elements that share a unique field value.
      const inPlace = elements.length === before.length ? before.slice(index, index + 1) : [];
      const unique = [...fields].map((field) => byField.get(field) ?? []).filter(({ length }) => length === 1);
      const candidates = [...inPlace, ...unique.flat()].filter((origin) => free.has(origin) && shared(origin) > 0);
      return claim(candidates.toSorted((one, other) => shared(other) - shared(one))[0]);
    });
  }
}

interface Walk {
  readonly draft: Draft;
  readonly ancestors: readonly unknown[];
}

/** Whether an unchanged value must be restored as a whole, because its fields may not map one-to-one to the stored fields. */
function isAtomic({ stored, parts }: Origin, isRoot: boolean): boolean {
  if (parts === undefined) return true;
  if (!hasParts(stored)) return !isRoot;
  // If the schema both removed and added fields, it may have renamed them.
  return (
    Object.keys(stored).some((name) => !parts.has(name)) &&
    [...parts.values()].some((part) => part.stored === undefined)
  );
}

function fieldsOf({ parts }: Origin): readonly string[] {
  return Array.from(parts ?? [], ([name, { fingerprint }]) => `${name}=${fingerprint}`);
}

function indexOf(origins: readonly Origin[], keysOf: (origin: Origin) => readonly string[]): Map<string, Origin[]> {
  const index = new Map<string, Origin[]>();
  for (const origin of origins) {
    for (const key of keysOf(origin)) {
      if (!index.has(key)) index.set(key, []);
      index.get(key)?.push(origin);
    }
  }
  return index;
}

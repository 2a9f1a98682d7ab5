/**
 * A write stores the fields that the schema reads: those that the caller passes, and the schema's defaults.
 *
 * Standard Schema lists no fields, so the schema runs a second time, on proxies of the input that record the names it
 * asks for. If it asks for a missing field that its first output has, that field is a default, and the proxy supplies
 * it. So the second run also shows how the stored value will be read.
 */
import { invalid, type StoreError } from '../../common/errors.js';
import { copyOfJson, jsonFormOf } from '../../common/json.js';
import { sourcesOf } from './pairing.js';
import { pathOf, type SchemaRun } from './schema.js';
import { type Container, describePath, isContainer, type Path, snapshotOf } from './snapshots.js';

/** Says which parts of the JSON must stay as they are. A part without a name is a whole object or array. */
export type IsSettled = (holder: Container, name?: string) => boolean;

/**
 * Adds the defaults to parsed JSON, and removes the fields that the schema strips. `first` is the schema's run on it.
 * Rejects a default that would not be read as it was filled in.
 */
export async function toStoredForm(json: unknown, first: SchemaRun, isSettled: IsSettled = () => false): Promise<void> {
  if (!isContainer(json)) return;
  const watch = new Watch(isSettled);
  const input = watch.wrap(json, first.output, []);
  if (watch.spies.length === 0) return;

  const second = await first.trial(input);
  watch.isRunning = false;
  const { spies, defaults, unserializable } = watch;
  if (unserializable.length > 0) throw unstorable(unserializable);
  if (second.issues !== undefined) {
    // A schema that has got no default can only have refused a proxy, as structuredClone() does. It reads all fields.
    if (defaults.length === 0) return;
    const refused = second.issues.map((issue) => `${describePath(pathOf(issue))}.`);
    const named = defaults.filter((path) => refused.some((text) => text.startsWith(`${describePath(path)}.`)));
    throw unstorable(named.length > 0 ? named : defaults);
  }

  if (spies.some((spy) => spy.unreadNames().length > 0)) {
    // The snapshot lists the fields of each object that the schema has passed on.
    snapshotOf(second.value);
    for (const spy of spies) for (const name of spy.unreadNames()) delete spy.given[name];
  }
  if (defaults.length === 0) return;
  const misread = spies.flatMap((spy) => spy.misreadIn(second.value));
  if (misread.length === 0) return;
  const texts = new Set(misread.map(describePath));
  const named = defaults.filter((path) => texts.has(describePath(path)));
  throw unstorable(named.length > 0 ? named : defaults);
}

function unstorable(paths: readonly Path[]): StoreError {
  return invalid(
    `the default of ${paths.slice(0, 3).map(describePath).join(', ')} cannot be stored, because the value would then ` +
      'be read differently: pass the field yourself, or let the schema accept the JSON of its default unchanged, as ' +
      "Zod's z.coerce.date().default(…) does",
  );
}

/** The second run's input. */
class Watch {
  readonly spies: Spy[] = [];
  /** The paths of the defaults in the output. */
  readonly defaults: Path[] = [];
  readonly unserializable: Path[] = [];
  readonly isSettled: IsSettled;
  isRunning = true;

  constructor(isSettled: IsSettled) {
    this.isSettled = isSettled;
  }

  /** Returns a copy of a part of the input. `output` is the first run's output for it, which lies at `path`. */
  wrap(given: unknown, output: unknown, path: Path): unknown {
    if (!isContainer(given) || this.isSettled(given)) return copyOfJson(given);
    if (Array.isArray(given)) return this.#wrapItems(given, Array.isArray(output) ? output : [], path);

    const spy = new Spy(this, given, output, path);
    this.spies.push(spy);
    const copy = { ...given };
    for (const name in copy) {
      if (typeof copy[name] === 'object') copy[name] = this.wrap(copy[name], partOf(output, name), [...path, name]);
    }
    return new Proxy(copy, spy);
  }

  #wrapItems(given: readonly unknown[], output: readonly unknown[], path: Path): unknown[] {
    if (!given.some(isContainer)) return [...given];
    const { indexes } = sourcesOf(output, given);
    const places: string[] = [];
    for (const [at, source] of indexes.entries()) if (source !== undefined) places[source] = String(at);
    // No output has the place of an item that the schema has filtered out.
    return given.map((item, source) => {
      const place = places[source] ?? 'filtered';
      return this.wrap(item, partOf(output, place), [...path, place]);
    });
  }
}

/** Records what the schema asks of one object of its input. */
class Spy implements ProxyHandler<Container> {
  readonly given: Container;
  readonly #watch: Watch;
  readonly #output: unknown;
  readonly #path: Path;
  readonly #asked = new Set<string>();
  #isListed = false;

  constructor(watch: Watch, given: Container, output: unknown, path: Path) {
    this.#watch = watch;
    this.given = given;
    this.#output = output;
    this.#path = path;
  }

  get(copy: Container, name: string | symbol): unknown {
    this.#ask(copy, name);
    return copy[name as string];
  }

  has(copy: Container, name: string | symbol): boolean {
    this.#ask(copy, name);
    return name in copy;
  }

  getOwnPropertyDescriptor(copy: Container, name: string | symbol): PropertyDescriptor | undefined {
    this.#ask(copy, name);
    return Object.getOwnPropertyDescriptor(copy, name);
  }

  ownKeys(copy: Container): (string | symbol)[] {
    this.#isListed = true;
    return Reflect.ownKeys(copy);
  }

  /** A schema that lists an object reads all of it, and one that asks nothing of it may have passed it on. */
  unreadNames(): readonly string[] {
    if (this.#isListed || this.#asked.size === 0) return [];
    return Object.keys(this.given).filter((name) => !this.#asked.has(name) && !this.#watch.isSettled(this.given, name));
  }

  /** Returns the fields that only one of the two runs has returned as they are stored. */
  misreadIn(second: unknown): readonly Path[] {
    const output = this.#path.reduce(partOf, second);
    const isMisread = (name: string): boolean => {
      const [before, after, stored] = [partOf(this.#output, name), partOf(output, name), this.given[name]];
      return before !== after && (typeof before !== typeof after || shows(before, stored) !== shows(after, stored));
    };
    return Object.keys(this.given)
      .filter(isMisread)
      .map((name) => [...this.#path, name]);
  }

  #ask(copy: Container, name: string | symbol): void {
    // A library looks for `then` or `constructor` in any value, to learn its type.
    if (typeof name === 'symbol' || !this.#watch.isRunning) return;
    const isGiven = Object.hasOwn(this.given, name);
    if (!isGiven && name in Promise.prototype) return;
    if (!this.#isListed) this.#asked.add(name);
    if (isGiven || Object.hasOwn(copy, name)) return;

    // `null` is the same at each read, and `optional().transform((text) => text ?? null)` would refuse it as input.
    const filled = partOf(this.#output, name);
    if (filled === undefined || filled === null || typeof filled === 'function') return;
    if (this.#watch.isSettled(this.given, name) || this.#watch.unserializable.length > 0) return;

    const path = [...this.#path, name];
    this.#watch.defaults.push(path);
    try {
      this.given[name] = jsonFormOf(name, filled);
    } catch {
      return void this.#watch.unserializable.push(path);
    }
    copy[name] = this.#watch.wrap(this.given[name], filled, path);
  }
}

/** An output may be an instance of a class, with getters. */
function partOf(output: unknown, name: string): unknown {
  return isContainer(output) ? output[name] : undefined;
}

/** Whether an output is the stored JSON. The fields of an object do not count, because it has a spy of its own. */
function shows(output: unknown, stored: unknown): boolean {
  if (!isContainer(stored)) return snapshotOf(output) === stored;
  if (!Array.isArray(stored)) return isContainer(output);
  return (
    Array.isArray(output) && output.length === stored.length && stored.every((item, at) => shows(output[at], item))
  );
}

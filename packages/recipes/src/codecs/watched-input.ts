/** Records which fields a schema reads. Standard Schema does not list them, so the schema gets proxies of its input. */
import { type Container, isContainer, snapshotOf } from './snapshots.js';

/** The reads that a schema has made of one object of its input. */
export class Questions implements ProxyHandler<Container> {
  /** How often the schema has got each field. A field that it has only looked for has 0. */
  readonly reads: Map<string, number> = new Map();
  /** The names that it has asked for in vain. */
  readonly missing: Set<string> = new Set();
  isListed = false;
  /** Whether the object was listed after the run, as a part of the output. */
  isReturned = false;
  readonly #input: WatchedInput;

  constructor(input: WatchedInput) {
    this.#input = input;
  }

  get(copy: Container, name: string | symbol): unknown {
    this.#note(copy, name, 1);
    return copy[name as string];
  }

  has(copy: Container, name: string | symbol): boolean {
    this.#note(copy, name, 0);
    return name in copy;
  }

  getOwnPropertyDescriptor(copy: Container, name: string | symbol): PropertyDescriptor | undefined {
    this.#note(copy, name, 0);
    return Object.getOwnPropertyDescriptor(copy, name);
  }

  /** Without this trap, an assignment would count as a question. */
  set(copy: Container, name: string | symbol, value: unknown): boolean {
    return Reflect.set(copy, name, value);
  }

  ownKeys(copy: Container): (string | symbol)[] {
    this[this.#input.hasEnded ? 'isReturned' : 'isListed'] = true;
    return Reflect.ownKeys(copy);
  }

  #note(copy: Container, name: string | symbol, count: number): void {
    if (typeof name === 'symbol' || this.#input.hasEnded) return;
    if (Object.hasOwn(copy, name)) this.reads.set(name, (this.reads.get(name) ?? 0) + count);
    // A library looks for `then` or `constructor` in any value, to learn its type.
    else if (!(name in Promise.prototype)) this.missing.add(name);
  }
}

export class WatchedInput {
  /** The input for the schema. */
  readonly proxy: unknown;
  /** The questions to each object of the JSON. */
  readonly questions: Map<Container, Questions> = new Map();
  /** Set this once the schema has returned, because its output may hold the proxies. */
  hasEnded = false;

  constructor(json: unknown) {
    this.proxy = this.#wrap(json);
  }

  /**
   * Returns the fields that the schema has neither read nor returned. One that lists an object reads all of it, and one
   * that asks nothing of it may have passed it on.
   */
  unread(output: unknown): readonly (readonly [Container, string])[] {
    const find = (): (readonly [Container, string])[] => {
      const found: (readonly [Container, string])[] = [];
      for (const [object, { reads, missing, isListed, isReturned }] of this.questions) {
        if (isListed || isReturned || reads.size + missing.size === 0) continue;
        for (const name in object) if (!reads.has(name) && !missing.has(name)) found.push([object, name]);
      }
      return found;
    };
    if (find().length === 0) return [];
    // The snapshot lists each object that the output holds.
    snapshotOf(output);
    return find();
  }

  #wrap(json: unknown): unknown {
    if (!isContainer(json)) return json;
    if (Array.isArray(json)) return json.map((item) => this.#wrap(item));
    const [copy, questions] = [{ ...json }, new Questions(this)];
    this.questions.set(json, questions);
    for (const name in copy) if (typeof copy[name] === 'object') copy[name] = this.#wrap(copy[name]);
    return new Proxy(copy, questions);
  }
}

/** Finds out which fields a schema asks its input for. Standard Schema does not list them. */
import { type AddedField, nameOf } from './added-fields.js';

export class InputSpy {
  /** The input, with a proxy for each object that lacks fields. */
  readonly input: object;
  readonly asked: Set<AddedField> = new Set();
  /** The names that were read in those objects. */
  readonly read: Set<string | symbol> = new Set();
  /** Whether the schema has listed the names of such an object, as it does to copy it. */
  hasListed: boolean = false;
  readonly #supplies: boolean;

  /** With `supplies`, a schema that asks for a missing field gets its value. */
  constructor(input: unknown, missing: readonly AddedField[], supplies: boolean) {
    this.#supplies = supplies;
    this.input = this.#wrap(input, missing, 0);
  }

  #wrap(input: unknown, fields: readonly AddedField[], depth: number): object {
    const holder = input as Record<string | symbol, unknown>;
    const own: AddedField[] = [];
    const inner = new Map<string, AddedField[]>();
    for (const field of fields) {
      const name = field.path[depth] as string;
      if (field.path.length === depth + 1) own.push(field);
      else if (inner.has(name)) inner.get(name)?.push(field);
      else inner.set(name, [field]);
    }
    for (const [name, below] of inner) holder[name] = this.#wrap(holder[name], below, depth + 1);
    if (own.length === 0) return holder;

    // The proxy lists none of the missing fields, so that a loose schema does not pass them on.
    const ask = (name: string | symbol): PropertyDescriptor | undefined => {
      const field = own.find((one) => nameOf(one) === name);
      if (field !== undefined) this.asked.add(field);
      return field && this.#supplies ? { value: field.value, configurable: true } : undefined;
    };
    return new Proxy(holder, {
      get: (_, name) => {
        this.read.add(name);
        return name in holder ? holder[name] : ask(name)?.value;
      },
      ownKeys: () => {
        this.hasListed = true;
        return Reflect.ownKeys(holder);
      },
      has: (_, name) => name in holder || ask(name) !== undefined,
      getOwnPropertyDescriptor: (_, name) => Object.getOwnPropertyDescriptor(holder, name) ?? ask(name),
    });
  }
}

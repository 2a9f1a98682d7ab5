/** Finds out which fields a schema asks its input for. Standard Schema does not list them. */
import { copyOfJson } from '../common/json.js';
import { type AddedField, type Checked, nameOf, REFUSED } from './added-fields.js';

export interface SpiedRun {
  readonly output: unknown;
  readonly isAsync: boolean;
  readonly asked: ReadonlySet<AddedField>;
  /** The fields whose object the schema has asked for any name. It passes other objects on as they are. */
  readonly opened: ReadonlySet<AddedField>;
  /** Whether the schema has listed the names of an object with such fields. It may then ask a copy instead. */
  readonly hasListed: boolean;
}

/** Runs the schema with a proxy for each object that has or lacks one of the fields. */
export async function spyOn({ input, run }: Checked, watched: readonly AddedField[]): Promise<SpiedRun> {
  const asked = new Set<AddedField>();
  const opened = new Set<AddedField>();
  let hasListed = false;

  const wrap = (object: unknown, fields: readonly AddedField[], depth: number): object => {
    const holder = object as Record<string | symbol, unknown>;
    const own: AddedField[] = [];
    const inner = new Map<string, AddedField[]>();
    for (const field of fields) {
      const name = field.path[depth] as string;
      if (field.path.length === depth + 1) own.push(field);
      else if (inner.has(name)) inner.get(name)?.push(field);
      else inner.set(name, [field]);
    }
    for (const [name, below] of inner) holder[name] = wrap(holder[name], below, depth + 1);
    if (own.length === 0) return holder;

    const ask = (name: string | symbol): Record<string | symbol, unknown> => {
      const field = own.find((one) => nameOf(one) === name);
      if (field !== undefined) asked.add(field);
      // A library looks for `then` or `constructor` in any value, to learn its type.
      if (!(name in Promise.prototype) && !opened.has(own[0] as AddedField)) for (const one of own) opened.add(one);
      return holder;
    };
    return new Proxy(holder, {
      get: (_, name) => ask(name)[name],
      ownKeys: () => {
        hasListed = true;
        return Reflect.ownKeys(holder);
      },
      has: (_, name) => name in ask(name),
      getOwnPropertyDescriptor: (_, name) => Object.getOwnPropertyDescriptor(ask(name), name),
    });
  };

  const running = run(wrap(copyOfJson(input), watched, 0));
  const isAsync = running instanceof Promise;
  const output = isAsync ? await running : running;
  if (output !== REFUSED) return { output, isAsync, asked, opened, hasListed };
  // structuredClone() refuses a proxy.
  return { output: await run(copyOfJson(input)), isAsync, asked, opened, hasListed: true };
}

/**
 * Type tests: calls that must compile, and calls that must not. This file never runs, but is compiled twice:
 * - by the build, with the repository's settings;
 * - by types.slow.test.ts, without exactOptionalPropertyTypes, because most programs do not enable that option.
 */
import type { Kv, Member, RangeOptions } from '../src/index.js';

interface User {
  readonly id?: string;
  readonly prefix: string | undefined;
  readonly name: string;
}

export async function compiles({ kv }: Member, user: User, options: RangeOptions): Promise<void> {
  await kv.range();
  await kv.range({ limit: 5, consistency: 'serializable' });
  await kv.range(options);
  await kv.range({ ...options, keysOnly: true });
  await kv.range({ from: 'a', to: 'b' });
  await kv.range(user.id === undefined ? {} : { prefix: user.id });
  const given: Parameters<Kv['range']>[0] = { limit: 5 };
  await kv.range(given);
  const list: (options: { readonly prefix: string }) => Promise<unknown> = kv.range.bind(kv);
  await list({ prefix: 'a' });
  const fake: Pick<Kv, 'range'> = { range: async () => await kv.range() };
  await fake.range({ prefix: 'a' });
}

export async function doesNotCompile({ kv }: Member, user: User): Promise<void> {
  // @ts-expect-error it may be undefined
  await kv.delete(user.id);
  // @ts-expect-error it may be undefined
  await kv.put('a', user.id);
  // @ts-expect-error it may be undefined
  await kv.range({ prefix: user.prefix });
  // @ts-expect-error it may be undefined
  await kv.range({ prefix: user.id, limit: 5 });
  // @ts-expect-error it may be undefined
  await kv.range({ from: 'a', to: user.id });
  // @ts-expect-error two selections
  await kv.range({ prefix: 'a', from: 'b' });
  // @ts-expect-error a misspelt option
  await kv.range({ prefix: 'a', limt: 5 });
  // @ts-expect-error a controller is not a signal
  await kv.get('a', { signal: new AbortController() });
}

/**
 * Type tests: examples of client code that must compile, and examples that must not. Nothing here runs.
 *
 * The normal build compiles this file with exactOptionalPropertyTypes. types.slow.test.ts compiles the file again
 * without that option, because most users leave it off.
 */
import { type ClientStore, type KeySelection, op, type RangeOptions, type WatchOptions, when } from '@quorate/client';

interface User {
  readonly id?: string;
  readonly prefix: string | undefined;
  readonly name: string;
}

interface Follow extends WatchOptions {
  readonly label: string;
}

export async function compiles(
  store: ClientStore,
  user: User,
  options: RangeOptions,
  keys: KeySelection,
): Promise<void> {
  const { kv } = store;
  await kv.range();
  await kv.range({ limit: 5, sort: { by: 'mod', descending: true } });
  await kv.range(options);
  await kv.range({ ...options, countOnly: true });
  await kv.range(user.id === undefined ? {} : { prefix: user.id });
  for await (const _ of kv.scan({ from: 'a', to: 'b', pageKeys: 5 }));
  await kv.deleteRange(keys);
  await kv.deleteRange({ ...keys, previous: true });
  await kv.deleteRange({ prefix: '' });
  await kv.deleteRange({ from: 'a' });
  await kv.deleteRange(user.id === undefined ? { key: user.name } : { prefix: user.id });
  const follow: Follow = { label: 'x', prefix: 'a', startRevision: 5 };
  store.watch({ prefix: follow.label });
  store.watch();
  const given: Parameters<ClientStore['kv']['range']>[0] = { limit: 5 };
  await kv.range(given);
  const erase: (options: { readonly prefix: string }) => Promise<unknown> = kv.deleteRange.bind(kv);
  await erase({ prefix: 'a' });
  const fake: Pick<ClientStore['kv'], 'range'> = { range: async () => await kv.range() };
  await fake.range({ prefix: 'a' });
  const either: string | KeySelection = user.id ?? { prefix: 'a' };
  await kv
    .txn()
    .when(when.value('a', '=', 'b'), when.version({ prefix: 'a' }, '>', 0), when.absent(user.name))
    .do(op.delete(keys), op.delete(either), op.range(), op.range({ prefix: 'a', limit: 1 }))
    .commit();
}

export async function doesNotCompile(store: ClientStore, user: User): Promise<void> {
  const { kv } = store;
  // @ts-expect-error it may be undefined
  await kv.delete(user.id);
  // @ts-expect-error it may be undefined
  await kv.get(user.id);
  // @ts-expect-error it may be undefined
  await kv.put('a', user.id);
  // @ts-expect-error no key is named
  await kv.deleteRange({});
  // @ts-expect-error no key is named
  await kv.deleteRange({ previous: true });
  // @ts-expect-error a string is one key, which delete() takes
  await kv.deleteRange('d/');
  // @ts-expect-error it may be undefined
  await kv.deleteRange({ prefix: user.prefix });
  // @ts-expect-error it may be undefined
  await kv.deleteRange({ key: user.id });
  // @ts-expect-error an undefined end would delete every key from 'a' on
  await kv.deleteRange({ from: 'a', to: user.id });
  // @ts-expect-error two selections
  await kv.deleteRange({ key: 'a', prefix: 'b' });
  // @ts-expect-error a misspelt option
  await kv.deleteRange({ key: 'a', prevous: true });
  // @ts-expect-error it may be undefined
  await kv.range({ prefix: user.prefix });
  // @ts-expect-error it may be undefined
  await kv.range({ prefix: user.id, limit: 5 });
  // @ts-expect-error two selections
  await kv.range({ prefix: 'a', from: 'b' });
  // @ts-expect-error a misspelt option
  await kv.range({ prefix: 'a', limt: 5 });
  // @ts-expect-error it may be undefined
  kv.scan({ prefix: user.prefix });
  // @ts-expect-error it may be undefined
  store.watch({ key: user.id });
  // @ts-expect-error it may be undefined
  op.range({ prefix: user.prefix });
  // @ts-expect-error a number is not a key
  op.delete(5);
  // @ts-expect-error no key is named
  op.delete({});
  // @ts-expect-error it may be undefined
  op.delete({ prefix: user.prefix });
  // @ts-expect-error it may be undefined
  when.value({ prefix: user.prefix }, '=', 'a');
  // @ts-expect-error no such comparison
  when.value('a', '!==', 'x');
  // @ts-expect-error a controller is not a signal
  await kv.get('a', { signal: new AbortController() });
  // @ts-expect-error it may be undefined
  const selection: KeySelection = { prefix: user.prefix };
  await kv.deleteRange(selection);
}

/** Tests that update() keeps as stored what its function leaves unchanged. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';
import { euros, n, oneWay, random, updated } from './setup.js';

test('an update through a schema that converts one way is refused', async () => {
  // The second schema reads 25 as 0, and 0 as 0, so the result alone would pass.
  for (const price of [euros, n.transform((cents) => Math.round(cents / 100))]) {
    await assert.rejects(
      updated(z.object({ price }), { price: 2000 }, (old) => ({ price: old.price + 5 })),
      oneWay('price'),
    );
  }
});

test('an update stores the defaults that it returns, also those of an unchanged list', async () => {
  await using store = testStore();
  const user = store.value('user', z.object({ n, token: random, list: z.array(z.object({ id: random })) }));
  await store.kv.put('user', '{"n":1,"list":[{"newer":2}],"newer":1}');
  const written = await user.update((old) => ({ ...old, n: 2 }));
  assert.deepEqual(await user.get(), written);
  assert.deepEqual(await store.value('user').json().get(), {
    ...written,
    list: [{ ...written.list[0], newer: 2 }],
    newer: 1,
  });
});

test('an unchanged field keeps its stored form and its position', async () => {
  const schema = z.object({
    n,
    plan: z.enum(['free']).catch('free'),
    tier: z.enum(['low']).optional().catch(undefined),
    kinds: z.array(z.string()).transform((all) => all.filter((kind) => kind === 'known')),
  });
  const old = { kinds: ['newer', 'known'], newer: 1, tier: 'high', plan: 'gold', n: 1 };
  assert.equal(
    JSON.stringify(await updated(schema, old, (read) => ({ ...read, n: 2 }))),
    JSON.stringify({ ...old, n: 2 }),
  );
});

test('an item with a blank default may move', async () => {
  const sites = z.array(z.object({ n, url: z.url().default('') }));
  assert.deepEqual(await updated(sites, [{ n: 1, url: 'https://example.com' }, { n: 2 }], (old) => old.slice(1)), [
    { n: 2 },
  ]);
  await assert.rejects(
    updated(z.object({ n: n.min(1).default(5) }), { n: 1 }, () => ({ n: 0 })),
    /n: Too small/,
  );
});

test('a default object that the function changes is stored whole', async () => {
  const schema = z.object({
    prefs: z.object({ theme: z.string(), n }).default({ theme: 'light', n: 1 }),
  });
  assert.deepEqual(await updated(schema, {}, (old) => ({ ...old, prefs: { ...old.prefs, n: 2 } })), {
    prefs: { theme: 'light', n: 2 },
  });
});

test('a computed field is not stored, and follows the field from which it is computed', async () => {
  const schema = z.object({ box: z.string() }).transform((old) => ({ ...old, plain: atob(old.box) }));
  assert.deepEqual(await updated(schema, { box: 'YQ==', newer: 1 }, (old) => ({ ...old, box: 'Yg==' })), {
    box: 'Yg==',
    newer: 1,
  });
});

test('a change inside an instance of a class, or of a Date, is stored', async () => {
  class User {
    name = '';
  }
  const schema = z.object({
    user: z.object({ name: z.string() }).transform((old) => Object.assign(new User(), old)),
    at: z.coerce.date(),
  });
  const result = await updated(schema, { user: { name: 'a', newer: 1 }, at: '1970-01-02' }, (old) => {
    old.user.name = 'b';
    old.at.setTime(0);
    return old;
  });
  assert.deepEqual(result, { user: { name: 'b', newer: 1 }, at: new Date(0).toISOString() });
});

test('an old record keeps its fields if they can stay beside the change, and is replaced otherwise', async () => {
  const names = z.object({ first: z.string(), last: z.string().default('') });
  const union = z.union([
    names,
    z.object({ name: z.string() }).transform(({ name }) => ({ first: name.split(' ')[0], last: name.split(' ')[1] })),
  ]);
  assert.deepEqual(await updated(union, { name: 'Ada L' }, (read) => ({ ...read, first: 'A' })), {
    name: 'Ada L',
    first: 'A',
    last: 'L',
  });

  const converting = z.preprocess(
    (old: { v?: number; cents: number }) => (old.v ? old : { ...old, v: 2, cents: old.cents * 100 }),
    z.object({ v: n, cents: n, calls: n }),
  );
  assert.deepEqual(await updated(converting, { cents: 5, calls: 0 }, (read) => ({ ...read, calls: 1 })), {
    v: 2,
    cents: 500,
    calls: 1,
  });
});

test('the runs of a schema in an update do not grow with the record', async () => {
  let runs = 0;
  const migrate = ({ name, ...old }: { name?: string }): object => (++runs && name ? { ...old, title: name } : old);
  const list = z.preprocess(
    migrate,
    z.object({ title: z.string(), mails: z.record(z.string(), z.string().toLowerCase()) }),
  );
  const mails = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`user${at}`, `User${at}@example.com`]));
  const result = await updated(list, { name: 'News', mails }, (old) => ({ ...old, title: 'Weekly' }));
  assert.ok(runs <= 6, `${runs} runs`);
  assert.equal(list.parse(result).title, 'Weekly');
});

test('a repeated update returns its first result', async () => {
  await using store = testStore();
  for (const padding of ['', 'é'.repeat(5000)]) {
    const invoice = store.value(`invoice${padding.length}`).json({ initial: { last: 0, padding: `€${padding}` } });
    const take = (once: string) => invoice.update((old) => ({ ...old, last: old.last + 1 }), { once });
    const [first, twin] = await Promise.all([take('A'), take('A')]);
    const revision = (await invoice.put(await take('B'))).revision;
    assert.deepEqual([first.last, twin, await take('A')], [1, first, first]);
    await store.kv.compact(revision);
    if (padding === '') assert.deepEqual(await take('A'), first);
    else await assert.rejects(take('A'), { code: 'compacted', message: /already applied/ });
  }
});

test('unknown fields stay at their path, and the callback does not see them', async () => {
  const schema = z.object({ stats: z.object({ n }) });
  const result = await updated(schema, { stats: { n: 1, last: 5 }, newer: [1] }, (old) => {
    assert.equal(JSON.stringify(old), '{"stats":{"n":1}}');
    return { stats: { n: 2 } };
  });
  assert.deepEqual(result, { stats: { n: 2, last: 5 }, newer: [1] });
});

test('unknown fields stay with their item when the callback or the schema reorders an array', async () => {
  const items = z.array(z.object({ n }));
  const list = [3, 1, 2].map((one) => ({ n: one, note: one }));
  const changed = await updated(items, list, (old) => [{ n: 9 }, ...old.slice(1).map((one) => ({ ...one, n: 0 }))]);
  assert.deepEqual(changed, [{ n: 9 }, { n: 0, note: 1 }, { n: 0, note: 2 }]);

  const sorted = items.transform((all) => all.toSorted((a, b) => a.n - b.n));
  assert.deepEqual(await updated(sorted, list, (old) => old.slice(1)), [list[2], list[0]]);
  const ranked = await updated(sorted, list, (old) => old.map((one) => ({ ...one, n: -one.n })));
  assert.deepEqual(
    ranked,
    [3, 2, 1].map((one) => ({ n: -one, note: one })),
  );
});

test('the callback can delete a field, also one that the schema does not know', async () => {
  const schema = z.object({ n: n.optional() });
  assert.deepEqual(await updated(schema, { n: 1, retired: 1, newer: 1 }, () => ({ retired: undefined })), { newer: 1 });
});

test('a stored field named __proto__ changes no prototype', async () => {
  await updated(z.object({ n }), JSON.parse('{"n":1,"__proto__":{"isAdmin":true}}'), (old) => old);
  assert.deepEqual([Object.getOwnPropertySymbols(Object.prototype), 'isAdmin' in {}], [[], false]);
});

test('an old field that a schema migrates does not undo an update', async () => {
  const schema = z
    .object({ name: z.string().optional(), title: z.string().optional() })
    .transform(({ name, title }) => ({ title: name ?? title }));
  const result = await updated(schema, { name: 'old' }, () => ({ title: 'new' }));
  assert.deepEqual(result, { title: 'new' });
});

test('update() refuses only a number that would change', async () => {
  await using store = testStore();
  const value = store.value('v').json<{ id?: unknown }>();
  for (const id of ['"1234567890123456789"', '9007199254740992', '0.10000000000000001', `1${'0'.repeat(21)}`]) {
    await store.kv.put('v', `{"id":${id}}`);
    await value.update((old) => old);
  }
  for (const id of ['9007199254740993', '-1234567890123456768', '1234567890.1234567890123']) {
    await store.kv.put('v', `{"id":${id}}`);
    await assert.rejects(
      value.update((old) => old),
      /would round/,
    );
    await value.update(() => ({ id: 1 }));
  }
});

test('an object outside an array has no symbol, so that it can be passed to any function', async () => {
  const schema = z.object({ headers: z.object({ a: z.string() }) });
  const result = await updated(schema, { headers: { a: '1', b: '2' } }, (old) => ({
    headers: { a: `${new Headers(old.headers).get('a')}!` },
  }));
  assert.deepEqual(result, { headers: { a: '1!', b: '2' } });
});

test('the items of a deep copy keep their unknown fields', async () => {
  const schema = z.object({ list: z.array(z.object({ id: n })) });
  const list = [1, 2, 2].map((id, x) => ({ id, x }));
  const result = await updated(schema, { list }, (old) => ({ list: [...schema.parse(old).list.slice(1), { id: 3 }] }));
  assert.deepEqual(result, { list: [...list.slice(1), { id: 3 }] });
});

test('equal items keep their own unknown fields', async () => {
  const [list, twins] = [z.array(z.object({ n })), [{ n: 1, gift: 'Ann' }, { n: 1 }]];
  assert.deepEqual(await updated(list, twins, (old) => structuredClone(old)), twins);
  assert.deepEqual(await updated(list, twins, (old) => old.slice(1)), [{ n: 1 }]);
});

test('update() stores no computed field beside deeply nested JSON', async () => {
  const schema = z.object({ doc: z.unknown() }).transform((given) => ({ ...given, secret: 'plain' }));
  const doc = JSON.parse(`${'['.repeat(300)}${']'.repeat(300)}`);
  assert.deepEqual(await updated(schema, { doc }, (old) => ({ ...old })), { doc });
});

test("a result has the schema's input type or its output type", async () => {
  await using store = testStore();
  const value = store.value('v', z.object({ at: z.string().transform((text) => new Date(text)), n: n.default(1) }));
  await value.put({ at: '2030-01-31' });
  assert.equal((await value.update((old) => ({ ...old, n: 2 }))).n, 2);
  assert.equal((await value.update(() => ({ at: '2031-01-31' }))).n, 1);
  // @ts-expect-error A boolean is neither.
  await assert.rejects(value.update((old) => ({ ...old, n: true })));
});

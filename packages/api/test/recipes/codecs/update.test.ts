/** Tests that update() changes only what its function changes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';
import { decrypt, encrypt, n, random, secret, updated } from './setup.js';

const password = encrypt('hunter2');

test('a ciphertext stays, and the function may replace it', async () => {
  const login = z.object({ calls: n, password: secret });
  assert.deepEqual(await updated(login, { calls: 0, password }, (old) => ({ ...old, calls: 1 })), {
    calls: 1,
    password,
  });
  const changed = await updated(login, { calls: 0, password }, (old) => ({ ...old, password: encrypt('new') }));
  assert.deepEqual(changed, { calls: 0, password: encrypt('new') });

  await using store = testStore();
  await store.value('v', login).put({ calls: 0, password });
  const written = await store.transact((tx) => tx.update(store.value('v', login), (old) => ({ ...old, calls: 1 })));
  assert.deepEqual([written.password, await store.value('v').json().get()], ['hunter2', { calls: 1, password }]);
});

test('a ciphertext stays in an item that the function rebuilds, moves or clones', async () => {
  const logins = z.array(z.object({ calls: n, password: secret }));
  const list = [password, encrypt('other')].map((one) => ({ calls: 0, password: one }));
  const rebuilt = await updated(logins, list, (old) =>
    old.map((one) => ({ calls: 1, password: one.password })).toReversed(),
  );
  assert.deepEqual(rebuilt, list.map((one) => ({ ...one, calls: 1 })).toReversed());
  assert.deepEqual(await updated(z.array(secret), [password, encrypt('b')], (old) => old.toReversed()), [
    encrypt('b'),
    password,
  ]);
});

test('a missing field stays missing, and a new object or a removed field gets its defaults', async () => {
  const tenant = z
    .object({ seats: n, apiKey: z.string().optional() })
    .transform((old) => ({ ...old, apiKey: old.apiKey ?? 'sk' }));
  assert.deepEqual(await updated(tenant, { seats: 1 }, (old) => ({ ...old, seats: 2 })), { seats: 2 });
  assert.deepEqual(await updated(tenant, { seats: 1 }, () => ({ seats: 2 })), { seats: 2 });

  const schema = z.object({ id: random, token: random, list: z.array(z.object({ d: n.default(1) })) });
  const result = await updated(schema, { token: 'old', list: [{}] }, (old) => ({
    ...old,
    token: undefined,
    list: [...old.list, { stripped: 1 }],
  }));
  assert.match(JSON.stringify(result), /^\{"list":\[\{\},\{"d":1\}\],"token":"[-\da-f]{36}"\}$/);
});

test('a default object that the function changes is stored whole', async () => {
  const schema = z.object({
    password: secret,
    prefs: z.object({ theme: z.string(), n }).default({ theme: 'light', n: 1 }),
  });
  assert.deepEqual(await updated(schema, { password }, (old) => ({ ...old, prefs: { ...old.prefs, n: 2 } })), {
    password,
    prefs: { theme: 'light', n: 2 },
  });
});

test('a computed field is not stored, and a change of it is refused', async () => {
  for (const object of [z.object, z.looseObject, z.strictObject]) {
    const schema = object({ box: z.string(), n }).transform((old) => ({
      ...old,
      plain: atob(old.box),
      at: Date.now(),
      big: 1n,
    }));
    assert.deepEqual(await updated(schema, { box: 'YQ==', n: 1 }, (old) => ({ ...old, box: 'Yg==' })), {
      box: 'Yg==',
      n: 1,
    });
  }
  const hiding = z
    .object({ box: z.string().optional(), n })
    .transform((old) => ({ n: old.n, plain: old.box && atob(old.box) }));
  assert.deepEqual(await updated(hiding, { box: 'YQ==', n: 1 }, () => ({ n: 2 })), { box: 'YQ==', n: 2 });
  await assert.rejects(
    updated(hiding, { box: 'YQ==', n: 1 }, (old) => ({ ...old, plain: 'b' })),
    /computes plain.*change the fields/,
  );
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

const migrate = ({ name, cents, ...rest }: { name: string; cents: number }): object => ({
  ...rest,
  v: 2,
  first: name.split(' ')[0],
  last: name.split(' ')[1],
  cents: cents * 100,
});

test('an old record keeps its form if that can hold the change, and is migrated otherwise', async () => {
  const current = z.object({
    v: z.literal(2),
    first: z.string(),
    last: z.string().default(''),
    cents: n,
    calls: n,
    password: secret,
  });
  const schema = z.preprocess(
    (old: { v?: number; name: string; cents: number }) => (old.v ? old : migrate(old)),
    current,
  );
  const old = { name: 'Ada Lovelace', cents: 5, calls: 0, password, newer: 1 };
  assert.deepEqual(await updated(schema, old, (read) => ({ ...read, calls: 1 })), { ...old, calls: 1 });
  const migrated = { ...old, v: 2, first: 'Ada', last: 'Lovelace', cents: 500 };
  for (const change of [{ first: 'Augusta' }, { cents: 600 }]) {
    assert.deepEqual(await updated(schema, old, (read) => ({ ...read, ...change })), { ...migrated, ...change });
  }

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
  const renaming = z
    .object({ name: z.string().optional(), title: z.string().optional() })
    .transform(({ name, title }) => ({ title: name ?? title }));
  assert.deepEqual(await updated(renaming, { name: 'old', newer: 1 }, () => ({})), { newer: 1 });
});

test('items that cannot be told apart are never mixed up', async () => {
  const list = ['b', 'hidden', 'a'].map(encrypt);
  const strict = z.string().startsWith('enc:').pipe(secret);
  for (const arrange of [(all: string[]) => all.toSorted(), (all: string[]) => all.filter((one) => one !== 'hidden')]) {
    const schema = z.object({ list: z.array(strict).transform(arrange), n });
    assert.deepEqual(await updated(schema, { list, n: 0 }, (old) => ({ ...old, n: 1 })), { list, n: 1 });
    await assert.rejects(
      updated(schema, { list, n: 0 }, (old) => ({ ...old, list: old.list.slice(1) })),
      /sorts or filters list.*such as an id/,
    );
  }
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

test('unknown fields move with their object', async () => {
  const place = z.object({ n });
  const schema = z.object({ home: place, former: place.optional() });
  const result = await updated(schema, { home: { n: 1, zip: 7 } }, ({ home }) => ({ home: { n: 2 }, former: home }));
  assert.deepEqual(result, { home: { n: 2 }, former: { n: 1, zip: 7 } });
});

test('unknown fields stay with their item when the callback or the schema reorders an array', async () => {
  const items = z.array(z.object({ n }));
  const list = [3, 1, 2].map((one) => ({ n: one, note: one }));
  const changed = await updated(items, list, (old) => [{ n: 9 }, ...old.slice(1).map((one) => ({ ...one, n: 0 }))]);
  assert.deepEqual(changed, [{ n: 9 }, { n: 0, note: 1 }, { n: 0, note: 2 }]);

  const sorted = items.transform((all) => all.toSorted((a, b) => a.n - b.n));
  assert.deepEqual(await updated(sorted, list, (old) => old.slice(1)), [list[2], list[0]]);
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
  const result = await updated(schema, { name: 'old', newer: 1 }, () => ({ title: 'new' }));
  assert.deepEqual(result, { title: 'new', newer: 1 });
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

test('a copy gets the unknown fields of its own original', async () => {
  const place = z.object({ n });
  const places = { home: { n: 1, executor: 'a' }, work: { n: 2, executor: 'b' } };
  const swapped = await updated(z.object({ home: place, work: place }), places, ({ home, work }) => ({
    home: { ...work },
    work: { ...home },
  }));
  assert.deepEqual(swapped, { home: places.work, work: places.home });

  const twins = [{ n: 1 }, { n: 1, gift: 'Ann' }];
  assert.deepEqual(await updated(z.array(place), twins, (old) => structuredClone(old)), twins);
});

test('update() removes a stored computed field that its callback returns as undefined', async () => {
  const schema = z.object({ n }).transform((given) => ({ ...given, key: Buffer.from('computed') }));
  assert.deepEqual(await updated(schema, { n: 1, key: 'earlier' }, (old) => ({ ...old, key: undefined })), { n: 1 });
});

test('update() stores no computed field beside deeply nested JSON', async () => {
  const schema = z.object({ doc: z.unknown() }).transform((given) => ({ ...given, secret: 'plain' }));
  const doc = JSON.parse(`${'['.repeat(300)}${']'.repeat(300)}`);
  assert.deepEqual(await updated(schema, { doc }, (old) => ({ ...old })), { doc });
});

test('the function removes the right item of a sorted list, or is refused', async () => {
  const members = z
    .array(z.object({ role: z.string(), user: z.object({ name: z.string() }) }))
    .transform((all) => all.toReversed());
  const list = ['Zoe', 'Ada'].map((name) => ({ role: 'member', user: { name } }));
  assert.deepEqual(await updated(members, list, (old) => old.filter(({ user }) => user.name !== 'Ada')), [list[0]]);
  const numbers = z.array(z.coerce.number()).transform((all) => all.toSorted((a, b) => a - b));
  await assert.rejects(
    updated(numbers, ['5', '1'], (old) => old.slice(1)),
    /cannot be told apart/,
  );
});

test('a computed field follows the field from which it is computed, and brings no secret into the store', async () => {
  const page = z
    .object({ title: z.string(), slug: z.string().optional(), key: z.string().optional() })
    .transform((read) => ({ ...read, slug: read.slug ?? read.title, key: read.key ?? 'secret' }));
  assert.deepEqual(await updated(page, { title: 'a' }, (read) => ({ ...read, title: 'b' })), { title: 'b' });
});

test('a string that only equals a converted field is stored as it is', async () => {
  const account = z
    .strictObject({ user: z.string(), password: secret })
    .transform((read) => ({ ...read, length: read.password.length }));
  assert.deepEqual(await updated(account, { user: 'a', password }, (read) => ({ ...read, user: 'hunter2' })), {
    user: 'hunter2',
    password,
  });
});

test('a new or moved secret leaves the other ciphertexts alone', async () => {
  const versioned = z
    .object({ keyId: n.optional(), password: z.string(), token: z.string() })
    .transform(({ keyId, ...rest }) =>
      keyId ? { password: decrypt(rest.password), token: decrypt(rest.token) } : rest,
    );
  const [old, next] = [{ keyId: 1, password, token: encrypt('token') }, encrypt('new')];
  assert.deepEqual(await updated(versioned, old, (read) => ({ ...read, password: next })), { ...old, password: next });

  const rotating = z.object({ current: secret, previous: secret.optional(), hint: z.string().optional() });
  assert.deepEqual(
    await updated(rotating, { current: password }, (read) => ({ current: next, previous: read.current })),
    { current: next, previous: password },
  );
  assert.deepEqual(await updated(rotating, { current: password }, (read) => ({ ...read, hint: read.current })), {
    current: password,
    hint: 'hunter2',
  });
});

test('each field of a result may have its input type or its output type', async () => {
  await using store = testStore();
  const value = store.value(
    'v',
    z.object({ at: z.string().transform((text) => new Date(text)), size: z.string().transform(Number) }),
  );
  await value.put({ at: '2030-01-31', size: '1' });
  assert.equal((await value.update((old) => ({ ...old, size: '2' }))).size, 2);
  // @ts-expect-error A boolean is neither.
  await assert.rejects(value.update((old) => ({ ...old, size: true })));
});

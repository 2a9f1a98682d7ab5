/** Tests that a write stores what its schema returns. */
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';
import { bothWays, encrypt, euros, n, namesOf, oneWay, random, secret, stored, updated } from './setup.js';

const ROW = { id: 7, name: 'Ada', passwordHash: 'bcrypt-hash' };
const User = z.object({ id: n, name: z.string(), key: random });

test('no kind of write stores a field that its schema strips, and each stores the defaults', async () => {
  await using store = testStore();
  const [value, queue] = [store.value('value', User), store.queue('queue', { schema: User })];
  await value.put(ROW);
  await store.value('initial', User, { initial: { id: 0, name: '', key: '' } }).update(() => ROW);
  await store.transact((tx) => tx.put(store.value('tx', User), ROW));
  await store
    .txn()
    .do(await store.value('prepared', User).prepare(ROW))
    .commit();
  await queue.add(ROW);
  await queue.addMany([{ value: ROW }]);
  await store.memo('memo/', { bytesMax: 2 ** 20, schema: User }).get('7', () => ROW);
  const messages: string[] = [];
  await store
    .channel('channel')
    .text()
    .subscribe((text) => void messages.push(text));
  await store.channel('channel', { schema: User }).publish(ROW);
  await store.clock.advance(100);

  const { keyValues } = await store.kv.range({ prefix: '' });
  const texts = [
    ...messages,
    ...keyValues.filter(({ key }) => !String(key).includes('channel')).map((found) => String(found.value)),
  ];
  const rows = texts.filter((text) => text.includes('Ada'));
  assert.equal(rows.length, 8);
  for (const text of rows) assert.match(text, /\{"id":7,"name":"Ada","key":"[-\da-f]{36}"\}/);
});

test('each run of a repeat gets its own default, which its attempts share', async () => {
  await using store = testStore();
  const queue = store.queue('payments', { schema: User, retryAfterMs: 1000 });
  await queue.repeat('rent', { pattern: '* * * * *', value: ROW });
  assert.deepEqual((await queue.repeats())[0]?.value, { id: 7, name: 'Ada' });
  const keys: string[] = [];
  const handler = (job: { attempt: number; value: { key: string } }): void => {
    keys.push(job.value.key);
    if (job.attempt === 1) throw new Error('the response was lost');
  };
  void queue.work(handler, { onFailure() {} });
  while (keys.length < 4) await store.clock.advance(10_000);
  assert.deepEqual([keys[0] === keys[1], keys[2] === keys[3], keys[1] === keys[2]], [true, true, false]);
});

test('a completion writes a typed value, with its checks and defaults', async () => {
  await using store = testStore();
  const [user, queue] = [store.value('user', User), store.queue('q', { keepDoneMs: 60_000 })];
  await assert.rejects(user.prepare({ id: 7 } as never), { kind: 'invalid', message: /name/ });
  void queue.work(async (_, { completion }) => void completion.do(await user.prepare(ROW, { ttlMs: 5000 })));
  await queue.finished((await queue.add(1)).id);
  assert.deepEqual(await user.get(), await store.value('user').json().get());
  await store.clock.advance(7000);
  assert.equal(await user.get(), undefined);
});

test('a missing key is not read through its schema', async () => {
  await using store = testStore();
  const Current = z.object({ version: z.literal(2), role: z.string().default('member') });
  const migrating = z.preprocess((old) => ({ ...(old as object), version: 2 }), Current);
  for (const schema of [migrating, z.coerce.string(), n.default(1)]) {
    const value = store.value<unknown, unknown>('gone', schema);
    assert.deepEqual([await value.get(), (await value.follow().next()).value], [undefined, undefined]);
    await assert.rejects(
      value.update((old) => old),
      /does not exist.*initial/,
    );
  }
});

test('a put runs its schema twice, and reads no clock', async (t) => {
  let runs = 0;
  const item = z.object({ weight: n.max(1).default(Math.random), unit: z.enum(['kg']).default('kg') });
  const schema = z.array(item).refine(() => ++runs);
  await using store = testStore();
  const lines = Array.from({ length: 100 }, () => ({ stripped: 1, weight: undefined }));
  const now = t.mock.method(Date, 'now');
  await store.value('v', schema).prepare(lines);
  assert.deepEqual([runs, now.mock.callCount()], [2, 0]);
  await store.value('v', schema).put(lines);
  await store.transact(async (tx) => {
    await tx.get(store.value('v', schema));
    runs = 0;
    tx.put(store.value('v', schema), lines);
  });
  assert.equal(runs, 2);
});

test('a write stores a default of each type, however it is declared', async () => {
  const schema = z.object({
    s: z.string().default('a'),
    b: z.boolean().default(false),
    named: n.default(() => 9).meta({ id: 'Expiry' }),
    list: z.array(n).default([1]),
    object: z.object({ n }).default({ n: 1 }),
    record: z.record(z.string(), n).default({ a: 1 }),
    any: z.any().default({ deep: [{ a: 1 }] }),
    at: z.coerce.date().default(new Date(0)),
    caught: n.catch(3),
    filled: z
      .string()
      .optional()
      .transform((text) => text ?? 'x'),
  });
  assert.deepEqual(await stored(schema, {}), JSON.parse(JSON.stringify(schema.parse({}))));
});

const compute = (old: { box: string }): object => ({ ...old, plain: atob(old.box) });

test('a write stores no computed field, even if the caller passes it', async () => {
  const login = z.object({ box: z.string(), d: n.default(1) }).transform(compute);
  const expected = { box: 'YQ==', d: 1 };
  assert.deepEqual(await stored(login, { box: 'YQ==' }), expected);
  assert.deepEqual(await stored(login, login.parse({ box: 'YQ==' })), expected);
  assert.deepEqual(await stored(z.object({ login: login.prefault({ box: 'YQ==' }) }), {}), { login: expected });
});

const hash = (text: string): string => `$${createHash('sha256').update(text).digest('hex')}`;

test('a write stores a hashed password and a shortened card number, and never the originals', async () => {
  const password = z.string().transform((text) => (text.startsWith('$') ? text : hash(text)));
  const card = z.string().transform((text) => text.slice(-4));
  assert.deepEqual(await stored(z.object({ password, card }), { password: 'hunter2', card: '4000123456789010' }), {
    password: hash('hunter2'),
    card: '9010',
  });
});

test('a schema that converts one way is refused, with the field and the cure', async () => {
  for (const [field, given] of [
    [z.string().transform(hash), 'hunter2'],
    [euros, 2000],
    [secret, encrypt('hunter2')],
    [z.string().transform(BigInt), '10'],
    [z.array(n).transform((all) => new Set(all)), [1]],
    [z.string().transform((text) => text.split(',')), 'a,b'],
    [n.default(5).transform((seconds) => seconds * 1000), undefined],
  ] as const) {
    const schema = z.object({ inner: z.object({ fine: n, field }) });
    await assert.rejects(stored(schema, { inner: { fine: 1, field: given } }), oneWay('inner.field'));
  }
  const renaming = z.object({ user_id: n.optional() }).transform((row) => ({ userId: row.user_id }));
  await assert.rejects(stored(renaming, { user_id: 1 }), oneWay('userId'));
  await assert.rejects(
    stored(z.strictObject({ box: z.string() }).transform(compute), { box: 'YQ==' }),
    oneWay('plain'),
  );
});

test('a refusal names the field that causes it, and not the harmless ones', async () => {
  const one = n.default(1);
  await assert.rejects(stored(z.object({ a: one, b: one, c: one, max: n.default(Infinity) }), {}), oneWay('max'));
  const login = z.object({ password: secret, d: one });
  await assert.rejects(
    updated(login, { a: 1, b: 1, c: 1, password: encrypt('x') }, (old) => old),
    oneWay('password'),
  );
  const lower = z.string().toLowerCase();
  await assert.rejects(
    stored(z.object({ a: lower, b: lower, c: lower, d: secret }), { a: 'A', b: 'B', c: 'C', d: encrypt('x') }),
    oneWay('a, b, c, d'),
  );
  await assert.rejects(
    updated(bothWays(login.extend({ url: z.url().default('') })), { password: encrypt('x') }, (old) => old),
    oneWay('url'),
  );
});

test('a default that the schema does not accept is refused, with its cure', async () => {
  const inner = z.object({ a: n.default(1) });
  await assert.rejects(
    stored(z.object({ inner: inner.default({} as never) }), {}),
    /would not read inner.a back.* give the field a default that the schema accepts/,
  );
  assert.deepEqual(await stored(z.object({ inner: inner.prefault({}) }), {}), { inner: { a: 1 } });
});

test('the refusal of z.date() advises z.coerce.date()', async () => {
  const refusal = { kind: 'invalid', message: /\bat\b.*z\.coerce\.date\(\)/ };
  await assert.rejects(stored(z.object({ at: z.date() }), { at: new Date() }), refusal);
  await assert.rejects(stored(z.object({ at: z.date().default(() => new Date()) }), {}), refusal);
});

test('a blank that the schema returns and would not accept is left out', async () => {
  const Profile = z.object({ n, site: z.url().default(''), isPublic: z.stringbool().default(false) });
  assert.deepEqual(await stored(Profile, { n: 1 }), { n: 1 });
  assert.deepEqual(await stored(Profile, { n: 1, isPublic: 'no' }), { n: 1 });
  await assert.rejects(stored(Profile, { n: 1, site: '' }), /site: Invalid URL/);
});

test('a random default is stored behind a step that copies its input', async () => {
  for (const copy of [(old: object) => ({ ...old }), (old: object) => structuredClone(old)]) {
    assert.deepEqual(await namesOf(z.preprocess(copy, User), ROW), ['id', 'key', 'name']);
  }
});

test('an async step that throws rejects the call, and runs once', async () => {
  await using store = testStore();
  let runs = 0;
  const exists = async (): Promise<boolean> => {
    runs += 1;
    throw new Error('the database is down');
  };
  const order = store.value('order', z.object({ user: z.string().refine(exists) }));
  await store.kv.put('order', '{"user":"ada"}');
  // Nobody could catch the rejection of a second run.
  await assert.rejects(order.put({ user: 'ada' }), /database is down/);
  await assert.rejects(order.get(), /database is down/);
  assert.equal(runs, 2);
});

test('a write keeps the parts that its schema passes on unseen', async () => {
  const config = { host: 'db', pool: { size: 5 } };
  for (const part of [z.custom((given) => 'host' in (given as object)), z.unknown(), z.looseObject({})]) {
    assert.deepEqual(await stored(z.object({ config: part }), { config }), { config });
  }
  assert.deepEqual(await stored(z.object({ name: z.string().optional() }), { hash: 1 }), {});
});

test('each item of a sorted list stores its own defaults', async () => {
  const item = z.object({ rank: n, id: random, role: z.string().default('user') });
  const sorted = z.array(item).transform((all) => all.toSorted((a, b) => a.rank - b.rank));
  const list = (await stored(sorted, [{ rank: 2 }, { rank: 1, role: 'admin' }])) as z.output<typeof sorted>;
  assert.deepEqual(
    list.map(({ rank, role, id }) => [rank, role, id.length]),
    [
      [1, 'admin', 36],
      [2, 'user', 36],
    ],
  );
});

const Migrating = z.preprocess(
  (old: { v?: number; cents: number }) => (old.v ? old : { v: 2, cents: old.cents * 100 }),
  z.object({ v: n, cents: n }),
);

test('a value in an old form is stored in the new one', async () => {
  assert.deepEqual(await stored(Migrating, { cents: 5 }), { v: 2, cents: 500 });
});

test('a repeat stores what its schema returns, and refuses a form that its runs would misread', async () => {
  await using store = testStore();
  const queue = store.queue('q', {
    schema: z.object({ card: z.string().transform((all) => all.slice(-4)), key: random }),
  });
  await queue.repeat('r', { pattern: '* * * * *', value: { card: '4000123456789010' } });
  assert.deepEqual((await queue.repeats())[0]?.value, { card: '9010' });
  await assert.rejects(
    store.queue('q', { schema: Migrating }).repeat('r', { pattern: '* * * * *', value: { cents: 5 } }),
    /would lose cents: pass the value in the form that the schema returns/,
  );
});

test('a write stores the value that a declared function has now', async () => {
  let tenant = '';
  const schema = z.object({ tenant: z.string().default(() => tenant), ends: z.string().default(() => `${tenant}9`) });
  for (tenant of ['1800000000', 'b', 'c']) assert.deepEqual(await stored(schema, {}), { tenant, ends: `${tenant}9` });
});

test('an async check around a schema of Zod runs at each write', async () => {
  const inner = z.object({ n, key: random });
  const validate = async (given: unknown) =>
    (given as { n: number }).n < 0 ? { issues: [{ message: 'negative' }] } : await inner['~standard'].validate(given);
  const schema = Object.create(inner, { '~standard': { value: { ...inner['~standard'], validate } } });
  assert.deepEqual(await namesOf(schema, { n: 1 }), ['key', 'n']);
  await assert.rejects(stored(schema, { n: -1 }), /negative/);
});

test('a default object is stored whole if the schema catches, clamps or passes on its fields', async () => {
  const constants = { theme: 'light' as const, volume: 100 };
  const make = (): typeof constants & { id: string } => ({ id: randomUUID(), ...constants });
  const settings = z.object({ id: z.string(), theme: z.enum(['light']), volume: n.transform((v) => Math.min(v, 100)) });
  for (const p of [settings.catch(make), settings.default(make), z.any().default(make)]) {
    const result = (await stored(z.object({ p }), {})) as { p: object };
    assert.deepEqual(Object.keys(result.p), ['id', 'theme', 'volume']);
  }
});

test('a cycle is refused after few visits of its objects', async () => {
  let visits = 0;
  const order = {
    get lines(): unknown[] {
      visits += 1;
      return Array.from({ length: 5 }, () => ({ order }));
    },
  };
  await assert.rejects(stored(z.any(), order), /circular/);
  assert.ok(visits < 20, `${visits} visits`);
});

test('a schema gets the JSON form of a value', async () => {
  const seen: unknown[] = [];
  const schema = z.any().refine((given) => seen.push(structuredClone(given)));
  const inner = { n: -0, gone: undefined, [Symbol('hidden')]: 1 };
  for (const other of [[1], [undefined], new Date(0), JSON.parse('{"__proto__":{"a":1}}')]) {
    const expected = JSON.parse(JSON.stringify({ inner, other }));
    assert.deepEqual([await stored(schema, { inner, other }), seen.pop()], [expected, expected]);
  }
});

test('without a schema, a Date is read as a string, and has that type', async () => {
  await using store = testStore();
  interface Trial {
    readonly ends: Date;
    readonly paid: readonly Date[];
  }
  const [date, text] = [new Date(0), new Date(0).toISOString()];
  const trial = store.value('v').json<Trial>({ initial: { ends: date, paid: [] } });
  assert.equal((await trial.get()).ends satisfies string, text);
  const { paid } = await trial.update((old) => ({ ...old, paid: [...old.paid, date] }));
  assert.deepEqual(paid satisfies readonly string[], [text]);

  const queue = store.queue<Trial>('q');
  const { id } = await queue.add({ ends: date, paid: [] });
  assert.equal((await queue.get(id))?.value.ends satisfies string | undefined, text);
  const ends = await new Promise<string>((resolve) => void queue.work((job) => resolve(job.value.ends)));
  assert.equal(ends, text);
});

test('an async schema stores its defaults', async () => {
  const checked = z.string().refine(async () => true);
  for (const schema of [
    z.object({ n, name: checked, key: random }),
    z.object({ key: checked.default('a'), n, name: z.string() }),
  ]) {
    assert.deepEqual(await namesOf(schema, { n: 1, name: 'Ada' }), ['key', 'n', 'name']);
  }
});

test('a random default is stored although it spares a branch of a union', async () => {
  const [name, id] = [z.string(), z.string()];
  const schema = z.union([z.object({ id, name }), z.object({ name, id: random })]);
  assert.match(JSON.stringify(await stored(schema, { name: 'a' })), /"id":"[-\da-f]{36}"/);
});

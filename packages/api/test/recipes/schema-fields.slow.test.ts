/** Tests which fields a write with a schema stores: the schema's defaults, and those that the schema does not know. */
import assert from 'node:assert/strict';
import { createCipheriv, createDecipheriv, randomUUID } from 'node:crypto';
import { test } from 'node:test';
import type { Schema } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';

const n = z.number();
const random = z.string().default(() => randomUUID());
const shallowCopy = (given: unknown): object => ({ ...(given as object) });

async function updated<Output>(
  schema: Schema<unknown, Output>,
  stored: unknown,
  change: (old: Output) => unknown,
): Promise<unknown> {
  await using store = testStore();
  await store.value('v').json().put(stored);
  await store.value('v', schema).update(change);
  return await store.value('v').json().get();
}

async function stored(schema: Schema<unknown, unknown>, value: unknown): Promise<unknown> {
  await using store = testStore();
  await store.value('v', schema).put(value);
  return await store.value('v').json().get();
}

async function namesOf(schema: Schema<unknown, unknown>, value: unknown): Promise<string[]> {
  return Object.keys((await stored(schema, value)) as object).toSorted();
}

/** The schema as a library without Standard JSON Schema would offer it. */
function undeclared(schema: Schema<unknown, unknown>): Schema<unknown, unknown> {
  return { '~standard': { version: 1, vendor: 'other', validate: schema['~standard'].validate } };
}

const bothKinds = (schema: Schema<unknown, unknown>): Schema<unknown, unknown>[] => [schema, undeclared(schema)];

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
  assert.deepEqual(await updated(sorted, list, (old) => old), [list[1], list[2], list[0]]);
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

test('a write stores nested defaults, and those of a schema that copies its input', async () => {
  const payment = z.object({ key: random, at: z.coerce.date().default(() => new Date()) });
  const copies = [shallowCopy, structuredClone<unknown>];
  for (const schema of [
    payment,
    payment.strict(),
    ...copies.map((copy) => z.preprocess((given) => copy(given), payment)),
  ]) {
    await using store = testStore();
    const value = store.value('v', z.object({ list: z.array(schema) }));
    await value.put({ list: [{}, {}] });
    const keys = async (): Promise<unknown> => (await value.get())?.list.map(({ key }) => key);
    assert.deepEqual(await keys(), await keys());
  }
});

test('a write stores no field that a transform has computed or changed', async () => {
  for (const object of [z.object, z.looseObject, z.strictObject]) {
    const schema = object({ d: n.default(1) }).transform((old) => ({ ...old, secret: 'plain', nonce: randomUUID() }));
    assert.deepEqual(await stored(schema, {}), { d: 1 });
  }
  const signed = z.object({ id: random }).transform((old) => ({ ...old, secret: `key of ${old.id}` }));
  assert.deepEqual(Object.keys((await stored(signed, {})) as object), ['id']);
  const seconds = n.default(5).transform((count) => count * 1000);
  assert.deepEqual(await stored(z.object({ seconds, d: n.default(1), big: z.bigint().default(1n) }), {}), { d: 1 });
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

test("a default of a union's one branch is not stored for another that computes the field", async () => {
  const box = btoa('secret');
  for (const token of [z.string().default('none'), z.enum(['none']).default('none')]) {
    const withDefault = z.object({ v: z.literal(2), token });
    for (const object of [z.object, z.looseObject, z.strictObject]) {
      const computing = object({ box: z.string() }).transform(({ box }) => ({ box, token: atob(box) }));
      for (const schema of [z.union([computing, withDefault]), z.union([withDefault, computing])]) {
        assert.deepEqual(await stored(schema, { v: 2 }), { v: 2, token: 'none' });
        assert.deepEqual(await stored(schema, { box }), { box });
        const list = z.array(schema);
        await stored(list, [{ v: 2 }]);
        assert.deepEqual(((await stored(list, [{ v: 2 }, { box }])) as unknown[])[1], { box });
      }
    }
  }
});

test('a write stores a default of each type, also beside a computed field that the transform looks for', async () => {
  const defaults = { s: 'a', e: 'x', n: 0, b: true, list: [], object: { n: 1 }, nothing: null };
  const schema = z
    .object({
      s: z.string().default('a'),
      e: z.enum(['x']).default('x'),
      n: n.max(0).default(0),
      b: z.boolean().default(true),
      list: z.array(n).default([]),
      object: z.object({ n }).default({ n: 1 }),
      nothing: z.string().nullable().default(null),
      secret: z.string().optional(),
    })
    .transform((old) => ({ ...old, secret: 'plain' }));
  for (const _ of ['proven', 'known']) assert.deepEqual(await stored(schema, {}), defaults);
});

test('a write stores no decoded secret, even if the schema would accept it as input', async () => {
  const [box, text] = [z.string(), z.string().optional()];
  for (const secret of ['secret', 'a long secret with the digit 7']) {
    for (const schema of [
      z.looseObject({ box }).transform((old) => ({ plain: atob(old.box), ...old })),
      z.object({ box, plain: text }).transform((old) => ({ plain: old.plain ?? atob(old.box) })),
      z
        .object({ box, inner: z.object({ text }).optional() })
        .transform(({ box }) => ({ box, inner: { text: atob(box) } })),
      z.union([z.object({ plain: box }), z.object({ box }).transform((old) => ({ plain: atob(old.box) }))]),
    ]) {
      for (const _ of ['first', 'second', 'third']) {
        assert.deepEqual(await stored(schema, { box: btoa(secret) }), { box: btoa(secret) });
      }
    }
  }
});

test('a write stores no decrypted secret of any type, and the defaults beside it', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 1_800_000_000_000 });
  const [key, iv] = [Buffer.alloc(32, 1), Buffer.alloc(12, 2)];
  const decrypt = (box: string): unknown => {
    const [, data = '', tag = ''] = box.split(':');
    const decipher = createDecipheriv('aes-256-gcm', key, iv).setAuthTag(Buffer.from(tag, 'hex'));
    return JSON.parse(decipher.update(data, 'hex', 'utf8') + decipher.final('utf8'));
  };
  const record = z.object({
    id: z.uuid(),
    box: z.string().startsWith('v1:'),
    plain: z.unknown().optional(),
    expiresAt: n.default(() => Date.now() + 86_400_000),
    meta: z.object({ key: z.string() }).default(() => ({ key: randomUUID() })),
  });
  const fallbacks = [record, z.preprocess(shallowCopy, record)].map((first) =>
    first.transform((old) => ({ ...old, plain: old.plain ?? decrypt(old.box) })),
  );
  const schemas = [
    record.transform(async (old) => ({ ...old, plain: old.plain ?? (await decrypt(old.box)) })),
    record.transform((old) => ({ ...old, plain: decrypt(old.box) })),
    z.preprocess(shallowCopy, record).transform((old) => ({ ...old, plain: decrypt(old.box) })),
    ...fallbacks,
  ];
  const check = async (secret: unknown, schema: Schema<unknown, unknown>): Promise<void> => {
    const cipher = createCipheriv('aes-256-gcm', key, iv);
    const data = cipher.update(JSON.stringify(secret), 'utf8', 'hex') + cipher.final('hex');
    const box = `v1:${data}:${cipher.getAuthTag().toString('hex')}`;
    const names = Object.keys((await stored(schema, { id: randomUUID(), box })) as object);
    assert.deepEqual([secret, names.toSorted()], [secret, ['box', 'expiresAt', 'id', 'meta']]);
    assert.ok(!(await namesOf(undeclared(schema), { id: randomUUID(), box })).includes('plain'), String(secret));
  };

  const lastYear = new Date(Date.now() - 365 * 86_400_000);
  const seconds = Math.floor(lastYear.getTime() / 1000);
  const token = { token: 'pw', expiresAt: Date.now() + 60_000 };
  const withDigits = [`xoxb-${lastYear.getTime()}-AbCd`, `${seconds}:AbCd`, `call ${seconds}`, String(seconds)];
  for (const secret of ['pw', 'sk_live_1234567890123456', token, 4711, '1990-01-31T00:00:00.000Z', ...withDigits]) {
    for (const schema of schemas) await check(secret, schema);
  }
  for (const secret of [seconds, lastYear.toISOString(), lastYear.toISOString().slice(0, 10), `token-${Date.now()}`]) {
    for (const schema of schemas) await check(secret, schema);
  }
  for (const schema of fallbacks) await check({ token: 'pw', issuedAt: Date.now() }, schema);
});

test('a write stores no secret from a vault or from bytes, even if the schema would accept it as input', async () => {
  const lastYear = new Date(Date.now() - 365 * 86_400_000).toISOString();
  const given = { user: 'ada', bytes: [...Buffer.from(lastYear)] };
  const record = z.object({ user: z.string(), bytes: z.array(n), id: random, plain: z.unknown().optional() });
  const filled = (read: (old: z.output<typeof record>) => unknown): Schema<unknown, unknown> =>
    record.transform((old) => ({ ...old, plain: old.plain ?? read(old) }));
  const fetched = (secret: unknown): Schema<unknown, unknown> =>
    record.transform(async (old) => ({ ...old, plain: old.plain ?? secret }));

  const schemas = [
    ...['pw', 'sk_live_1234567890123456', 4711, true, ['pw']].flatMap((secret) => [
      filled(() => secret),
      fetched(secret),
    ]),
    fetched(lastYear),
    filled(() => ({ token: 'pw', fetchedAt: Date.now() })),
    filled(() => ({ token: 'pw', session: randomUUID() })),
    filled(({ bytes }) => Buffer.from(bytes).toString()),
    filled(({ id }) => `key of ${id}`),
    record.extend({ plain: z.string().default('') }).transform((old) => ({ ...old, plain: old.plain || 'pw' })),
    record.extend({ plain: z.string().default('') }).transform((old) => ({ ...old, plain: old.plain || `${old.id}!` })),
  ];
  for (const [at, schema] of [...schemas.flatMap(bothKinds), filled(() => lastYear)].entries()) {
    for (const _ of ['first', 'second']) {
      assert.deepEqual([at, await namesOf(schema, given)], [at, ['bytes', 'id', 'user']]);
    }
  }
});

test('a write stores no secret that is computed from its time, or picked at random', async () => {
  const timed = z
    .object({ at: n.default(Date.now), key: z.string().optional() })
    .transform((old) => ({ ...old, key: old.key ?? `key of ${old.at}` }));
  let picks = 0;
  const picking = [z.object, z.looseObject].map((object) =>
    object({ at: n.default(Date.now) }).transform((old) => ({ ...old, key: ++picks % 3 === 0 ? 'one' : 'two' })),
  );
  for (const schema of [timed, ...picking].flatMap(bothKinds)) {
    for (let write = 0; write < 8; write++) assert.deepEqual(await namesOf(schema, {}), ['at']);
  }
});

test('a write stores no secret if its vault fails in one run', async () => {
  let runs = 0;
  const schema = z
    .object({ plain: z.string().optional() })
    .transform((old) => ({ plain: old.plain ?? (++runs === 2 ? undefined : 'pw') }));
  assert.deepEqual(await stored(schema, {}), {});
});

test('update() stores no decrypted field that its callback has copied', async () => {
  const item = z.object({ box: z.string(), n: n.default(0) }).transform((old) => ({ ...old, plain: atob(old.box) }));
  const list = ['a', 'b'].map((secret) => ({ box: btoa(secret) }));
  for (const schema of bothKinds(z.array(item))) {
    const result = await updated(schema, list, (old) => (old as object[]).toReversed());
    assert.deepEqual(result, list.map((one) => ({ ...one, n: 0 })).toReversed());
  }

  const [box, defaulted] = [btoa('a'), z.object({ login: item.prefault({ box: btoa('a') }) })];
  assert.deepEqual(await updated(defaulted, {}, (old) => old), { login: { box, n: 0 } });
  const optional = z.object({ box: z.string().optional() }).transform((old) => ({ plain: old.box && atob(old.box) }));
  assert.deepEqual(await updated(optional, { box }, (old) => ({ ...old, box: undefined })), {});
  await using store = testStore();
  await store.value('v', item, { initial: item.parse({ box }) }).update((old) => old);
  assert.deepEqual(await store.value('v').json().get(), { box, n: 0 });
});

test("update() keeps the caller's data that looks like a computed field", async () => {
  const passing = z.object({ payload: z.unknown() }).transform((old) => ({ ...old, status: 'new' }));
  const payload = { status: 'new' };
  assert.deepEqual(((await updated(passing, { payload }, (old) => old)) as { payload: object }).payload, payload);

  const migrating = z.preprocess(
    (given: { v?: number; cents: number }) => (given.v ? { ...given } : { v: 2, cents: given.cents * 100 }),
    z.object({ v: n, cents: n }),
  );
  assert.deepEqual(await updated(migrating, { cents: 5 }, (old) => old), { v: 2, cents: 500 });

  const assigning = z.preprocess(
    (given: object) => Object.assign(given, { slug: 'a' }),
    z.object({ slug: z.string(), tags: z.array(z.string()).default([]) }),
  );
  const tagged = await updated(assigning, {}, (old) => ({ ...old, tags: ['vip'] }));
  assert.deepEqual(tagged, { slug: 'a', tags: ['vip'] });
  const marking = z.any().transform((given) => ('v' in given ? given : { v: 2, cents: given.cents * 100 }));
  assert.deepEqual(await updated(marking, { cents: 5 }, (old) => old), { v: 2, cents: 500 });
});

test('update() keeps the data in a field that the schema passes on, but its output hides', async () => {
  const base = { host: 'db', pool: { size: 5 } };
  for (const config of [z.unknown(), z.custom((given) => 'host' in (given as object))]) {
    const schema = z
      .object({ base: config, override: z.unknown().optional() })
      .transform((given) => ({ config: given.override ?? given.base }));
    const result = await updated(schema, { base }, (old) => ({ base: old.config, override: { isDown: true } }));
    assert.deepEqual(result, { base, override: { isDown: true } });
  }

  const hiding = z.object({ n, body: z.unknown() }).transform((given) => ({ n: given.n, links: ['/self'] }));
  const body = { links: ['/new'] };
  assert.deepEqual(await updated(hiding, { n: 1, body: {} }, (old) => ({ ...old, body })), { n: 1, body });
});

test('the runs of an update do not grow with a computed index', async () => {
  const counts: number[] = [];
  for (const length of [2, 100]) {
    let runs = 0;
    const schema = z
      .object({ items: z.array(z.object({ id: z.string(), data: z.unknown() })) })
      .transform((given) => ({ ...given, byId: Object.fromEntries(given.items.map((item) => [item.id, item])) }))
      .refine(() => ++runs);
    const items = Array.from({ length }, (_, x) => ({ id: `id${x}`, data: { x } }));
    assert.deepEqual(await updated(schema, { items }, (old) => ({ ...old })), { items });
    counts.push(runs);
  }
  assert.equal(counts[1], counts[0]);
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

test('an async schema that clones its input causes no unhandled rejection', async () => {
  const cloning = z.preprocess(async (given) => structuredClone(given), z.object({ n, key: random }));
  assert.deepEqual(await namesOf(cloning, { n: 1 }), ['key', 'n']);

  const labelled = cloning.transform((given) => ({ ...given, label: 'computed' }));
  assert.equal(((await updated(labelled, { n: 1 }, (old) => ({ ...old, n: 2 }))) as { n: number }).n, 2);
});

test('a write stores its defaults after a transform has thrown in another', async () => {
  const key = z
    .string()
    .optional()
    .transform((given) => given ?? randomUUID());
  const schema = z.preprocess(shallowCopy, z.object({ url: z.string().transform((text) => new URL(text).href), key }));
  await assert.rejects(stored(schema, { url: 'none' }));
  assert.deepEqual(await namesOf(schema, { url: 'http://a/' }), ['key', 'url']);
});

test('an async check around a schema of Zod runs at each write', async () => {
  const inner = z.object({ n, key: random });
  const validate = async (given: unknown) =>
    (given as { n: number }).n < 0 ? { issues: [{ message: 'negative' }] } : await inner['~standard'].validate(given);
  const schema = Object.create(inner, { '~standard': { value: { ...inner['~standard'], validate } } });
  assert.deepEqual(await namesOf(schema, { n: 1 }), ['key', 'n']);
  await assert.rejects(stored(schema, { n: -1 }), /negative/);
});

test('update() stores a computed field that the schema accepts as input', async () => {
  const passing = z.looseObject({}).transform((old) => ({ slug: 'computed', ...old }));
  assert.deepEqual(await updated(passing, {}, () => ({ slug: 'mine' })), { slug: 'mine' });
  const naming = z.object({ slug: z.string().optional() }).transform(({ slug }) => ({ slug: slug ?? 'computed' }));
  assert.deepEqual(await updated(naming, {}, (old) => old), { slug: 'computed' });
});

test('a write stores the value that a declared function has now', async () => {
  let tenant = '';
  const schema = z.object({ tenant: z.string().default(() => tenant), ends: z.string().default(() => `${tenant}9`) });
  for (tenant of ['1800000000', 'b', 'c']) assert.deepEqual(await stored(schema, {}), { tenant, ends: `${tenant}9` });
});

test('a schema that declares nothing stores its random defaults and times, and no constant', async () => {
  let flips = 0;
  const hash = '3f786850e387550fdab836ed7e6dc881de23001b';
  const changing = {
    id: random,
    flip: z.boolean().default(() => ++flips % 5 === 0),
    at: z.coerce.date().default(() => new Date()),
    ends: n.default(() => Date.now() + 3_600_000),
    digits: z.string().default(() => String(Date.now() + 3_600_000)),
    inner: z.object({ id: random, role: z.string().default('user') }).prefault({}),
  };
  const record = z.object({ ...changing, hash: z.string(), role: z.string().default('user') });
  const schemas = [record, z.preprocess(shallowCopy, record)].flatMap((one) => [one, one.refine(async () => true)]);
  for (const schema of schemas.map(undeclared)) {
    for (let write = 0; write < 6; write++) {
      assert.deepEqual(await namesOf(schema, { hash }), [...Object.keys(changing), 'hash'].toSorted());
    }
  }
  const coarse = record.extend({ exp: n.default(() => Math.floor(Date.now() / 1000) + 3600) });
  assert.ok((await namesOf(undeclared(coarse), { hash })).includes('exp'));
});

test('a write stores no secret after writes in which the schema has found nothing to decrypt', async () => {
  const schema = z.object({ box: z.string(), plain: z.string().optional() }).transform((old) => ({
    ...old,
    plain: old.plain ?? (old.box.startsWith('v1:') ? atob(old.box.slice(3)) : old.box),
  }));
  for (const box of ['an old key with the digit 1', 'an old key with the digit 2']) await stored(schema, { box });
  const box = `v1:${btoa('a new key with the digit 3')}`;
  assert.deepEqual(await stored(schema, { box }), { box });
});

test('a write stores all declared defaults beside a hash', async () => {
  const hash = '3f786850e387550fdab836ed7e6dc881de23001b';
  const meta = z.object({ at: n, source: z.string() }).default(() => ({ at: Date.now(), source: 'api' }));
  const schema = z.object({ hash: z.string(), meta, id: random, role: z.string().default('user') });
  const awaiting = schema.refine(async () => true);
  for (let write = 0; write < 5; write++) {
    for (const one of [schema, awaiting]) {
      assert.deepEqual(await namesOf(one, { hash }), ['hash', 'id', 'meta', 'role']);
    }
  }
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

test('an async schema stores a constant default beside a UUID, and never gets another text for it', async () => {
  const roles = new Set<string>();
  const schema = z
    .object({ id: z.string(), role: z.string().default('user') })
    .refine(async ({ role }) => roles.add(role));
  const id = randomUUID();
  assert.deepEqual(await stored(schema, { id }), { id, role: 'user' });
  assert.deepEqual([...roles], ['user']);
});

test('a default object is stored without the fields that a transform has added to it', async () => {
  for (const object of [z.object, z.looseObject]) {
    const login = object({ user: random }).transform((old) => ({ ...old, password: 'plain' }));
    const result = (await stored(z.object({ login: login.prefault({}) }), {})) as { login: object };
    assert.deepEqual(Object.keys(result.login), ['user']);
  }
});

test('a schema never gets a changed URL, word, id, path or date of the value', async () => {
  const seen = new Set<string>();
  const text = z.string().refine((given) => seen.add(given));
  const texts = [
    `https://example.com/${'Ab3d'.repeat(9)}`,
    'Completed',
    'cus_12345678',
    randomUUID(),
    'src/components/Button/index.ts',
    '2027-01-31T10:00:00Z',
  ];
  await stored(undeclared(z.object({ texts: z.array(text), ends: n.default(Date.now() + 60_000) })), { texts });
  assert.deepEqual([...seen], texts);
});

test('a write stores a time, also behind a copy of the input or beside an id that the schema checks', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 1_800_000_000_000 });
  const times = z.object({ id: z.uuid(), at: z.coerce.date().default(() => new Date()), ms: n.default(Date.now) });
  const copying = z.preprocess(shallowCopy, times);
  for (const schema of [copying, times.catch({ id: '', at: new Date(0), ms: 0 })]) {
    const id = randomUUID();
    assert.deepEqual(await stored(schema, { id }), { id, at: new Date().toISOString(), ms: Date.now() });
  }
});

test('a write stores a later time beside a signature that the schema checks', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 1_800_000_000_000 });
  const signature = '3f786850e387550fdab836ed7e6dc881de23001b';
  const later = { ends: Date.now() + 86_400_000, day: '2027-02-15' };
  const signed = z.object({
    signature: z.literal(signature),
    ends: n.default(later.ends),
    day: z.iso.date().default(later.day),
  });
  for (const schema of [signed, signed.catch({ signature, ends: 0, day: '' }), signed.refine(async () => true)]) {
    assert.deepEqual(await stored(schema, { signature }), { signature, ...later });
  }
});

test('a write stores an expiry with jitter beside a hash', async () => {
  const [hash, ends] = ['3f786850e387550fdab836ed7e6dc881de23001b', Date.now() + 86_400_000];
  for (let period = 2; period < 9; period++) {
    let draws = 0;
    const schema = z.object({ hash: z.string(), ends: n.default(() => ends + (draws++ % period === 0 ? 0 : 1)) });
    assert.deepEqual(await stored(schema, { hash }), { hash, ends });
  }
});

test('concurrent writes store the coin flips of an async schema beside a hash, and share its draws', async () => {
  let runs = 0;
  const hash = '3f786850e387550fdab836ed7e6dc881de23001b';
  const flip = z.enum(['a', 'b']).default(() => (++runs % 23 === 0 ? 'a' : 'b'));
  const schema = z.object({ hash: z.string(), flip }).refine(async () => true);
  const results = await Promise.all(Array.from({ length: 20 }, () => stored(schema, { hash })));
  for (const result of results) assert.ok('flip' in (result as object));
  assert.ok(runs < 200, `${runs} runs`);
});

test('a write stores a coin flip of a schema that catches its errors, or drops a field', async () => {
  let flips = 0;
  const flip = z
    .string()
    .regex(/^[ab]$/)
    .default(() => (++flips % 7 === 0 ? 'a' : 'b'));
  const dropping = z.object({ flip, old: n }).transform((old) => ({ flip: old.flip }));
  for (const schema of [z.object({ flip }).catch({ flip: 'b' }), dropping]) {
    for (let write = 0; write < 8; write++) assert.ok('flip' in ((await stored(schema, { old: 1 })) as object));
  }
});

test('a write stores a random default of a schema that catches its errors, or strips a field', async () => {
  const user = z.object({ key: random, role: z.enum(['user']).default('user') });
  for (const schema of [user, user.catch({ key: '', role: 'user' }), z.union([user, z.object({})])]) {
    assert.match(((await stored(schema, { stripped: 1 })) as { key: string }).key, /^[-\da-f]{36}$/);
  }
});

test('a write stores coin flips and times, and no field that is computed from them', async () => {
  let flips = 0;
  const flip = z.enum(['a', 'b']).default(() => (++flips % 3 === 0 ? 'a' : 'b'));
  const day = z.iso.date().catch(() => '2027-01-31');
  const schema = z
    .object({ key: random, flip, other: flip, day, at: n.default(Date.now) })
    .transform((old) => ({ ...old, label: `arm ${old.flip}`, until: old.at + 1 }));
  for (let write = 0; write < 12; write++) {
    const names = Object.keys((await stored(schema, { stripped: 1 })) as object);
    assert.deepEqual(names.toSorted(), ['at', 'day', 'flip', 'key', 'other', 'stripped']);
  }
});

test('a default Date is not stored if it would be read as a string', async () => {
  assert.deepEqual(await stored(z.object({ at: z.any().default(() => new Date(0)) }), {}), {});
});

test('the runs of a schema do not grow with the number of random defaults', async () => {
  let runs = 0;
  const items = z.array(z.object({ weight: n.max(1).default(Math.random) }));
  const schema = z.preprocess((given) => ++runs && given, items);
  const empty = Array.from({ length: 100 }, () => ({}));
  const result = (await stored(schema, empty)) as { weight?: number }[];
  assert.deepEqual([result.filter(({ weight }) => weight !== undefined).length, runs], [100, 4]);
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

test('a default that its own field would refuse is not stored', async () => {
  const schema = z.object({ n: n.min(1).default(0), name: z.string().min(1).default(''), key: random });
  for (const _ of ['proven', 'known']) assert.deepEqual(Object.keys((await stored(schema, {})) as object), ['key']);
});

test('a schema gets the JSON form of a value, and its changes to that input are not stored', async () => {
  const seen: unknown[] = [];
  const schema = z.any().transform((given) => {
    seen.push(structuredClone(given));
    given.inner.n += 1;
    return 0;
  });
  const inner = { n: -0, gone: undefined, [Symbol('hidden')]: 1 };
  for (const other of [[1], [undefined], new Date(0), JSON.parse('{"__proto__":{"a":1}}')]) {
    const expected = JSON.parse(JSON.stringify({ inner, other }));
    assert.deepEqual([await stored(schema, { inner, other }), seen.pop()], [expected, expected]);
  }
});

test('a write runs its schema twice once the defaults are known, however many it stores', async () => {
  let runs = 0;
  const schema = z.array(z.object({ unit: z.enum(['kg']).default('kg'), n: n.default(1) })).refine(() => ++runs);
  const lines = Array.from({ length: 100 }, () => ({}));
  await stored(schema, lines);
  runs = 0;
  assert.deepEqual(
    await stored(schema, lines),
    lines.map(() => ({ unit: 'kg', n: 1 })),
  );
  assert.equal(runs, 2);
});

test('a copy gets the unknown fields of its own original', async () => {
  const place = z.object({ n });
  const places = { home: { n: 1, door: 'a' }, work: { n: 2, door: 'b' } };
  const swapped = await updated(z.object({ home: place, work: place }), places, ({ home, work }) => ({
    home: { ...work },
    work: { ...home },
  }));
  assert.deepEqual(swapped, { home: places.work, work: places.home });

  const twins = [{ n: 1 }, { n: 1, gift: 'Ann' }];
  assert.deepEqual(await updated(z.array(place), twins, (old) => structuredClone(old)), twins);
});

/** Stores both values, and starts the second write at each moment of the first. Yields what is stored. */
async function* interleaved(newSchema: () => Schema<unknown, unknown>, first: unknown, second: unknown) {
  for (let lag = 0; lag < 30; lag++) {
    await using store = testStore();
    const schema = newSchema();
    const writing = store.value('a', schema).put(first);
    for (let turn = 0; turn < lag; turn++) await Promise.resolve();
    await Promise.all([writing, store.value('b', schema).put(second)]);
    yield [await store.value('a').json().get(), await store.value('b').json().get()] as Record<string, object>[];
  }
}

test('a synchronous write causes no unhandled rejection in an async write with the same schema', async () => {
  const owner = z.preprocess(async (given) => structuredClone(given), z.object({ key: random })).optional();
  for await (const [first] of interleaved(() => z.object({ owner }), { owner: {} }, {})) {
    assert.deepEqual(Object.keys(first?.owner ?? {}), ['key']);
  }
});

test('a synchronous write stores its random default beside an async write with the same schema', async () => {
  const owner = n.refine(async () => true).optional();
  const key = z
    .string()
    .optional()
    .transform((given) => given ?? randomUUID());
  const newSchema = () => z.preprocess(shallowCopy, z.object({ owner, key }));
  for await (const [, second] of interleaved(newSchema, { owner: 1 }, {})) {
    assert.deepEqual(Object.keys(second ?? {}), ['key']);
  }
});

test('a trial does not run the options of a union after the one that matches', async () => {
  // Zod 3's async parse runs all options.
  const current = z3.object({ n: z3.number() }).transform((given) => ({ ...given, password: 'decrypted' }));
  const schema = z3.union([current, z3.object({ password: z3.string() })]);
  assert.deepEqual(await updated(schema, { n: 1 }, (old) => ({ ...old, n: 2 })), { n: 2 });
});

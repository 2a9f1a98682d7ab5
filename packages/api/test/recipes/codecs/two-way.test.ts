/** Tests twoWay(), which gives a schema that converts the function that converts back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { twoWay } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';
import { bothWays, decrypt, encrypt, euros, n, namesOf, oneWay, random, secret, stored, updated } from './setup.js';

test('a price is converted once by each kind of write', async () => {
  await using store = testStore();
  const offer = store.value('offer', bothWays(z.object({ price: euros })), { initial: { price: 20 } });
  await offer.update((old) => ({ price: old.price + 5 }));
  await offer.put(await offer.get());
  await store.transact(async (tx) => tx.put(offer, await tx.get(offer)));
  assert.deepEqual(await store.transact((tx) => tx.update(offer, (old) => ({ price: old.price + 1 }))), { price: 26 });
  assert.equal(await store.value('offer').text().get(), '{"price":2600}');
});

test('values, caches, jobs, repeats, memos and channels read a secret that the store never holds', async () => {
  await using store = testStore();
  const [schema, value] = [bothWays(z.object({ token: secret })), { token: 'hunter2' }];
  const [queue, channel] = [store.queue('queue', { schema }), store.channel('channel', { schema })];
  const [read, texts]: [unknown[], string[]] = [[], []];
  await channel.subscribe((message) => void read.push(message));
  await store
    .channel('channel')
    .text()
    .subscribe((text) => void texts.push(text));

  await store.value('values/a', schema).put(value);
  await queue.add(value);
  await queue.repeat('repeat', { pattern: '* * * * *', value });
  await channel.publish(value);
  for (const load of [() => value, assert.fail]) {
    read.push(await store.memo('memo/', { bytesMax: 2 ** 20, schema }).get('a', load));
  }
  read.push(await store.value('values/a', schema).get(), (await store.cache({ prefix: 'values/' }, schema)).get('a'));
  for await (const found of store.kv.scan({ prefix: '' })) texts.push(String(found.value));
  void queue.work((job) => void read.push(job.value));
  while (read.length < 7) await store.clock.advance(10_000);

  assert.deepEqual(read, Array(7).fill(value));
  assert.doesNotMatch(texts.join(), /hunter2/);
  assert.ok(texts.filter((text) => text.includes(btoa('hunter2'))).length >= 5);
});

test("a queue's reads return what its writes take", async () => {
  await using store = testStore();
  const seconds = z.codec(z.int(), z.date(), { decode: (at) => new Date(at * 1000), encode: (at) => +at / 1000 });
  const queue = store.queue('q', { schema: bothWays(z.object({ price: euros, at: seconds })), attempts: 1 });
  const value = { price: 20, at: new Date(5000) };
  await queue.add(value, { id: 'a' });
  await queue.repeat('r', { pattern: '0 0 1 6 *', value });

  const reads: ({ value: typeof value } | undefined)[] = [await queue.get('a'), await queue.getRepeat('r')];
  for await (const job of queue.jobs()) reads.push(job);
  await new Promise((resolve) => {
    void queue.work(() => assert.fail(), { onFailure: (_, attempt) => resolve(reads.push(attempt)) });
  });
  reads.push(await queue.finished('a'), ...(await queue.failed()), ...(await queue.repeats()));
  assert.deepEqual(
    reads.map((read) => read?.value),
    Array.from({ length: 7 }, () => value),
  );
});

const listed = async (queue: { jobs(): AsyncIterable<{ value: unknown }> }): Promise<unknown[]> => {
  const all: unknown[] = [];
  for await (const job of queue.jobs()) all.push(job.value);
  return all;
};

test('a queue lists a value as it is stored if the schema refuses it, or has no encode()', async () => {
  await using store = testStore();
  const Login = z.object({ token: secret });
  const values = [{ token: encrypt('hunter2') }, { token: 'no ciphertext' }, { token: 1 }];
  for (const value of values) await store.queue('q').add(value);
  assert.deepEqual(await listed(store.queue('q', { schema: Login })), values);
  assert.deepEqual(await listed(store.queue('q', { schema: bothWays(Login) })), values.with(0, { token: 'hunter2' }));
});

test('a write stores the defaults, and nothing that the schema strips, shortens or computes', async () => {
  const Login = z
    .object({ token: z.string().transform(decrypt), card: z.string().transform((all) => all.slice(-4)), key: random })
    .transform((login) => ({ ...login, header: `Bearer ${login.token}` }));
  const schema = twoWay(Login, async (login) => ({ ...login, token: encrypt(login.token) }));
  const given = { token: 'hunter2', card: '4000123456789010', hash: 1 };
  assert.deepEqual(await namesOf(schema, given), ['card', 'key', 'token']);
  assert.doesNotMatch(JSON.stringify(await stored(schema, given)), /hunter2|40001234/);
});

test('an update keeps the unknown fields of encrypted items and of renamed lists', async () => {
  const logins = bothWays(z.array(z.object({ n, password: secret })));
  const list = [1, 2, 3].map((one) => ({ n: one, password: encrypt(`p${one}`), newer: one }));
  const changed = await updated(logins, list, (old) => [...structuredClone(old.slice(2)), { ...old[0], n: 9 }]);
  assert.deepEqual(
    (changed as typeof list).map((one) => [one.n, decrypt(one.password), one.newer]),
    [
      [3, 'p3', 3],
      [9, 'p1', 1],
    ],
  );

  const Order = z
    .object({ n, line_items: z.array(z.object({ n })) })
    .transform((row) => ({ n: row.n, lines: row.line_items }));
  const order = { n: 1, line_items: [{ n: 1, newer: 1 }], newer: 2 };
  const renaming = twoWay(Order, (read) => ({ n: read.n, line_items: read.lines }));
  assert.deepEqual(await updated(renaming, order, (old) => ({ ...old, n: 2 })), { ...order, n: 2 });
});

test('encode() gets items without a symbol, which a record would refuse', async () => {
  const prices = bothWays(z.array(z.record(z.string(), euros)));
  assert.deepEqual(await updated(prices, [{ tea: 200 }], ([old]) => [{ ...old, cake: 3 }]), [{ tea: 200, cake: 300 }]);
});

test('a change of a bigint, a Set, bytes or a private field is stored', async () => {
  class Token {
    readonly #text: string;
    constructor(text: string) {
      this.#text = text;
    }
    reveal(): string {
      return this.#text;
    }
  }
  const schema = bothWays(
    z.object({
      wei: z.codec(z.string(), z.bigint(), { decode: BigInt, encode: String }),
      ids: z.codec(z.array(n), z.set(n), { decode: (all) => new Set(all), encode: (all) => [...all] }),
      key: z.codec(z.hex(), z.instanceof(Buffer), {
        decode: (hex) => Buffer.from(hex, 'hex'),
        encode: (key) => key.toString('hex'),
      }),
      token: z.codec(z.string(), z.instanceof(Token), {
        decode: (text) => new Token(text),
        encode: (token) => token.reveal(),
      }),
    }),
  );
  const result = await updated(schema, { wei: '1', ids: [1], key: '00', token: 'a', newer: 1 }, (old) => ({
    wei: old.wei + 1n,
    ids: old.ids.add(2),
    key: old.key.fill(255),
    token: new Token('b'),
  }));
  assert.deepEqual(result, { wei: '2', ids: [1, 2], key: 'ff', token: 'b', newer: 1 });
});

test('an invalid value, an encode() that undoes nothing and wrong arguments are refused', async () => {
  const Offer = z.object({ price: euros });
  await assert.rejects(stored(bothWays(Offer), { price: '5' }), {
    kind: 'invalid',
    message: /^price: .*expected number/,
  });
  await assert.rejects(
    stored(
      twoWay(Offer, (offer) => offer),
      { price: 2000 },
    ),
    oneWay('price'),
  );
  assert.throws(() => twoWay({} as never, String), /schema is .*Standard Schema/);
  assert.throws(() => twoWay(Offer, undefined as never), /encode is/);
});

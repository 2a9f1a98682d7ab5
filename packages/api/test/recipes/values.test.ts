/** Tests typed values, including initial values, update() with schemas, and values that JSON cannot represent. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';
import { n } from './codecs/setup.js';

const INVALID = { kind: 'invalid' };
const seconds = z.number().transform((count) => count * 1000);

test('callers cannot mutate an initial value', async () => {
  const store = testStore();
  const initial = { deep: { n: 0 } };
  const schema = z.object({ deep: z.object({ n }) });
  for (const value of [store.value('a').json({ initial }), store.value('b', schema, { initial })]) {
    const count = (old: typeof initial): typeof initial => {
      old.deep.n += 1;
      return old;
    };
    await Promise.all([1, 2, 3].map(() => value.update(count)));
    assert.deepEqual([(await value.get())?.deep.n, initial.deep.n], [3, 0]);
  }
});

test('frozen objects and custom objects returned by a schema transform are not copied', async () => {
  const store = testStore();
  await store.kv.put('v', '{}');
  const outputs = [
    Object.freeze({ plan: 'pro', features: Object.freeze(['mail']) }),
    Object.defineProperty({}, 'total', { get: () => 1, enumerable: true }),
    Object.defineProperty({}, 'toJSON', { value: () => 1 }),
    new (class extends Array {})(),
  ];
  for (const output of outputs) {
    const schema = z.object({}).transform(() => ({ output }));
    assert.equal((await store.value('v', schema).get())?.output, output);
  }
});

test("get() copies a schema's default value, but not an object returned by a schema transform", async () => {
  const store = testStore();
  await store.kv.put('v', '{"plans":["pro"]}');
  const plans = { pro: { features: ['mail'] } };
  const wallet = { cards: [] };
  const schema = z.object({
    plans: z.array(z.literal('pro').transform((name) => plans[name])),
    wallet: z.object({ cards: z.array(n) }).default(wallet),
  });
  const read = await store.value('v', schema).get();
  assert.equal(read?.plans[0], plans.pro);
  assert.notEqual(read.wallet.cards, wallet.cards);
});

test('an initial value is validated by the schema but not transformed', async () => {
  const store = testStore();
  const schema = z.object({ n: n.min(1), d: n.default(1) });
  await assert.rejects(store.value('v', schema, { initial: { n: 0, d: 1 } }).get(), /initial value that is invalid/);
  assert.equal(await store.value('v', z.string().transform(Number), { initial: 5 }).get(), 5);
  const timed = store.value('v', z.object({ t: seconds, n }), { initial: { t: 5000, n: 0 } });
  assert.deepEqual(await timed.get(), { t: 5000, n: 0 });
  await assert.rejects(
    timed.update((old) => ({ ...old, n: 1 })),
    /would not read t back.*twoWay/,
  );
});

test('bytes are refused before their toJSON() makes a number of each', async (t) => {
  await using store = testStore();
  const file = Buffer.alloc(10);
  const toJSON = t.mock.method(file, 'toJSON');
  for (const input of [file, { name: 'a.mp4', file }, [{ files: [file] }], { toJSON: () => ({ file }) }]) {
    const refusal = { ...INVALID, message: /(it|file|0) is bytes.*base64/ };
    await assert.rejects(store.kv.put('upload', '', { once: { id: 'upload', input } }), refusal);
    await assert.rejects(store.value('upload', z.any()).put(input), refusal);
  }
  assert.equal(toJSON.mock.callCount(), 0);
});

test('a deduplicated update() does not call its callback again', async () => {
  const balance = testStore().value('balance').json<number>();
  await balance.put(10);
  assert.equal(await balance.update((old) => old - 10, { once: 'pay' }), 0);
  assert.equal(await balance.update(() => assert.fail(), { once: 'pay' }), 0);
  await balance.delete();
  assert.equal(await balance.update(() => assert.fail(), { once: 'pay' }), 0);
});

test('invalid options, schemas and JSON are rejected', async () => {
  const store = testStore();
  const value = store.value('v').json();
  await assert.rejects(
    value.update((old) => old, null as never),
    INVALID,
  );
  await assert.rejects(store.cache({ prefix: 'a' }, {} as never), INVALID);
  assert.throws(() => store.queue('q', { schema: {} as never }), INVALID);
  for (const lost of [Number.NaN, Infinity, new Map([[1, 2]]), new Set([1]), Promise.resolve(), new Date(Number.NaN)]) {
    await assert.rejects(value.put(lost), INVALID);
    await assert.rejects(store.kv.merge('v', { lost }), INVALID);
  }
  await value.put({ date: new Date(0), omitted: undefined, empty: {}, none: null });
});

test('a detached buffer is rejected rather than treated as empty', async () => {
  const { kv } = testStore();
  const gone = new Uint8Array(4);
  structuredClone(gone, { transfer: [gone.buffer] });
  await assert.rejects(kv.put('a', gone), INVALID);
  await assert.rejects(kv.deleteRange({ prefix: gone }), INVALID);
});

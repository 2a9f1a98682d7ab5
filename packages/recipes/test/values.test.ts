/** Typed values: initial values, what update() preserves, and values that JSON cannot hold. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Schema } from '@quorate/recipes';
import { testStore } from '@quorate/replica/test-store';
import { z } from 'zod';

const INVALID = { kind: 'invalid' };
const seconds = z.number().transform((count) => count * 1000);
const n = z.number();

/** Returns the stored JSON after one update. */
async function updated<Output>(
  schema: Schema<unknown, Output>,
  stored: unknown,
  change: (old: Output) => unknown,
): Promise<unknown> {
  const store = testStore();
  await store.value('v').json().put(stored);
  await store.value('v', schema).update(change);
  return await store.value('v').json().get();
}

test('callers cannot mutate an initial value or a default', async () => {
  const store = testStore();
  const initial = { deep: { n: 0 } };
  const schema = z.object({ deep: z.object({ n }) });
  for (const value of [store.value('a').json({ initial }), store.value('b', schema.default(initial))]) {
    const count = (old: typeof initial): typeof initial => {
      old.deep.n += 1;
      return old;
    };
    await Promise.all([1, 2, 3].map(() => value.update(count)));
    assert.deepEqual([(await value.get())?.deep.n, initial.deep.n], [3, 0]);
  }
});

test('an initial value is an output of its schema', async () => {
  const store = testStore();
  const schema = z.object({ n: n.min(1), d: n.default(1) });
  await assert.rejects(store.value('v', schema, { initial: { n: 0, d: 1 } }).get(), /initial value that does not fit/);
  assert.equal(await store.value('v', z.string().transform(Number), { initial: 5 }).get(), 5);
  const timed = store.value('v', z.object({ t: seconds, n }), { initial: { t: 5000, n: 0 } });
  await assert.rejects(
    timed.update((old) => ({ ...old, n: 1 })),
    /t is not stored yet/,
  );
  assert.deepEqual(await timed.update(({ t }) => ({ t: t / 1000, n: 1 })), { t: 5000, n: 1 });
});

test('update keeps the stored form of untouched and unknown fields', async () => {
  const fields: readonly (readonly [z.ZodType, unknown])[] = [
    [seconds, 5],
    [z.string().transform(BigInt), '5'],
    [z.string().transform((text) => text.split(',')), 'a,b'],
    [z.array(n).transform((list) => new Set(list)), [1]],
    [z.array(seconds).transform((list) => list.toSorted((a, b) => a - b)), [3, 1]],
    [z.coerce.date(), '2030-01-01'],
    [z.enum(['a']).catch('a'), 'newer'],
    [z.object({ t: seconds }), { t: 1, newer: 2 }],
    [z.object({ a: n }).transform(({ a }) => ({ b: a })), { a: 1 }],
  ];
  for (const [field, value] of fields) {
    const stored = { field: value, n: 0, newer: true };
    assert.deepEqual(await updated(z.object({ field, n }), stored, (old) => ({ ...old, n: 1 })), { ...stored, n: 1 });
  }
});

test('update follows array elements that are moved, copied or removed', async () => {
  const schema = z.array(z.object({ id: n, t: seconds, n }));
  const [a, b, c] = [1, 2, 3].map((id) => ({ id, t: 5, n: 0, newer: id }));
  assert.deepEqual(await updated(schema, [a, b, c], (old) => old.slice(1).toReversed()), [c, b]);
  const copied = await updated(schema, [a, b], (old) => old.toReversed().map((item) => ({ ...item, n: 1 })));
  assert.deepEqual(
    copied,
    [b, a].map((item) => ({ ...item, n: 1 })),
  );
  assert.deepEqual(await updated(z.array(seconds), [1, 2], (old) => [3, ...old]), [3, 1, 2]);
});

test('update works with defaults, removals, and schemas that sort, derive or migrate', async () => {
  const defaults = z.object({ n: n.default(1), d: n.default(7), t: seconds.prefault(5), gone: n.optional() });
  assert.deepEqual(await updated(defaults, { gone: 1 }, (old) => ({ d: old.d, t: old.t, n: old.n + 1 })), {
    n: 2,
    d: 7,
  });
  assert.deepEqual(
    await updated(
      z.array(n).transform((list) => list.toSorted((a, b) => a - b)),
      [3, 1],
      (old) => [old[1], 0],
    ),
    [3, 0],
  );
  const derived = z.object({ n }).transform((old) => ({ ...old, twice: 2 * old.n }));
  assert.equal(derived.parse(await updated(derived, { n: 1 }, (old) => ({ ...old, n: 2 }))).twice, 4);
  const first = z.object({ v: z.literal(1), t: seconds }).transform(({ t }) => ({ v: 2, t }));
  const versions = z.union([first, z.object({ v: z.literal(2), t: n })]);
  assert.deepEqual(await updated(versions, { v: 1, t: 5 }, (old) => ({ ...old, t: old.t + 1 })), { v: 2, t: 5001 });
  await assert.rejects(
    updated(defaults, {}, (old) => ({ ...old, n: 'x' })),
    INVALID,
  );
});

test('a repeated update does not call its callback', async () => {
  const balance = testStore().value('balance').json<number>();
  await balance.put(10);
  assert.equal(await balance.update((old) => old - 10, { once: 'pay' }), 0);
  assert.equal(await balance.update(() => assert.fail(), { once: 'pay' }), 0);
  await balance.delete();
  assert.equal(await balance.update(() => assert.fail(), { once: 'pay' }), 0);
});

test('wrong options, schemas and JSON are invalid', async () => {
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

/** Tests that what an older release has stored through a schema reads as before, even if the schema converts. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { connect, type Store, twoWay } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { z } from 'zod';
import { Programs } from '../common/programs.js';

/** The last release whose writes stored a schema's input. */
const RELEASE = '0.17.0';

const Order = z.object({
  price: z.codec(z.int(), z.number(), { decode: (cents) => cents / 100, encode: (euros) => Math.round(euros * 100) }),
  token: z.codec(z.string(), z.string(), { decode: atob, encode: btoa }),
  key: z.string().default(() => randomUUID()),
});
const PASSED = { price: 2000, token: btoa('hunter2') };
const MEMO = { bytesMax: 2 ** 20, deadlineMs: 30_000 };
const BOTH_WAYS = twoWay(Order, (order) => Order.encode(order));

async function checkValuesAndMemos(old: Store, ours: Store): Promise<void> {
  await old.value('orders/1', Order).put(PASSED);
  const read = await old.value('orders/1', Order).get();
  const loaded = await old.memo('memo/', { ...MEMO, schema: Order }).get('1', () => PASSED);
  assert.deepEqual([read?.price, read?.token, loaded.price], [20, 'hunter2', 20]);

  for (const schema of [Order, BOTH_WAYS as unknown as typeof Order]) {
    assert.deepEqual(await ours.value('orders/1', schema).get(), read);
    assert.deepEqual(await ours.transact((tx) => tx.get(ours.value('orders/1', schema))), read);
    assert.deepEqual((await ours.cache({ prefix: 'orders/' }, schema)).get('1'), read);
    assert.deepEqual(await ours.memo('memo/', { ...MEMO, schema }).get('1', assert.fail), loaded);
  }

  await ours.value('orders/1', BOTH_WAYS).update((order) => ({ ...order, price: order.price + 5 }));
  assert.deepEqual(await old.value('orders/1', Order).get(), { ...read, price: 25 });
}

async function checkJobsAndRepeats(old: Store, ours: Store, name: string, schema: typeof Order): Promise<void> {
  await old.queue(name, { schema: Order }).add(PASSED, { id: 'job' });
  await old.queue(name, { schema: Order }).repeat('repeat', { pattern: '* * * * * *', value: PASSED });

  // Each job fails once, to show that its attempts share its random default.
  const attempts = new Map<string, z.output<typeof Order>[]>();
  const stopping = new AbortController();
  const working = ours.queue(name, { schema, retryAfterMs: 1000 }).work(
    ({ id, attempt, value }) => {
      attempts.set(id, [...(attempts.get(id) ?? []), value]);
      if (attempt === 1) throw new Error('the response was lost');
    },
    { signal: stopping.signal, onFailure() {} },
  );
  const retried = (): z.output<typeof Order>[][] => [...attempts.values()].filter((values) => values.length === 2);
  await waitUntil(() => attempts.get('job')?.length === 2 && retried().length >= 3, 'the job and two runs have ended');
  stopping.abort();
  await working;

  for (const [first, second] of retried()) {
    assert.deepEqual([first?.price, first?.token, second], [20, 'hunter2', first]);
  }
  assert.equal(new Set(retried().map(([first]) => first?.key)).size, retried().length);
}

test('values, memos, jobs and repeats that hold the input of a converting schema read as before', async (t) => {
  const programs = new Programs();
  const cluster = await programs.cluster(['present']);
  const member = cluster.member('node1');
  member.start();
  await member.waitReady();
  const [old, ours] = [await (await programs.connectOf(RELEASE))(member.address), await connect(member.address)];
  t.after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await cluster.stop();
    programs.remove();
  });

  await Promise.all([
    checkValuesAndMemos(old, ours),
    checkJobsAndRepeats(old, ours, 'one-way', Order),
    checkJobsAndRepeats(old, ours, 'two-way', BOTH_WAYS as unknown as typeof Order),
  ]);
});

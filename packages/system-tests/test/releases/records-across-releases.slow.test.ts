/** Tests that the repeats, parts, memos, `once` records and typed values of the previous release go on. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, op, type Store } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { previousRelease } from '@quorate/testkit/releases/frozen';
import { z } from 'zod';
import { Programs } from '../common/programs.js';

const PREVIOUS = previousRelease();

async function storesAt(t: TestContext, server: typeof PREVIOUS | 'present'): Promise<{ old: Store; ours: Store }> {
  const programs = new Programs();
  const cluster = await programs.cluster([server]);
  const member = cluster.member('node1');
  member.start();
  await member.waitReady();
  const [old, ours] = [await (await programs.connectOf(PREVIOUS))(member.address), await connect(member.address)];
  t.after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await cluster.stop();
    programs.remove();
  });
  return { old, ours };
}

/** Runs a worker until the condition holds. */
async function workUntil(
  store: Store,
  name: string,
  handler: (job: never) => unknown,
  isDone: () => boolean | Promise<boolean>,
): Promise<void> {
  const stopping = new AbortController();
  const working = store.queue(name).work(handler as () => unknown, { signal: stopping.signal });
  await waitUntil(isDone, `the worker of ${name} is done`);
  stopping.abort();
  await working;
}

async function checkRepeats(old: Store, ours: Store): Promise<void> {
  const [queue, planned] = [ours.queue('ticks'), [] as number[]];
  const note = ({ plannedAt }: { plannedAt: number }): unknown => planned.push(plannedAt);
  await old.queue('ticks').repeat('tick', { pattern: '* * * * * *', value: 0, priority: 2 });
  for (const [turn, store] of [ours, old, ours].entries()) {
    await workUntil(store, 'ticks', note, () => planned.length > turn);
  }
  assert.deepEqual(
    planned,
    [...new Set(planned)].toSorted((one, other) => one - other),
  );

  await queue.pauseRepeat('tick');
  const { lastAt, nextAt = 0 } = (await queue.getRepeat('tick')) ?? {};
  await workUntil(old, 'ticks', note, () => Date.now() > nextAt + 500);
  assert.equal((await queue.getRepeat('tick'))?.lastAt, lastAt);
  await queue.removeRepeat('tick');
  assert.equal((await ours.kv.range({ prefix: 'ticks/.queue/priority/' })).count, 0);
}

async function checkTree(old: Store, ours: Store): Promise<void> {
  const [pages, books] = [old.queue('pages'), old.queue('books')];
  await books.add(0, { parts: [await pages.prepare(1), await pages.prepare(2, { id: 'late', delayMs: 600_000 })] });
  const isDone = async (): Promise<boolean> => (await pages.counts()).waiting + (await pages.counts()).running === 0;
  await workUntil(old, 'pages', () => 'old', isDone);
  await ours.queue('pages').promote('late');
  await workUntil(ours, 'pages', () => 'ours', isDone);
  let text = '';
  const join = ({ parts }: { parts: { result: string }[] }): unknown =>
    (text = parts.map(({ result }) => result).join());
  await workUntil(ours, 'books', join, () => text !== '');
  assert.equal(text, 'old,ours');
}

async function checkRecords(old: Store, ours: Store): Promise<void> {
  const [theirs, memo] = [old, ours].map((store) =>
    store.memo('memo/', { bytesMax: 2 ** 20, ttlMs: 600_000, deadlineMs: 30_000 }),
  );
  await theirs?.get('a', () => 'old');
  await memo?.get('b', () => 'ours');
  assert.deepEqual([await memo?.get('a', () => 'miss'), await theirs?.get('b', () => 'miss')], ['old', 'ours']);
  await theirs?.get('c', () => memo?.clear().then(() => 'stale'));
  assert.equal(await memo?.get('c', () => 'fresh'), 'fresh');

  for (const [id, first, second] of [
    ['theirs', old, ours],
    ['ours', ours, old],
  ] as const) {
    const once = { id, keepMs: 86_400_000, input: 1 };
    assert.deepEqual([await first.kv.increment(id, { once }), await second.kv.increment(id, { once })], [1, 1]);
    await assert.rejects(ours.kv.increment(id, { once: { ...once, input: 2 } }), { code: 'input-differs' });

    for (const store of [first, second]) {
      const mail = await store.queue('mails').prepare('paid', { id });
      await store
        .txn()
        .do(op.increment(`${id}/paid`), mail)
        .commit({ once: `${id}/payment` });
    }
    assert.equal(await ours.value(`${id}/paid`).text().get(), '1');
  }

  const schema = z.object({ id: z.string().default(() => crypto.randomUUID()), calls: z.number() });
  await old.value('user', schema).put({ calls: 0 });
  const count = (store: Store) =>
    store.value('user', schema).update((user) => ({ ...user, calls: user.calls + 1 }), { once: 'count' });
  assert.deepEqual(await count(old), await count(ours));
}

for (const server of [PREVIOUS, 'present'] as const) {
  test(`programs of both releases take turns at the same records (server: ${server})`, async (t) => {
    const { old, ours } = await storesAt(t, server);
    await Promise.all([checkRepeats, checkTree, checkRecords].map((check) => check(old, ours)));
  });
}

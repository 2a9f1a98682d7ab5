/** The records that recipes keep below `quorate/`: who may use them, and that stored ones stay in effect. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { op, type Store, when } from '@quorate/api';
import { type ClientStore, connect } from '@quorate/client';
import { testStore } from '@quorate/member/test-store';
import { QUORATE_ETCD } from '@quorate/testkit';
import { addUser, openClients } from './stores.js';

const DENIED = { code: 'permission-denied' };

async function keysBelow(store: Store, prefix: string): Promise<readonly string[]> {
  return (await store.kv.range({ prefix })).keyValues.map(({ key }) => String(key));
}

describe('users who share a cluster', () => {
  let opened: Awaited<ReturnType<typeof openClients>>;
  let root: ClientStore;
  /** The user of `app/`. */
  let anna: Store;
  /** The user of `app/` and `pay/`. */
  let bob: Store;
  before(async () => {
    opened = await openClients(QUORATE_ETCD, 'with users');
    ({ root, store: anna } = opened);
    bob = await connect({ ...opened.reach, ...(await addUser(root, 'bob', ['app/', 'pay/'])) });
  });
  after(async () => {
    await bob?.close();
    await opened.close();
  });

  test("a user cannot read, forge or delete the deduplication records for another user's keys", async () => {
    const write = (once: string): Promise<unknown> =>
      Promise.all([
        bob.kv.increment('pay/salary', { by: 512, once }),
        bob.txn().do(op.put('app/log', once), op.put('pay/log', once)).commit({ once }),
        bob.kv
          .deleteRange({ from: 'app/z', to: 'app0', once })
          .then(() => bob.kv.deleteRange({ prefix: 'pay/old/', once })),
      ]);
    await write('first');
    const markers = (await keysBelow(root, 'quorate/once/')).filter((key) => key.includes('pay/'));
    assert.deepEqual(markers, [
      'quorate/once/app/log,pay/log#first',
      'quorate/once/pay/old/|pay/old0#first',
      'quorate/once/pay/salary#first',
    ]);
    for (const marker of markers) {
      await assert.rejects(anna.kv.get(marker), DENIED);
      await assert.rejects(anna.kv.delete(marker), DENIED);
      await assert.rejects(anna.kv.put(marker.replace('first', 'second'), '1'), DENIED);
    }
    await assert.rejects(anna.kv.range({ prefix: 'quorate/once/app/' }), DENIED);
    const { lease } = (await root.kv.get('quorate/once/pay/salary#first')) ?? assert.fail();
    await assert.rejects(anna.leases.revoke(lease), DENIED);
    await assert.rejects(anna.kv.put('quorate/once/app/log#intruder', '1', { lease }), { code: 'lease-not-found' });
    await write('second');
    await write('second');
    assert.equal(String((await bob.kv.get('pay/salary'))?.value), '1024');
    assert.deepEqual(await keysBelow(bob, 'pay/'), ['pay/log', 'pay/salary']);
  });

  test('a write is deduplicated when another user repeats it with the same `once` id', async () => {
    const key = Buffer.from('app/a,b|c#d%2c/\xff', 'latin1');
    for (const [index, callers] of [
      [root, anna, bob],
      [anna, root, bob],
    ].entries()) {
      for (const caller of callers) assert.equal(await caller.kv.increment(key, { once: `é/#%,${index}` }), index + 1);
    }
    const value = anna.value('app/value').json({ initial: 0 });
    assert.equal(await value.update((old) => old + 1, { once: 'r' }), 1);
    assert.equal(await value.update(() => assert.fail('the update ran again'), { once: 'r' }), 1);
    assert.equal((await anna.txn().do(op.get('app/value')).commit({ once: 'r' })).results.length, 1);
  });

  test("a user cannot block other users' writes by tampering with a deduplication lease", async (t) => {
    const eve = await connect({ ...opened.reach, ...(await addUser(root, 'eve', ['app/', 'eve/'])) });
    const payer = await connect({ ...opened.reach, ...(await addUser(root, 'payer', ['app/', 'bonus/'])) });
    t.after(() => Promise.all([eve.close(), payer.close()]));
    await payer.kv.put('app/common', '', { once: 'r' });
    const { lease } = (await eve.kv.get('quorate/once/app/common#r')) ?? assert.fail();
    await assert.rejects(eve.kv.put('eve/block', '', { lease }), DENIED);
    assert.equal(await payer.kv.increment('bonus/n', { once: 'r' }), 1);
  });

  test('access to a rate limit or schedule requires permission on its name', async () => {
    assert.equal((await bob.rateLimit('pay/calls', { count: 1, perMs: 60_000 })).allowed, true);
    assert.equal((await root.rateLimit('pay/calls', { count: 1, perMs: 60_000 })).allowed, false);
    await assert.rejects(anna.rateLimit('pay/calls', { count: 1, perMs: 60_000 }), DENIED);
    await assert.rejects(anna.kv.put('quorate/schedules/pay/report/last', ''), DENIED);
    await assert.rejects(anna.kv.range({ from: 'quorate/limits/app/', to: 'quorate/limits0' }), DENIED);
    await assert.rejects(anna.kv.put('pay/salary', '0', { once: 'r' }), DENIED);
  });
});

/** Makes the writes from which the fixture was made, and returns their results. */
async function writeOnce(store: Store): Promise<readonly unknown[]> {
  const once = 'r/1';
  const txn = store.txn().when(when.exists('app/none')).do(op.put('app/a', '')).otherwise(op.put('app/b', 'first'));
  return [
    (await store.kv.put('app/put', 'first', { once })).created,
    await store.kv.increment('app/n', { by: 5, once }),
    (await store.kv.deleteRange({ prefix: 'app/gone/', once })).deleted,
    await store
      .value('app/v')
      .json({ initial: 0 })
      .update((old) => old + 1, { once }),
    (await txn.commit({ once })).succeeded,
  ];
}

// Tests run from dist, but the fixture is in the source directory.
const RELEASED = Object.entries(
  JSON.parse(readFileSync(new URL('../../test/fixtures/keys-0.3.0.json', import.meta.url), 'utf8')) as Record<
    string,
    string
  >,
);

test('deduplication records and rate limits written by release 0.3.0 still apply', async () => {
  const store = testStore();
  for (const [key, value] of RELEASED) await store.kv.put(key, value, { ttlMs: 60_000 });
  const { revision } = await store.kv.put('app/gone/later', '');
  assert.deepEqual(await writeOnce(store), [true, 5, 0, 1, false]);
  assert.equal((await store.rateLimit('app/calls', { count: 1, perMs: 60_000 })).allowed, false);
  assert.equal((await store.kv.range({ countOnly: true })).revision, revision);
});

test('a write with `once` stores one record, under the name of its keys', async () => {
  const store = testStore();
  await writeOnce(store);
  const { keyValues } = await store.kv.range({ prefix: 'quorate/once/' });
  assert.deepEqual(
    keyValues.map(({ key, value }) => [key, value].join(' ')),
    [
      'quorate/once/app/a,app/b#r%2f1 0',
      'quorate/once/app/gone/|app/gone0#r%2f1 1',
      'quorate/once/app/n#r%2f1 15',
      'quorate/once/app/put#r%2f1 1created',
      'quorate/once/app/v#r%2f1 1=1',
    ],
  );
});

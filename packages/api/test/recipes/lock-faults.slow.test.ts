/** Tests locks under faults: outages, closed stores, lost responses, and what can happen to a reused lease. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { Store, StoreError } from '@quorate/api';
import { connect } from '@quorate/client';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { QUORATE_ETCD } from '@quorate/testkit';
import { openClients } from '../stores.js';

function sleep(store: TestStore, delayMs: number): Promise<void> {
  return new Promise((resolve) => void store.clock.after(delayMs, resolve));
}

/**
 * Makes the store's next transaction fail with an unknown outcome. Returns a function that delivers the transaction
 * after all.
 */
function delayNextWrite(t: TestContext, store: Store): () => Promise<unknown> {
  const backend = Store.backendOf(store);
  const send = backend.txn.bind(backend);
  let delayed: Parameters<typeof send>[0] | undefined;
  const lose: typeof send = (request) => {
    delayed = request;
    return Promise.reject(new StoreError('outcome-unknown', 'unknown', 'the connection was lost'));
  };
  t.mock.method(backend, 'txn', lose, { times: 1 });
  return () => send(delayed ?? assert.fail('nothing was written'), {});
}

test('lock() rejects with lock-lost if its callback keeps running long after the store is closed', async () => {
  for (const [workMs, outcome] of [
    [1_000, 'done'],
    [20_000, 'lock-lost'],
  ] as const) {
    const other = testStore();
    const store = other.another();
    const working = store
      .lock('a', () => sleep(other, workMs))
      .then(
        () => 'done',
        (error: StoreError) => error.kind,
      );
    await other.clock.advance(10);
    await store.close();
    const next = other.lock('a', () => {});
    await other.clock.advance(30_000);
    await next;
    assert.equal(await working, outcome);
  }
});

test("lock() rejects if the lock's key or lease is removed while the callback runs", async () => {
  const store = testStore();
  await assert.rejects(
    store.lock('a', ({ key }) => store.kv.delete(key)),
    { kind: 'lock-lost' },
  );
  await assert.rejects(
    store.lock('a', ({ key }) => store.leases.revoke(BigInt(`0x${key.slice('a/'.length)}`))),
    { kind: 'lock-lost' },
  );
});

test("a lock's signal is aborted when the lock's key is deleted after a compaction", async () => {
  const store = testStore();
  const held = await store.lock('a');
  await store.kv.put('other', '');
  await store.kv.compact((await store.kv.put('other', '')).revision);
  await store.clock.advance(2_000);
  assert.equal(held.signal.aborted, false);
  await store.kv.delete(held.key);
  await store.clock.advance(0);
  assert.equal(held.signal.aborted, true);
});

test('a waiting lock() call survives a store outage and then acquires the lock', async (t) => {
  const store = testStore();
  const down = t.mock.method(Store.backendOf(store).leases, 'grant', () =>
    Promise.reject(new StoreError('outcome-unknown', 'unknown', 'the connection was lost')),
  );
  await assert.rejects(store.lock('a', { waitMs: 0 }), { kind: 'unavailable' });
  await assert.rejects(store.barrier('a', { count: 1, waitMs: 0 }), { kind: 'unavailable' });
  const late = assert.rejects(store.lock('a', { deadlineMs: 30_000 }), { code: 'timeout', outcome: 'rejected' });
  const waiting = [
    store.lock('a', () => {}),
    store.lock('b', { waitMs: 0, deadlineMs: 90_000 }),
    store.semaphore('c', { count: 2, deadlineMs: 90_000 }),
    store.barrier('d', { count: 1 }),
  ];
  await store.clock.advance(60_000);
  await late;
  down.mock.restore();
  await store.clock.advance(6_000);
  await Promise.all(waiting);
});

test('lock() with waitMs: 0 fails during an outage without waiting for a cached lease to expire', async (t) => {
  const store = testStore();
  const options = { ttlMs: 3_600_000, waitMs: 0 };
  await store.lock('a', options, () => {});
  delayNextWrite(t, store);
  t.mock.method(store.leases, 'revoke', () => Promise.reject(new StoreError('no-leader', 'rejected', 'no leader')));
  await Promise.all([assert.rejects(store.lock('a', options), { kind: 'unavailable' }), store.clock.advance(200)]);
  await store.close();
});

test('delayed release and acquire requests do not affect later lock holders', async (t) => {
  const store = testStore();
  const first = await store.lock('a');
  const release = delayNextWrite(t, store);
  await first.release();
  const second = await store.lock('a', { waitMs: 0 });
  await release();
  await store.kv.put('fenced', '', { fence: second });
  await second.release();

  const arrive = delayNextWrite(t, store);
  const third = store.lock('a', { waitMs: 0, deadlineMs: 1_000 }, () => {});
  await store.clock.advance(1_000);
  await third;
  await assert.rejects(arrive(), { code: 'lease-not-found' });
});

test('a lock acquired with a reused lease has its own fence, signal and release()', async () => {
  const store = testStore();
  const first = await store.lock('a');
  await first.release();
  const second = await store.lock('a');
  assert.equal((await store.leases.list()).length, 1);
  await first.release();
  await assert.rejects(store.kv.put('b', '', { fence: first }), { kind: 'lock-lost' });
  await store.clock.advance(60_000);
  await store.kv.put('b', '', { fence: second });
  const copy = { ...second };
  assert.deepEqual([first.signal.aborted, copy.signal.aborted], [true, false]);
  await copy[Symbol.asyncDispose]();
  assert.equal(copy.signal.aborted, true);
});

test("a lock's key and lease are not reused if the application has accessed lock.key", async () => {
  const store = testStore();
  const first = await store.lock('a');
  const { lease } = (await store.kv.get(first.key)) ?? assert.fail('the lock has no key');
  await store.kv.put('attached', '', { lease });
  const next = store.another().lock('a', () => store.kv.get('attached'));
  await store.clock.advance(10);
  await first.release();
  assert.equal(await next, undefined);

  const second = await store.lock('a');
  await second.release();
  const keys = [first.key, second.key];
  await store.lock('a', async () => {
    for (const key of keys) await store.kv.delete(key);
  });
});

test('deleting the key of a released lock does not affect the next holder', async () => {
  const store = testStore();
  const first = await store.lock('a');
  await first.release();
  await store.lock('a');
  assert.equal((await store.kv.delete(first.key)).deleted, 0);
  await assert.rejects(store.another().lock('a', { waitMs: 0 }), { kind: 'conflict' });
});

test('a copy or proxy of a lock handle works like the original', async () => {
  const store = testStore();
  const held = await store.lock('a');
  assert.deepEqual(Object.keys(held), ['name', 'key', 'revision', 'signal', 'release']);
  for (const fence of [new Proxy(held, {}), { ...held }]) {
    assert.deepEqual([fence.key, fence.signal.aborted], [held.key, false]);
    await store.kv.put('b', '', { fence });
  }
  await assert.rejects(store.kv.put('b', '', { fence: { ...held, key: 'b' } }), { kind: 'lock-lost' });
});

test("lock() rejects if the lock's key is deleted and recreated while the callback runs", async () => {
  const store = testStore();
  const work = async (): Promise<void> => {
    const { previous } = await store.kv.deleteRange({ prefix: 'a/', previous: true });
    for (const { key, lease } of previous) await store.kv.put(key, '', { lease });
  };
  await assert.rejects(store.lock('a', work), { kind: 'lock-lost' });
});

test('a new waiter does not reuse or overwrite an existing lock key', async () => {
  const store = testStore();
  const listed = await store.lock('a', () => store.kv.range({ prefix: 'a/' }));
  const { key } = listed.keyValues[0] ?? assert.fail('the lock has no key');
  await store.kv.put(key, 'late');
  await store.another().lock('a');
  await assert.rejects(store.lock('a', { waitMs: 0 }), { kind: 'conflict' });
  assert.equal(String((await store.kv.get(key))?.value), 'late');
});

test('a lock that reuses an idle lease still survives a process pause of half the TTL', async () => {
  for (const idleMs of [0, 1_900, 2_900, 5_000]) {
    const store = testStore();
    await store.lock('a', { ttlMs: 6_000 }, () => {});
    await store.clock.advance(idleMs);
    const held = await store.lock('a', { ttlMs: 6_000 });
    store.pause();
    await store.clock.advance(3_000);
    store.resume();
    await store.clock.advance(10_000);
    assert.equal(held.signal.aborted, false);
  }
});

test('lock() gets a new lease if its cached lease has been revoked', async () => {
  const store = testStore();
  const options = { ttlMs: 3_600_000, waitMs: 0 };
  await store.lock('a', options, () => {});
  for (const lease of await store.leases.list()) await store.leases.revoke(lease);
  await store.lock('a', options, () => {});
  assert.equal((await store.leases.list()).length, 1);
  await store.clock.advance(6_000);
  assert.deepEqual(await store.leases.list(), []);
});

test('idle leases are revoked to make room when the lease limit is reached', async (t) => {
  const store = testStore();
  const { leases } = Store.backendOf(store);
  const grant = leases.grant.bind(leases);
  t.mock.method(leases, 'grant', async (...given: Parameters<typeof grant>) => {
    if ((await store.leases.list()).length > 0) throw new StoreError('invalid-argument', 'invalid', 'too many leases');
    return await grant(...given);
  });
  for (const ttlMs of [10_000, 20_000]) await store.lock('a', { ttlMs }, () => {});
  await store.lock('a');
  await assert.rejects(store.lock('b'), { message: 'too many leases' });
});

test('idle leases are revoked by close() and do not keep the process alive', async (t) => {
  const opened = await openClients(QUORATE_ETCD);
  t.after(() => opened.close());
  const store = await connect(opened.endpoints);
  await Promise.all(['a', 'b'].map((name) => store.lock(name, () => {})));
  // close() waits only briefly for the revocations, and a busy server can take longer.
  const { leases } = Store.backendOf(store);
  const revoke = leases.revoke.bind(leases);
  t.mock.method(leases, 'revoke', (id: bigint) => revoke(id, {}));
  await store.close();
  assert.deepEqual(await opened.store.leases.list(), []);

  const program = `
    const { connect } = await import('${import.meta.resolve('@quorate/client')}');
    const store = await connect('${opened.endpoints.join()}');
    const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
    const before = timers();
    await store.lock('a', () => {});
    console.log(timers() - before);
    await store.close();`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  assert.equal(stdout.trim(), '0');
});

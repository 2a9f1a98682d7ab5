/**
 * Counts the requests, keys and events that locks and semaphores cost. The member's own work is counted in the store's
 * tests.
 */
import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import { Store } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import type { Opened } from '../local-stores.js';
import { shareOfStores } from '../store-shares.js';
import { STORES } from '../stores.js';

/** A lease of this length needs no renewal during a test. */
const ttlMs = 600_000;

interface Costs {
  writes: number;
  leaseCalls: number;
  reads: number;
  keys: number;
  /** Watches of waiters. A holder watches its own key too, but only after a second. */
  watches: number;
  events: number;
}

const NOTHING: Costs = { writes: 0, leaseCalls: 0, reads: 0, keys: 0, watches: 0, events: 0 };

/** Counts what the stores send and receive from now on. */
function costsOf(t: TestContext, ...stores: readonly Store[]): Costs {
  const costs = { ...NOTHING };
  for (const store of new Set(stores)) {
    const backend = Store.backendOf(store);
    const txn = backend.txn.bind(backend);
    const range = backend.range.bind(backend);
    const watch = backend.watch.bind(backend);
    const leases = { ...backend.leases };
    t.mock.method(backend, 'txn', async (...given: Parameters<typeof txn>) => {
      const done = await txn(...given);
      costs.writes += 1;
      for (const result of done.results) if (result.kind === 'range') costs.keys += result.keyValues.length;
      return done;
    });
    t.mock.method(backend, 'range', async (...given: Parameters<typeof range>) => {
      const read = await range(...given);
      costs.reads += 1;
      costs.keys += read.keyValues.length;
      return read;
    });
    t.mock.method(backend, 'watch', async function* (...given: Parameters<typeof watch>) {
      for await (const batch of watch(...given)) {
        if (batch.events.length === 0 && given[1].holdersMax !== undefined) costs.watches += 1;
        costs.events += batch.events.length;
        yield batch;
      }
    });
    t.mock.method(backend.leases, 'grant', (...given: Parameters<typeof leases.grant>) => {
      costs.leaseCalls += 1;
      return leases.grant(...given);
    });
    t.mock.method(backend.leases, 'revoke', (...given: Parameters<typeof leases.revoke>) => {
      costs.leaseCalls += 1;
      return leases.revoke(...given);
    });
  }
  return costs;
}

const KINDS = STORES.filter(({ mode, name }) => mode === 'plain' || name.startsWith('a client of Quorate'));

for (const kind of shareOfStores(2, KINDS)) {
  describe(`the cost of locks on ${kind.name}`, { skip: kind.skip }, () => {
    const isEtcd = kind.name.includes('etcd');
    let opened: Opened;
    before(async () => {
      opened = await kind.open();
    });
    after(() => opened.close());

    test('an uncontended lock or permit costs exactly two writes', async (t) => {
      const { store } = opened;
      await store.kv.put('app/free/user-1', 'data');
      const permits = await Promise.all([1, 2, 3].map(() => store.semaphore('app/few', { count: 4, ttlMs })));
      await store.lock('app/first', { ttlMs }, () => {});
      const costs = costsOf(t, store);
      await store.lock('app/free', { ttlMs }, () => {});
      await (await store.lock('app/free', { ttlMs, waitMs: 0 })).release();
      await store.semaphore('app/few', { count: 4, ttlMs }, () => {});
      assert.deepEqual(costs, { ...NOTHING, writes: 6 });
      await Promise.all(permits.map((permit) => permit.release()));
    });

    test("a lock's lease can be reused after a fenced write", async (t) => {
      const { store } = opened;
      await store.lock('app/fenced', { ttlMs }, (fence) => store.kv.put('app/written', '', { fence }));
      const costs = costsOf(t, store);
      await store.lock('app/fenced', { ttlMs }, (fence) => store.txn().commit({ fence }));
      assert.equal(costs.leaseCalls, 0);
    });

    for (const count of [1, 5]) {
      test(`releasing a permit wakes only one waiter, however many are waiting (permits: ${count})`, async (t) => {
        const { store, other } = opened;
        const name = `app/busy-${count}`;
        const waiters = 40;
        const holders = await Promise.all(Array.from({ length: count }, () => store.semaphore(name, { count, ttlMs })));
        const costs = costsOf(t, other);
        const waiting = Array.from({ length: waiters }, () =>
          other.semaphore(name, { count, ttlMs }, ({ revision }) => revision),
        );
        await waitUntil(() => costs.writes >= waiters, 'all wait');
        // A holder that stays must not hold up the other permits.
        await holders.pop()?.release();
        assert.equal(new Set(await Promise.all(waiting)).size, waiters);
        if (isEtcd) assert.ok(costs.keys <= waiters * (count + 1) ** 2, `${costs.keys} keys`);
        else assert.deepEqual([costs.keys, costs.reads, costs.events], [0, 0, waiters]);
        await Promise.all(holders.map((held) => held.release()));
      });
    }

    test('lock() with waitMs: 0 reads only two keys, however many callers are waiting', async (t) => {
      const { store, other } = opened;
      const held = await store.lock('app/tried', { ttlMs });
      const waiting = Array.from({ length: 10 }, () => store.lock('app/tried', { ttlMs }, () => {}));
      await waitUntil(async () => (await store.kv.range({ prefix: 'app/tried/' })).count === 11, 'all wait');
      const costs = costsOf(t, other);
      await assert.rejects(other.lock('app/tried', { waitMs: 0 }), { kind: 'conflict' });
      if (!isEtcd) assert.equal(costs.keys, 2);
      await held.release();
      await Promise.all(waiting);
    });

    test('keys without a matching lease are not treated as lock waiters', async () => {
      const { store, other } = opened;
      for (const key of ['0', '00', '1', 'abc']) await store.kv.put(`app/data/${key}`, 'data');
      const held = await store.lock('app/data', { waitMs: 0 });
      for (const key of ['2', '3', '4']) await store.kv.put(`app/data/${key}`, 'data');
      await assert.rejects(other.lock('app/data', { waitMs: 0 }), { kind: 'conflict' });
      const next = other.lock('app/data', ({ revision }) => revision);
      await held.release();
      assert.ok((await next) > held.revision);
      await assert.rejects(store.barrier('app/data', { count: 2, waitMs: 0 }), { kind: 'conflict' });
      // A call that fails waits only briefly for the deletion of its key.
      await waitUntil(async () => (await store.kv.range({ prefix: 'app/data/' })).count === 7, 'only the data is left');
      const leaders = store.leader('app/data');
      assert.equal((await leaders.next()).value, undefined);
      await leaders.return();
      await store.lead('app/data', () => {});
    });
  });
}

/**
 * Sells a stock with bounded increments at real members: through the death of the leader, and through a rolling
 * upgrade.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store } from '@quorate/api';
import { type ClientStore, connect, op, type StoreError } from '@quorate/client';
import { connect as connectFromBrowser } from '@quorate/client/browser';
import { previousRelease } from '@quorate/testkit/releases/frozen';
import { Programs } from '../common/programs.js';
import { startCluster } from '../common/support.js';

/** The deadline is long, because a busy test machine may stall for the default one. */
const CALL = { deadlineMs: 60_000 };

/** Resolves with `sold`, or with the error's code. */
function buy(store: Store, order: string, stock = 'stock'): Promise<string> {
  return store
    .txn()
    .do(op.increment(stock, -1, { min: 0 }), op.put(order, ''))
    .commit(CALL)
    .then(
      () => 'sold',
      (error: StoreError) => error.code,
    );
}

async function keysOf(store: Store, prefix: string): Promise<string[]> {
  return (await store.kv.range({ prefix, ...CALL })).keyValues.map(({ key }) => String(key));
}

test('exactly 1,000 seats are sold to 5,000 competing buyers even if the leader is killed mid-sale', async (t) => {
  const cluster = await startCluster({ size: 3 });
  t.after(() => cluster.stop());
  const stores = await Promise.all([1, 2, 3, 4].map(() => connect(cluster.addresses())));
  t.after(() => Promise.all(stores.map((store) => store.close())));
  const [first] = stores as [ClientStore];
  await first.kv.put('stock', '1000');
  const leader = await cluster.leader();
  let ended = 0;
  const endedAtKill = leader.exited.then(() => ended);
  const orders = Array.from({ length: 5_000 }, (_, at) => `orders/${at}`);
  const endings = await Promise.all(
    orders.map(async (order, at) => {
      // If this process stalls, the leader answers all other buyers before it is killed.
      if (at >= 4_900) await endedAtKill;
      const ending = await buy(stores[at % 4] as Store, order);
      if (++ended === 300) void leader.kill('SIGKILL');
      return ending;
    }),
  );
  assert.ok((await endedAtKill) < 5_000, 'the leader has died during the sale');
  assert.deepEqual([...new Set(endings)].toSorted(), ['out-of-bounds', 'sold']);
  const sold = orders.filter((_, at) => endings[at] === 'sold');
  assert.equal(sold.length, 1_000);
  assert.deepEqual(await keysOf(first, 'orders/'), sold.toSorted());
  assert.equal(String((await first.kv.get('stock'))?.value), '0');
});

test('counter bounds and rate limits are enforced during a rolling upgrade', async (t) => {
  const programs = new Programs();
  const cluster = await programs.cluster([previousRelease(), previousRelease(), previousRelease()]);
  t.after(() => cluster.stop().finally(() => programs.remove()));
  for (const member of cluster.members) member.start();
  await Promise.all(cluster.members.map((member) => member.waitReady()));
  const addresses = cluster.addresses();
  const stores = await Promise.all(
    addresses.map((_, at) => connect([...addresses.slice(at), ...addresses.slice(0, at)])),
  );
  t.after(() => Promise.all(stores.map((store) => store.close())));
  const [first] = stores as [ClientStore];
  const resetAt = new Date(Date.now() + 3_600_000).setUTCSeconds(0, 0);
  let rounds = 0;
  const sellOut = async (buyers: readonly Store[]): Promise<void> => {
    const name = `round-${rounds++}`;
    await first.kv.put(name, '4', CALL);
    const all = [...buyers, ...buyers];
    const [endings, checks] = await Promise.all([
      Promise.all(all.map((store, at) => buy(store, `${name}/${at}`, name))),
      Promise.all(all.map((store) => store.rateLimit(name, { count: 4, resetAt, ...CALL }))),
    ]);
    assert.deepEqual(endings.toSorted(), [...Array(all.length - 4).fill('out-of-bounds'), ...Array(4).fill('sold')]);
    assert.deepEqual([(await keysOf(first, `${name}/`)).length, checks.filter((one) => one.allowed).length], [4, 4]);
  };
  const pages = await Promise.all(addresses.map((address) => connectFromBrowser(`http://${address}`)));
  t.after(() => Promise.all(pages.map((page) => page.close())));
  await sellOut([...stores, ...pages]);
  for (const member of cluster.members) {
    const rolling = { isOver: false };
    const restart = async (): Promise<void> => {
      await member.kill('SIGTERM');
      programs.use(member, 'present');
      member.start();
      await member.waitReady();
    };
    const restarted = restart().finally(() => (rolling.isOver = true));
    while (!rolling.isOver) await sellOut(stores);
    await restarted;
    await sellOut([...stores, ...pages]);
  }
});

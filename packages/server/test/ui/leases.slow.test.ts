/** Tests the web page's calls about locks and leases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { runPage } from '@quorate/testkit/servers/page-calls';
import type { Lease, Lock } from '@quorate/ui/protocol/work';

const ttlMs = 600_000;

async function leaseWith(store: Store, id: bigint, ...keys: readonly string[]): Promise<void> {
  await store.leases.grant({ ttlMs, id, keepAlive: false });
  for (const key of keys) await store.kv.put(key, '', { lease: id });
}

function summaryOf({ name, kind, count, length }: Lock): string {
  return `${name.text}: ${kind} for ${count}, ${length} in line`;
}

test('the lock list shows the holders and waiters of every kind of lock, including etcd locks', async (t) => {
  const { store, page } = await runPage(t);
  const stopping = new AbortController();
  const options = { ttlMs, signal: stopping.signal };
  const forever = (): Promise<unknown> => new Promise((resolve) => stopping.signal.addEventListener('abort', resolve));
  const running = Promise.allSettled([
    ...[1, 2].map(() => store.lock('lock', options, forever)),
    ...[1, 2, 3].map(() => store.semaphore('lock/few', { count: 2, ...options }, forever)),
    store.barrier('start', { count: 4, ...options }),
    store.lead('leader', forever, { as: 'anna', ...options }),
    store.queue('q').work(() => {}, options),
  ]);
  // The lease that was granted first joins last.
  await leaseWith(store, 0xaan, 'other key');
  await leaseWith(store, 0xbbn, 'etcd/bb', 'no lock/aa');
  await store.kv.put('etcd/aa', '', { lease: 0xaan });
  await waitUntil(async () => (await store.kv.range({ countOnly: true })).count === 13);

  const { rows } = await page.call('locks');
  assert.deepEqual(rows.map(summaryOf), [
    'etcd: lock for 1, 2 in line',
    'leader: election for 1, 1 in line',
    'lock: lock for 1, 2 in line',
    'lock/few: semaphore for 2, 3 in line',
    'start: barrier for 4, 1 in line',
  ]);
  assert.deepEqual(rows.map(({ places }: Lock) => places[0]?.process?.text).slice(0, 3), [
    undefined,
    'anna',
    store.processName,
  ]);
  const { lock } = (await page.call('lock', { name: 'etcd' })) as { lock: Lock };
  assert.deepEqual(
    lock.places.map(({ lease }) => [lease.id, lease.ttlMs]),
    [
      ['bb', ttlMs],
      ['aa', ttlMs],
    ],
  );
  assert.deepEqual(await page.call('lock', { name: 'no lock' }), {});
  stopping.abort();
  await running;
});

test('locks and leases are paginated', async (t) => {
  const { store, page } = await runPage(t);
  const ids = Array.from({ length: 1_200 }, (_, index) => BigInt(5_000 - index));
  for (const id of ids) await leaseWith(store, id, `l${id}/${id.toString(16)}`);
  const first = await page.call('locks');
  const second = await page.call('locks', { after: first.next });
  const names = [...first.rows, ...second.rows].map(({ name }: Lock) => name.text);
  assert.deepEqual(
    names,
    ids
      .slice(-100)
      .map((id) => `l${id}`)
      .toReversed(),
  );
  const last = await page.call('leases', { after: '1150' });
  assert.deepEqual([last.rows.length, last.rows[49].id, last.next, last.total], [50, 'ed9', undefined, 1_200]);
  assert.deepEqual(
    (await page.call('leases', { filter: 'L4000/' })).rows.map(({ id }: Lease) => id),
    ['fa0'],
  );
});

test('revoking a lease fails if its keys have changed since the caller read it', async (t) => {
  const { store, page } = await runPage(t);
  await leaseWith(store, -5n, 'a', 'b');
  const { lease } = await page.call('lease', { id: '-5' });
  assert.deepEqual([lease.keyCount, lease.keys[1].text, lease.isOfKey], [2, 'b', false]);
  const revoke = (id: string, digest: string): Promise<string> => page.outcome('lease/revoke', { id, digest });
  await store.kv.delete('b');
  await store.kv.put('b', 'created again', { lease: -5n });
  const { digest } = (await page.call('lease', { id: '-5' })).lease;
  await store.kv.put('a', 'a new value is no new key', { lease: -5n });
  assert.deepEqual(
    [
      await revoke('-5', lease.digest),
      await revoke('five', digest),
      await revoke('-5', digest),
      await revoke('-5', digest),
    ],
    ['409 conflict', '400 invalid-argument', '200', '404 not-found'],
  );
  assert.equal(await store.kv.get('a'), undefined);
});

test('users see only the locks and leases whose keys they can read', async (t) => {
  const { store, page } = await runPage(t, { users: { anna: { 'a/': 'readwrite', 'r/': 'read', 'half/7': 'read' } } });
  await leaseWith(store, 1n, 'a/lock/1');
  await leaseWith(store, 2n, 'b/lock/2');
  await leaseWith(store, 3n, 'a/lock/3', 'b/secret');
  await leaseWith(store, 4n);
  await leaseWith(store, 5n, 'r/key');
  await leaseWith(store, 7n, 'half/7');
  const anna = await page.logIn('anna');
  const locks = await anna.call('locks');
  assert.deepEqual([locks.rows.map(summaryOf), locks.total], [['a/lock: lock for 1, 2 in line'], 1]);
  const leases = await anna.call('leases');
  assert.deepEqual([leases.rows.map(({ id }: Lease) => id), leases.total], [['1', '5', '7'], 3]);
  const hidden = [
    await anna.call('leases', { filter: 'secret' }),
    await anna.outcome('lock', { name: 'b/lock' }),
    await anna.outcome('lock/break', { name: 'b/lock', lease: '2', revision: 3 }),
    await anna.call('lease', { id: '3' }),
  ];
  assert.deepEqual(hidden, [{ rows: [], total: 0 }, '403 permission-denied', '403 permission-denied', {}]);
  const revocations = ['2', '5', '1'].map(async (id) =>
    anna.outcome('lease/revoke', { id, digest: (await anna.call('lease', { id })).lease?.digest ?? '' }),
  );
  assert.deepEqual(await Promise.all(revocations), ['404 not-found', '403 permission-denied', '200']);
  assert.equal((await (await page.logIn('root')).call('leases')).total, 5);
});

test('lease and lock listings return fewer entries per page when the keys are long', async (t) => {
  const { page, store } = await runPage(t);
  for (let at = 0; at < 8; at += 1) {
    const { id } = await store.leases.grant(600);
    await store.kv.put(`${String(at).repeat(150_000)}/${id.toString(16)}`, '', { lease: id });
  }
  for (const name of ['leases', 'locks']) {
    const first = await page.call(name);
    const second = await page.call(name, { after: first.next });
    assert.deepEqual([first.rows.length, second.rows.length, second.next], [7, 1, undefined], name);
  }
});

test('the filters of locks and leases ignore the case of any letter', async (t) => {
  const { store, page } = await runPage(t);
  await leaseWith(store, 1n, 'Überweisung/1');
  await leaseWith(store, 2n, 'other/2');
  for (const name of ['locks', 'leases']) assert.equal((await page.call(name, { filter: 'überw' })).total, 1, name);
});

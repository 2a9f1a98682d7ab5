/** Tests that breaking a lock or revoking a lease ends only what the dialog has named. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { CONDITION_TIMEOUT_MS, waitUntil } from '@quorate/testkit';
import { findTool, optionalTool } from '@quorate/testkit/common/tools';
import { goTo, loseNextResponse, press, sees } from './actions.js';
import { browserTest, checkAccessibility, screenshot } from './harness.js';

const PLAIN = ['plain'] as const;
const ttlMs = 600_000;

function panelOf(name: string): string {
  return `locks?lock=${encodeURIComponent(btoa(name))}`;
}

browserTest(
  'Revoke spares another lock that has taken over the lease',
  async ({ site, open }) => {
    const store = await site.connect();
    const leaseOf = async (prefix: string): Promise<unknown> => (await store.kv.range({ prefix })).keyValues[0]?.lease;
    const report = await store.lock('pooled/report', { ttlMs });
    const lease = await leaseOf('pooled/report/');
    const page = await open(panelOf('pooled/report'));
    await page.getByRole('link', { name: 'Lease', exact: true }).click();
    await press(page, 'Revoke');
    await page.getByRole('dialog').getByText('pooled/report/').waitFor();

    await report.release();
    const payments = await store.lock('pooled/payments', { ttlMs });
    await press(page, 'Revoke and delete 1 key');
    await sees(page, 'The lease was not revoked, because its keys have changed.');
    assert.equal(await leaseOf('pooled/payments/'), lease);
    await payments.release();
  },
  PLAIN,
);

browserTest(
  'Break spares the next holder, also after a lost response',
  async ({ store, open }) => {
    const first = await store.lock('broken', { ttlMs });
    const waiting = store.lock('broken', { ttlMs, waitMs: CONDITION_TIMEOUT_MS });
    const page = await open(panelOf('broken'));
    await page.getByRole('list', { name: 'Waiting' }).getByRole('listitem').waitFor();
    await screenshot(page, 'lock');
    await press(page, 'Break');
    await checkAccessibility(page);
    await screenshot(page, 'break');
    await first.release();
    const second = await waiting;
    await press(page, 'Break the lock');
    await sees(page, 'Nothing was broken, because this holder has left.');

    const next = store.lock('broken', { ttlMs, waitMs: CONDITION_TIMEOUT_MS });
    await page.getByRole('list', { name: 'Holder' }).getByText(`Revision ${second.revision}`).waitFor();
    await loseNextResponse(page, 'lock/break');
    await press(page, 'Break');
    const sent = page.waitForRequest('**/lock/break');
    await press(page, 'Break the lock');
    const third = await next;
    await waitUntil(() => second.signal.aborted, 'the holder learns of its loss');
    assert.equal((await page.request.fetch(await sent)).status(), 409);
    assert.equal((await store.kv.range({ prefix: 'broken/' })).keyValues[0]?.createRevision, third.revision);
    await third.release();
  },
  PLAIN,
);

browserTest(
  'a lock of etcdctl passes to its waiter on Break and on Revoke',
  async ({ t, site, store, open }) => {
    if (!optionalTool(t, 'etcdctl')) return;
    const printed: string[] = [];
    for (const ahead of [0, 1, 2]) {
      const child = spawn(findTool('etcdctl') ?? '', ['--endpoints', site.origin(), 'lock', '--ttl', '600', 'etcdctl']);
      t.after(() => child.kill());
      child.stdout.once('data', (chunk) => printed.push(String(chunk).split('\n')[0] ?? ''));
      await waitUntil(async () => (await store.kv.range({ prefix: 'etcdctl/' })).count > ahead, 'etcdctl joins');
    }
    const leaseOf = async (holder: number): Promise<string> =>
      (await waitUntil(() => printed[holder], 'etcdctl gets the lock')).slice('etcdctl/'.length);
    // A session of etcd's clients holds all its locks with one lease.
    const lease = await leaseOf(0);
    await store.kv.put(`etcdctl-other/${lease}`, '', { lease: BigInt(`0x${lease}`) });

    const page = await open(panelOf('etcdctl'));
    const holder = page.getByRole('list', { name: 'Holder' });
    await holder.getByText(lease).waitFor();
    await press(page, 'Break');
    await press(page, 'Break the lock');
    await holder.getByText(await leaseOf(1)).waitFor();
    assert.ok(await store.kv.delete(`etcdctl-other/${lease}`).then(({ deleted }) => deleted === 1));

    await goTo(page, `leases?id=${await leaseOf(1)}`);
    await loseNextResponse(page, 'lease/revoke');
    await press(page, 'Revoke');
    const sent = page.waitForRequest('**/lease/revoke');
    await press(page, 'Revoke and delete 1 key');
    await sees(page, 'There is no such lease');
    assert.equal((await page.request.fetch(await sent)).status(), 404);
    const { keyValues } = await store.kv.range({ prefix: 'etcdctl/' });
    assert.deepEqual(
      keyValues.map(({ key }) => String(key)),
      [`etcdctl/${await leaseOf(2)}`],
    );
  },
  PLAIN,
);

browserTest(
  'Revoke warns that the lease holds a delayed job back',
  async ({ store, open }) => {
    await store.queue('later').add(0, { id: 'next-week', delayMs: 7 * 86_400_000 });
    const page = await open('leases?filter=later/delays');
    await page.getByRole('cell', { name: 'Delay of a job' }).waitFor();
    await screenshot(page, 'leases');
    await page.getByRole('cell', { name: 'Delay of a job' }).click();
    await press(page, 'Revoke');
    await page.getByRole('dialog').getByText('Delayed jobs will start now.').waitFor();
    await screenshot(page, 'revoke-delay');
    await store.queue('later').destroy();
  },
  PLAIN,
);

/** Tests the sample data. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { runPage } from '@quorate/testkit/servers/page-calls';
import { startSample } from '../../src/ui/work/sample.js';

test('the sample data includes edited keys, leases, queues, schedules, locks and running workers', async (t) => {
  const { store, page } = await runPage(t);
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  await startSample(() => store, stopping.signal);
  const totals = await Promise.all(['queues', 'schedules', 'locks'].map(async (list) => (await page.call(list)).total));
  assert.deepEqual(totals, [4, 4, 3]);
  const { keyValues } = await store.kv.range({ prefix: 'shop/config/' });
  assert.ok(
    keyValues.some(({ version }) => version > 1),
    'a key has a history',
  );
  assert.ok((await store.kv.get('shop/services/web/web-1'))?.lease, 'a key has a lease');

  const emails = store.queue('shop/emails');
  assert.deepEqual(await emails.counts(), {
    running: 0,
    waiting: 0,
    delayed: 5,
    failed: 3,
    workers: 2,
    paused: false,
    ready: 0,
  });
  assert.equal(await emails.retry('receipt-10482'), true);
  await waitUntil(async () => (await emails.get('receipt-10482')) === undefined, 'the job is done');
  stopping.abort();
});

test('sample data is not added if keys already exist under its prefix', async (t) => {
  const { store } = await runPage(t);
  const { revision } = await store.kv.put('shop/mine', '');
  await assert.rejects(
    startSample(() => store, new AbortController().signal),
    { kind: 'conflict' },
  );
  assert.equal(store.executor.header.revision, revision);
});

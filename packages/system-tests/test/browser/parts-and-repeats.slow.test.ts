/** Tests how the web page explains jobs with parts, and repeats. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { Store } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { goTo, press, sees, signalOf } from './actions.js';
import { browserTest, checkAccessibility, screenshot } from './harness.js';
import { button, row } from './keys-support.js';

const QUIET = { ttlMs: 600_000, onFailure: () => {} };
const YEARLY = { pattern: '0 8 1 1 *', timeZone: 'Asia/Tokyo', value: { to: 'anna' } };

function partsOf(store: Store, queue: string, count: number, options = {}) {
  return Promise.all(
    Array.from({ length: count }, (_, at) => store.queue(queue).prepare(at, { id: `p${at}`, ...options })),
  );
}

browserTest("a job's panel lists its failed part first, and says why the others wait", async ({ t, store, open }) => {
  const tried = store.queue('export/tried', { retryAfterMs: 600_000 });
  const large = Array.from({ length: 11 }, (_, at) => tried.prepare('large', { id: `large${at}` }));
  const others = [tried.prepare('fail', { id: 'backoff' }), tried.prepare('fail', { id: 'broken', attempts: 1 })];
  const parts = [...(await partsOf(store, 'export/pages', 187)), ...(await Promise.all([...large, ...others]))];
  await store.queue('export/books').add(0, { id: 'book', parts });
  void tried.work(({ value }) => (value === 'large' ? 'x'.repeat(500_000) : assert.fail('no disk')), {
    ...QUIET,
    signal: signalOf(t),
  });
  await waitUntil(async () => (await tried.counts()).failed === 1, 'the last part fails');

  const page = await open('queues?name=export/books&job=book');
  const rows = page.getByRole('table', { name: 'Parts' }).locator('tbody tr');
  await sees(page, '1 failed · 188 pending · 11 done');
  assert.match(await rows.first().innerText(), /broken.*export\/tried.*no disk.*Failed/s);
  assert.match(await rows.nth(1).innerText(), /p0.*export\/pages.*has no worker/s);
  assert.equal(await button(page, 'Check its parts').count(), 0);
  await checkAccessibility(page);
  await screenshot(page, 'parts');
  await press(page, 'Next page');
  await sees(page, '51–100 of 200');
  await page.getByRole('searchbox', { name: 'Filter parts' }).fill('backoff');
  await row(page, 'backoff')
    .getByText(/Is due .*no disk/)
    .waitFor();

  await store.kv.delete('export/pages/jobs/p7');
  await sees(page, '1 failed · 1 lost · 187 pending');
  await button(page, 'Check its parts').waitFor();
});

browserTest('the dialogs say what a retry and a removal mean for parts', async ({ t, store, open }) => {
  const [books, pages] = [store.queue('dialogs/books'), store.queue('dialogs/pages')];
  await books.add(0, { id: 'book', parts: await partsOf(store, 'dialogs/pages', 1, { attempts: 1 }) });
  const stopping = new AbortController();
  void books.work(() => {}, { ...QUIET, signal: signalOf(t) });
  const working = pages.work(() => assert.fail(`broken ${'x'.repeat(200)}`), { ...QUIET, signal: stopping.signal });
  await waitUntil(async () => (await books.counts()).failed === 1, 'the job fails with its part');
  stopping.abort();
  await working.catch(() => {});

  const page = await open('queues?name=dialogs/books&job=book');
  await press(page, 'Retry');
  await page.getByRole('dialog', { name: '1 part has failed' }).getByText('retry it first').waitFor();
  await screenshot(page, 'retry-with-parts');
  await press(page, 'Cancel');
  assert.equal((await books.counts()).failed, 1);

  await pages.remove('p0');
  await row(page, 'p0').getByText('Removed').waitFor();
  assert.equal(await row(page, 'p0').getByRole('link').count(), 0);
  await row(page, 'p0')
    .getByText(/^broken x+…$/)
    .waitFor();
  await screenshot(page, 'removed-part');
  await press(page, 'Retry');
  await page.getByRole('dialog').getByText('A removed part cannot be retried.').waitFor();
  assert.doesNotMatch(await page.getByRole('dialog').innerText(), /retry it first/);
  await press(page, 'Cancel');

  await books.add(0, { parts: await partsOf(store, 'dialogs/grouped', 3, { group: 'g' }) });
  await goTo(page, 'queues?name=dialogs/grouped&group=g&state=waiting');
  await press(page, 'Remove all');
  await page.getByRole('dialog').getByText('A job that waits for a removed part fails').waitFor();
});

browserTest('a job waits for a part of its own group that is retried', async ({ t, store, open }) => {
  const queue = store.queue<number>('regrouped', { attempts: 1 });
  await queue.add(-1, { id: 'book', group: 'g', parts: await partsOf(store, 'regrouped', 3, { group: 'g' }) });
  const started: string[] = [];
  const finishing = new AbortController();
  const slow = once(finishing.signal, 'abort').then(() => {});
  t.after(() => finishing.abort());
  void queue.work(({ id }) => (started.push(id) === 1 ? assert.fail('torn') : slow), { ...QUIET, signal: signalOf(t) });
  await waitUntil(() => started.length === 2, 'one part has failed, and the next runs');

  const page = await open('queues?name=regrouped&job=p0');
  await press(page, 'Retry');
  await sees(page, 'The job is back in the queue.');
  await goTo(page, 'queues?name=regrouped&job=book');
  await sees(page, '3 of its 3 parts');
  finishing.abort();
  await waitUntil(() => started.length === 5, 'all jobs start');
  assert.deepEqual(started, ['p0', 'p1', 'p2', 'p0', 'book']);
});

browserTest('the removal of a job counts its parts, and outlives a change of leader', async ({ site, store, open }) => {
  const [books, pages] = [store.queue('removal/books'), store.queue('removal/pages')];
  await books.add(0, { id: 'book', parts: await partsOf(store, 'removal/pages', 2_000) });
  const leader = await site.leader();
  const member = site.cluster.member(leader.name === 'node1' ? 'node2' : 'node1');
  const page = await open('queues?name=removal/books&job=book', { member });
  await sees(page, '2,000 pending');
  await press(page, 'Remove');
  await page.getByRole('dialog').getByText('its 2,000 pending parts').waitFor();
  await press(page, 'Remove the job');
  await sees(page, /Removing the job's parts: [\d,]+ of 2,000/);
  await waitUntil(async () => (await pages.counts()).waiting < 2_000, 'the removal begins');
  await leader.kill();

  // A removal that the change has interrupted says so, and leaves the job for a second click.
  await page.getByText(/Removing the job's parts/).waitFor({ state: 'detached', timeout: 90_000 });
  if ((await books.get('book')) !== undefined) {
    await sees(page, 'may have been removed');
    await press(page, 'Remove');
    await press(page, 'Remove the job');
  }
  await sees(page, 'Job removed.');
  assert.deepEqual([await books.get('book'), (await pages.counts()).waiting], [undefined, 0]);
});

browserTest('Retry all and Break take effect once, although the leader changes', async ({ t, site, store, open }) => {
  const queue = store.queue('change/q', { attempts: 1 });
  await queue.addMany(Array.from({ length: 1_200 }, (_, value) => ({ value })));
  const stopping = new AbortController();
  const working = queue.work(() => assert.fail('broken'), { ...QUIET, parallel: 64, signal: stopping.signal });
  await waitUntil(async () => (await queue.counts()).failed === 1_200, 'all jobs fail');
  stopping.abort();
  await working.catch(() => {});
  const holders: AbortSignal[] = [];
  for (const _ of [1, 2]) {
    const hold = ({ signal }: { signal: AbortSignal }) => new Promise(() => void holders.push(signal));
    store.lock('change/lock', { ttlMs: 600_000, signal: signalOf(t) }, hold).catch(() => {});
  }

  const leader = await site.leader();
  const member = site.cluster.member(leader.name === 'node1' ? 'node2' : 'node1');
  const jobs = await open('queues?name=change/q&state=failed', { member });
  const lock = await open(`locks?lock=${encodeURIComponent(btoa('change/lock'))}`, { member });
  await press(lock, 'Break');
  await press(jobs, 'Retry all');
  let steps = 0;
  await jobs.route('**/jobs/change-failed', async (route) => {
    if (++steps === 2) await Promise.all([leader.kill(), press(lock, 'Break the lock')]);
    await route.continue();
  });
  await press(jobs, 'Retry 1,200 failed jobs');

  // A step that the change has interrupted reports its error, and a second click does the rest.
  await jobs.locator('.toast').waitFor();
  await site.leader();
  if ((await queue.counts()).failed > 0) {
    await press(jobs, 'Retry all');
    await press(jobs, /^Retry [\d,]+ failed jobs$/);
  }
  await waitUntil(async () => (await queue.counts()).failed === 0, 'no failed job is left');
  assert.equal((await queue.counts()).waiting, 1_200);

  await lock.locator('.toast').waitFor();
  if ((await store.kv.range({ prefix: 'change/lock/' })).count === 2) {
    await press(lock, 'Break');
    await press(lock, 'Break the lock');
  }
  await waitUntil(() => holders.length === 2 && holders[0]?.aborted, 'the waiter has the lock');
  assert.equal(holders[1]?.aborted, false);
});

browserTest('an overdue repeat comes first, and a repeat can be found, paused and run', async ({ store, open }) => {
  const queue = store.queue('reports');
  const ids = Array.from({ length: 60 }, (_, at) => `weekly-report-of-customer-${at}-pdf-summary`);
  await Promise.all(ids.map((id) => queue.repeat(id, YEARLY)));
  await queue.repeat('zebra', { pattern: '* * * * * *', value: 0 });

  const page = await open('queues?name=reports');
  await sees(page, 'A repeat is overdue.');
  await sees(page, '1 overdue · 60 planned');
  assert.match(await page.getByRole('table', { name: 'Repeats' }).locator('tbody tr').first().innerText(), /^zebra/);
  await screenshot(page, 'repeats');
  const overview = await open('overview');
  await sees(overview, /an overdue repeat and no worker/);
  assert.equal(
    await overview
      .getByRole('listitem')
      .filter({ hasText: /waiting jobs.*reports/ })
      .count(),
    0,
  );

  await page.getByRole('searchbox', { name: 'Filter repeats by id' }).fill('customer-57 ');
  await row(page, 'zebra').waitFor({ state: 'detached' });
  await row(page, 'customer-57').click();
  await page.reload();
  await page
    .getByLabel('Details')
    .getByText(/08:00:00 in Asia\/Tokyo/)
    .waitFor();
  await checkAccessibility(page);
  await screenshot(page, 'repeat');
  const panel = page.getByLabel('Details');
  await button(panel, 'Pause').click();
  await sees(page, 'Repeat paused.');
  assert.equal((await queue.getRepeat(ids[57]!))?.paused, true);
  await button(panel, 'Run now').click();
  await sees(page, 'A run was added.');
  const runs = [];
  for await (const { value, plannedAt } of queue.jobs({ state: 'waiting' })) runs.push([value, typeof plannedAt]);
  assert.deepEqual(runs, [[YEARLY.value, 'number']]);
  await button(panel, 'Resume').click();
  await sees(page, 'Repeat resumed.');
});

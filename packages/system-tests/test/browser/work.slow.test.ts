/** Tests the pages of queues, schedules, locks and leases in a browser. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { JobError } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { press, signalOf } from './actions.js';
import { browserTest, checkAccessibility, type Page, screenshot } from './harness.js';

/** The harness fails a test whose page loads this image. */
const HTML = '<img src="http://localhost:1/x"><b>bold</b>';
const ttlMs = 600_000;

async function assertNoMarkup(page: Page): Promise<void> {
  assert.equal(await page.locator('.page img, .page b').count(), 0);
}

browserTest('a failed job can be retried from the queue page', async ({ t, store, open }) => {
  const name = `retried/${HTML}`;
  const queue = store.queue<string>(name, { attempts: 1, rateLimit: { count: 100, perMs: 90_000 }, keepDoneMs: ttlMs });
  const done: string[] = [];
  let isBroken = true;
  const handler = ({ id }: { readonly id: string }): string => {
    if (isBroken) throw new Error(`broken ${HTML}`);
    done.push(id);
    return `result ${id}`;
  };
  void queue.work(handler, { ttlMs, signal: signalOf(t), onFailure: () => {} });
  for (const id of [HTML, 'second', 'third']) await queue.add(`value ${HTML}`, { id });
  await waitUntil(async () => (await queue.counts()).failed === 3, 'the jobs fail');
  isBroken = false;

  const page = await open('queues?filter=retried/');
  await page.getByRole('cell', { name: 'Ready' }).click();
  await page.getByRole('tab', { name: 'Failed 3', selected: true }).waitFor();
  await page.getByRole('table', { name: 'Failed jobs' }).getByRole('row').nth(1).press('Enter');
  await page.getByLabel('Details').getByText(`broken ${HTML}`, { exact: true }).waitFor();
  await page.getByLabel('Details').getByText(`Error: broken ${HTML} at handler`).waitFor();
  await page
    .getByLabel('Details')
    .getByText(JSON.stringify(`value ${HTML}`))
    .waitFor();
  await assertNoMarkup(page);
  await screenshot(page, 'failed-job');
  await checkAccessibility(page);
  await press(page, 'Retry');
  await waitUntil(() => done.length === 1, 'the worker finishes the job');
  assert.deepEqual(done, [HTML]);
  await page.getByRole('tab', { name: 'Failed 2' }).waitFor();
  await press(page, 'Retry all');
  await press(page, 'Retry 2 failed jobs');
  await page.getByText('No failed jobs').waitFor();
  await waitUntil(() => done.length === 3, 'the worker finishes all jobs');
  await page.getByRole('tab', { name: 'Done 3' }).click();
  const result = JSON.stringify(`result ${HTML}`);
  await page.getByRole('table', { name: 'Done jobs' }).getByText(result).click();
  await page.getByLabel('Details').getByText(result).waitFor();
  await page.getByRole('table', { name: 'Workers' }).getByText('100 per 90 s').waitFor();
  await assertNoMarkup(page);

  await press(page, 'Pause');
  await page.getByText('This queue is paused.').waitFor();
  await press(page, 'Add job');
  await page.getByLabel('Id', { exact: true }).fill('added');
  await page.getByLabel('Value', { exact: true }).fill('"typed"');
  await page.getByLabel('Group', { exact: true }).fill(HTML);
  await press(page, 'Add the job');
  await page.getByRole('table', { name: 'Waiting jobs' }).getByText('added', { exact: true }).waitFor();
  assert.equal((await queue.get('added'))?.value, 'typed');
  await page.getByRole('table', { name: 'Waiting jobs' }).getByText(HTML).waitFor();
  await assertNoMarkup(page);
  await press(page, 'Remove');
  await press(page, 'Remove the job');
  await page.getByText('No waiting jobs').waitFor();
  await press(page, 'Resume');
  await waitUntil(async () => !(await queue.counts()).paused, 'the queue is resumed');
  assert.equal(done.length, 3);
});

browserTest('the queue page explains that a postponed job is blocking other jobs', async ({ t, store, open }) => {
  const queue = store.queue('behind');
  const sizes = { [HTML]: 601, 'shop-7': 12, 'shop-9': 1 };
  for (const [group, length] of Object.entries(sizes)) {
    await queue.addMany(Array.from({ length }, (_, order) => ({ value: { order }, group })));
  }
  const postpone = (): never => {
    throw new JobError(`HTTP 429 ${HTML}`, { postponeMs: ttlMs });
  };
  void queue.work(postpone, { parallel: 14, ttlMs, signal: signalOf(t), onFailure: () => {} });
  await waitUntil(async () => (await queue.counts()).delayed === 3, 'the first jobs are postponed');

  const page = await open('queues?name=behind&state=delayed');
  const notice = page.locator('.notice', { hasText: '611 jobs are waiting behind the first job of their group.' });
  await notice.getByText(`HTTP 429 ${HTML}`).waitFor();
  await page.getByRole('table', { name: 'Delayed jobs' }).getByText(`HTTP 429 ${HTML}`).first().waitFor();
  const largest = page.getByRole('table', { name: 'Largest groups' }).getByRole('row').nth(1);
  await largest.getByRole('cell', { name: '601', exact: true }).waitFor();
  await assertNoMarkup(page);
  await checkAccessibility(page);
  await screenshot(page, 'queue-behind');
  await largest.click();
  await page.getByLabel('Details').getByText(`HTTP 429 ${HTML}`).waitFor();
  assert.equal(await page.getByLabel('Show one group').inputValue(), HTML);
});

browserTest('the queue page shows the places of groups with a limit', async ({ t, store, open }) => {
  const queue = store.queue('tenants');
  await queue.setGroupParallel(5, { group: HTML });
  await queue.setGroupParallel(3);
  for (const [group, length] of Object.entries({ [HTML]: 80, globex: 2 })) {
    await queue.addMany(Array.from({ length }, (_, value) => ({ value, group, id: `${length}-${value}` })));
  }
  const signal = signalOf(t);
  const stopped = once(signal, 'abort');
  // The second job of globex ends, so that its group has only a place, and neither a lock nor a line.
  void queue.work(({ id }) => id === '2-1' || stopped, { parallel: 14, ttlMs, signal });
  await waitUntil(async () => (await queue.counts()).waiting === 75 && !(await queue.get('2-1')), 'six jobs run');

  const page = await open('queues?name=tenants&state=running');
  const notice = page.locator('.notice', { hasText: '75 jobs are waiting behind the first jobs of their group.' });
  await notice.getByText('has 80 jobs, may run 5 at a time, and its first is running').waitFor();
  const rows = page.getByRole('table', { name: 'Largest groups' }).getByRole('row');
  const cellsOf = async (row: number): Promise<string[]> =>
    (await rows.nth(row).getByRole('cell').allInnerTexts()).slice(1, 3);
  assert.deepEqual(
    [await cellsOf(1), await cellsOf(2)],
    [
      ['80', '5 of 5'],
      ['1', '1 of 3'],
    ],
  );
  await assertNoMarkup(page);
  await checkAccessibility(page);
  await screenshot(page, 'queue-places');
});

browserTest(
  'the queue page shows why jobs are waiting',
  async ({ t, store, open }) => {
    const queue = store.queue('limited', { rateLimit: { count: 2, perMs: ttlMs } });
    await queue.addMany(Array.from({ length: 5 }, (_, order) => ({ value: { order } })));
    const page = await open('queues?name=limited');
    const shows = async (picture: string, text: string): Promise<void> => {
      await page.locator('.notice', { hasText: text }).waitFor();
      assert.equal(await page.locator('.notice').count(), 1);
      await screenshot(page, picture);
    };
    await shows('queue-no-worker', 'No worker is available for the 5 waiting jobs.');
    const finishing = new AbortController();
    const finished = once(finishing.signal, 'abort');
    t.after(() => finishing.abort());
    void queue.work(() => finished, { ttlMs, signal: signalOf(t) });
    await shows('queue-busy', '4 ready jobs are waiting for a free worker.');
    finishing.abort();
    await shows('queue-rate-limit', '3 ready jobs are waiting for the rate limit.');
    await queue.pause();
    await shows('queue-paused', 'This queue is paused.');
  },
  ['plain'],
);

browserTest(
  'the web UI describes a schedule in words and can trigger a run immediately',
  async ({ t, store, open }) => {
    const name = `yearly/${HTML}`;
    const work = (): never => {
      throw new Error(`no bank ${HTML}`);
    };
    void store.schedule(name, '30 4 29 2 *', work, {
      ttlMs,
      timeZone: 'Asia/Tokyo',
      signal: signalOf(t),
      onError: () => {},
    });
    await waitUntil(async () => (await store.scheduled(name).status()) !== undefined, 'the process takes part');
    const page = await open('schedules?filter=yearly/');
    await page.getByText('At 04:30, on day 29 of the month, only in February').click();
    await page.getByLabel('Details').getByText('Asia/Tokyo', { exact: true }).waitFor();
    await press(page, 'Run now');
    await page.getByLabel('Details').getByText(`no bank ${HTML}`).waitFor();
    await page.getByLabel('Details').getByRole('img', { name: '1 run, 1 failed' }).waitFor();
    await assertNoMarkup(page);
    await checkAccessibility(page);
  },
);

browserTest(
  "the next candidate wins an election when the leader's lease is revoked in the web UI",
  async ({ t, store, open }) => {
    const signal = signalOf(t);
    const leaders: string[] = [];
    for (const [ahead, as] of [HTML, 'second'].entries()) {
      const lead = (held: { readonly signal: AbortSignal }): Promise<unknown> => {
        leaders.push(as);
        return new Promise((resolve) => held.signal.addEventListener('abort', resolve));
      };
      void store.lead('elected', lead, { as, ttlMs, signal });
      await waitUntil(async () => (await store.kv.range({ prefix: 'elected/' })).count > ahead, 'the candidate joins');
    }
    const page = await open('locks?filter=elected');
    await page.getByRole('cell', { name: 'Election' }).click();
    await page.getByRole('list', { name: 'Waiting' }).getByText('second').waitFor();
    await page.getByRole('list', { name: 'Leader' }).getByText(HTML).waitFor();
    await assertNoMarkup(page);
    await checkAccessibility(page);
    await page.getByRole('list', { name: 'Leader' }).getByRole('link', { name: 'Lease' }).click();
    await press(page, 'Revoke');
    await page
      .getByRole('dialog')
      .getByText(/^elected\/[0-9a-f]+$/)
      .waitFor();
    await checkAccessibility(page);
    await press(page, 'Revoke and delete 1 key');
    await waitUntil(() => leaders.length === 2, 'the next candidate leads');
    assert.deepEqual(leaders, [HTML, 'second']);
  },
);

browserTest(
  'users see only their own queues, locks and leases',
  async ({ site, store, open }) => {
    await site.addUser('work-anna', { 'work-anna/': 'readwrite' });
    const locks = await Promise.all(['work-anna/lock', 'work-bob/lock'].map((name) => store.lock(name, { ttlMs })));
    for (const name of ['work-anna/queue', 'work-bob/queue']) await store.queue(name).add(0, { id: 'j' });
    const page = await open('queues', { user: 'work-anna' });
    for (const list of ['Queues', 'Locks', 'Leases']) {
      await page.evaluate(`location.hash = '#/${list.toLowerCase()}'`);
      const rows = page.getByRole('table', { name: list }).locator('tbody tr');
      await rows.filter({ hasText: 'work-anna/' }).waitFor();
      assert.equal(await rows.count(), 1);
    }
    await page.evaluate("location.hash = '#/queues?name=work-bob/queue'");
    await page.getByText('You do not have permission to view this').waitFor();
    await page.evaluate(`location.hash = '#/locks?lock=${btoa('work-bob/lock')}'`);
    await page.getByLabel('Details').getByText('You do not have permission to view this').waitFor();
    await Promise.all(locks.map((lock) => lock.release()));
  },
  ['secure'],
);

browserTest('the queue page can list, retry and remove the jobs of one group', async ({ t, store, open }) => {
  const queue = store.queue('webhooks', { attempts: 1 });
  await queue.addMany([HTML, 'shop-8', HTML].map((group) => ({ value: 'order.paid', group })));
  void queue.work(() => assert.fail('410 Gone'), { ttlMs, signal: signalOf(t) });
  await waitUntil(async () => (await queue.counts()).failed === 3, 'the jobs fail');
  await queue.pause();
  const page = await open('queues?name=webhooks');
  await page.getByRole('cell', { name: 'shop-8' }).waitFor();
  await page.getByLabel('Show one group').fill(HTML);
  await page.getByRole('cell', { name: 'shop-8' }).waitFor({ state: 'detached' });
  await checkAccessibility(page);
  await press(page, 'Retry all');
  await page.getByText(`This applies only to the group ${HTML}`).waitFor();
  await assertNoMarkup(page);
  await press(page, 'Retry 2 failed jobs');
  await page.getByText('No failed jobs in this group').waitFor();
  await page.getByRole('tab', { name: 'Waiting 2' }).click();
  await press(page, 'Remove all');
  await press(page, 'Remove 2 waiting jobs');
  await page.getByText('No waiting jobs in this group').waitFor();
  assert.deepEqual(
    (await queue.failed()).map(({ group }) => group),
    ['shop-8'],
  );
  await queue.destroy();
});

browserTest(
  'the web UI rejects changes to jobs, schedules and leases in read-only mode',
  async ({ site, store, open }) => {
    const queue = 'read-only-queue';
    await store.queue(queue).add(0, { id: 'j', delayMs: ttlMs });
    const page = await open(`queues?name=${queue}&job=j`, { readOnly: true });
    for (const name of ['Run now', 'Remove', 'Pause', 'Add job']) {
      await page.getByRole('button', { name, exact: true, disabled: true }).waitFor();
    }
    const changes = {
      'queue/change': { name: queue, change: 'pause' },
      'job/add': { queue, json: '1' },
      'job/change': { queue, id: 'j', change: 'remove' },
      'jobs/change-failed': { queue, change: 'retry' },
      'jobs/remove-group': { queue, state: 'delayed', group: 'g' },
      'repeat/remove': { queue, id: 'r' },
      'repeat/change': { queue, id: 'r', change: 'pause' },
      'repeat/run': { queue, id: 'r' },
      'schedule/change': { name: 's', change: 'pause' },
      'schedule/trigger': { name: 's' },
      'lock/break': { name: 'l' },
      'lease/revoke': { id: '1' },
    };
    for (const [name, request] of Object.entries(changes)) {
      const { body } = await site.call(name, request, { member: site.cluster.member('node3') });
      assert.equal((body as { error: { code: string } }).error.code, 'read-only', name);
    }
  },
);

browserTest('the overview page links to failed jobs and missed scheduled runs', async ({ t, store, open }) => {
  const [name, pattern, signal] = [`a/${HTML}`, '0 0 29 2 *', signalOf(t)];
  const queue = store.queue(name, { attempts: 1 });
  await queue.add(1);
  void queue.work(() => assert.fail('broken'), { ttlMs, signal, onFailure: () => {} });
  const settings = { process: 'gone', startedAt: 0, pattern, timeZone: 'UTC' };
  await store.kv.put(`quorate/schedules/${name}/.schedule/settings`, JSON.stringify(settings));
  await new Promise((onError) => void store.schedule(name, pattern, () => {}, { signal, onError }));
  await waitUntil(async () => (await queue.counts()).failed === 1, 'the job fails');

  const page = await open('overview');
  const links = page.getByRole('list', { name: 'Problems of queues and schedules' }).getByRole('link', { name });
  await links.first().waitFor();
  await assertNoMarkup(page);
  await checkAccessibility(page);
  await links.first().click();
  await page.getByRole('tab', { name: 'Failed 1', selected: true }).waitFor();
  await page.goBack();
  await links.last().click();
  await page.getByLabel('Details').getByRole('listitem').getByText('Missed', { exact: true }).waitFor();
});

browserTest(
  'on a phone screen, the overview page shows failing schedules and queues that have no workers',
  async ({ t, store, open }) => {
    await store.queue('a/invoices').add(1);
    void store.schedule('a/rates', '* * * * * *', () => assert.fail('broken'), {
      signal: signalOf(t),
      onError: () => {},
    });
    await waitUntil(async () => (await store.scheduled('a/rates').status())?.runs[0], 'a run fails');

    const page = await open('overview');
    await page.setViewportSize({ width: 390, height: 844 });
    await page.getByRole('link', { name: 'whose last run failed' }).waitFor();
    await screenshot(page, 'stuck-work');

    await page.getByRole('link', { name: 'waiting jobs and no worker' }).click();
    await page.getByRole('columnheader', { name: 'Failed' }).waitFor();
    await screenshot(page, 'stuck-queues');
  },
);

browserTest(
  "the queue page shows a job's parts, and removes only the repeat that was confirmed",
  async ({ store, open }) => {
    const [books, pages] = [store.queue('flows/books'), store.queue('flows/pages')];
    const parts = await Promise.all(['first', HTML, 'third'].map((id) => pages.prepare(0, { id })));
    await books.add(0, { id: 'book', parts });
    await pages.remove('first');
    const plan = { pattern: '0 8 * * MON', timeZone: 'Europe/Berlin', value: HTML };
    await books.repeat(HTML, plan);

    const page = await open('queues?name=flows/books&job=book');
    await page.getByLabel('Details').getByText('2 of its 3 parts').waitFor();
    await page
      .getByRole('table', { name: 'Parts' })
      .getByRole('row', { name: /first.*Removed/ })
      .waitFor();
    await page.getByRole('table', { name: 'Repeats' }).getByRole('row', { name: 'Europe/Berlin' }).press('Enter');
    await assertNoMarkup(page);
    await screenshot(page, 'parts-and-repeats');

    await press(page, 'Remove');
    await page.getByRole('dialog').waitFor();
    await books.repeat(HTML, { ...plan, pattern: '0 9 * * MON' });
    await press(page, 'Remove the repeat');
    await page.getByText('The repeat has changed meanwhile').waitFor();
    await page.getByLabel('Details').getByText('0 9 * * MON').waitFor();
    await press(page, 'Remove');
    await press(page, 'Remove the repeat');
    await page.getByText('Repeat removed.').waitFor();
    assert.deepEqual(await books.repeats(), []);

    await page.evaluate(`location.hash = '#/queues?name=flows/books&job=book'`);
    await page.getByRole('link', { name: 'third' }).click();
    await page.getByLabel('Details').getByRole('link', { name: 'book' }).waitFor();

    await books.add(0, { id: 'leaflet', parts: [await pages.prepare(0)] });
    await page.evaluate(`location.hash = '#/queues?name=flows/books&job=leaflet'`);
    await page.getByLabel('Details').getByText('its only part').waitFor();
  },
);

browserTest('a new address stays if it arrives just before the queue page stores its tab', async ({ store, open }) => {
  await store.queue('race/left').add(0);
  await store.queue('race/wanted').add('the wanted value', { id: 'job' });
  const page = await open('queues');
  await page.getByRole('table', { name: 'Queues' }).waitFor();

  // Preact runs effects from a timer that it sets in the next frame. This script runs them as soon as the tabs appear,
  // between the change of the address and the browser's report of it.
  await page.evaluate(`{
      const { requestAnimationFrame, setTimeout } = window;
      let onFrame;
      window.requestAnimationFrame = (callback) => requestAnimationFrame((onFrame = callback));
      new MutationObserver((_, observer) => {
        if (!document.querySelector('[aria-label="State of the jobs"]')) return;
        observer.disconnect();
        location.hash = '#/queues?name=race/wanted&job=job';
        window.setTimeout = (callback) => callback();
        onFrame();
        window.setTimeout = setTimeout;
      }).observe(document.body, { childList: true, subtree: true });
      location.hash = '#/queues?name=race/left';
    }`);
  await page.getByLabel('Details').getByText('the wanted value').waitFor();
});

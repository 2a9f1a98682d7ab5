/** Tests that the screens of queues and schedules state only what is true. */
import assert from 'node:assert/strict';
import { waitUntil } from '@quorate/testkit';
import { goTo, press, sees, signalOf } from './actions.js';
import { browserTest, screenshot } from './harness.js';

const DAY_MS = 86_400_000;
const PLAIN = ['plain'] as const;

browserTest(
  'a long backlog that waits for a rate limit is not blamed on its groups',
  async ({ t, store, open }) => {
    const queue = store.queue('states/limited', { rateLimit: { count: 1, perMs: DAY_MS } });
    await new Promise((done) => void queue.add(0).then(() => queue.work(done, { signal: signalOf(t) })));
    const jobs = Array.from({ length: 500 }, (_, at) => [
      { value: 0, group: `g${at}`, id: `welcome-${at}` },
      ...['a', 'b'].map((one) => ({ value: 0, group: `g${at}`, id: `reminder-${at}${one}`, delayMs: DAY_MS })),
    ]);
    await queue.addMany(jobs.flat());

    const page = await open('queues?filter=states/limited');
    await page.getByRole('cell', { name: 'Rate limit' }).click();
    await sees(page, '500 ready jobs are waiting for the rate limit.');
    assert.doesNotMatch(await page.innerText('main'), /Blocked|behind the first job/);
    await screenshot(page, 'rate-limit');
    await queue.destroy();
  },
  PLAIN,
);

browserTest(
  'a queue whose jobs all wait for a retry is not shown as ready',
  async ({ t, store, open }) => {
    const queue = store.queue('states/customer-invoices', { retryAfterMs: DAY_MS });
    await queue.addMany(Array.from({ length: 15 }, (_, at) => ({ value: at, group: `g${at}` })));
    void queue.work(() => assert.fail('db down'), { signal: signalOf(t), onFailure: () => {} });
    await waitUntil(async () => (await queue.counts()).delayed === 15, 'the jobs fail once');

    const page = await open('queues?filter=states/customer');
    await page.getByRole('cell', { name: 'Delayed', exact: true }).waitFor();
    await screenshot(page, 'queue-list');
    await page.getByRole('cell', { name: 'Delayed', exact: true }).click();
    await page.locator('.notice', { hasText: /15 jobs are delayed.*db down/ }).waitFor();
    await screenshot(page, 'delayed');
    await page.getByRole('table', { name: 'Largest groups' }).getByRole('row').nth(1).press('Enter');
    await page.getByRole('table', { name: 'Delayed jobs' }).getByRole('cell', { name: 'g0' }).waitFor();
    await queue.destroy();
  },
  PLAIN,
);

browserTest(
  'Run now says what the job still waits for',
  async ({ store, open }) => {
    const queue = store.queue('states/promoted');
    for (const id of ['first', 'second']) await queue.add(0, { id, group: 'g', delayMs: DAY_MS });
    const page = await open('queues?name=states/promoted');
    await page.getByLabel('Open a job by its id').fill('second ');
    await page.keyboard.press('Enter');
    await press(page, 'Run now');
    await sees(page, 'The job still waits for the earlier jobs of its group.');
    await screenshot(page, 'run-now');

    await press(page, 'Pause');
    await sees(page, 'This queue is paused.');
    await goTo(page, 'queues?name=states/promoted&job=first');
    await press(page, 'Run now');
    await sees(page, "The job still waits for the end of the queue's pause.");

    await goTo(page, 'queues?name=states/mistyped');
    await sees(page, 'There is no queue with this name');
  },
  PLAIN,
);

browserTest(
  'a schedule shows the times at which it really runs, with their zones',
  async ({ store, open }) => {
    for (const [name, pattern] of Object.entries({ hourly: '0 3 * * ? *', morning: '0 9 * * *' })) {
      const settings = { process: 'gone', startedAt: Date.now(), pattern, timeZone: 'Asia/Tokyo' };
      await store.kv.put(`quorate/schedules/zones/${name}/.schedule/settings`, JSON.stringify(settings));
    }
    await store.scheduled('zones/hourly').pause();

    const page = await open('schedules?filter=zones/', { width: 1100 });
    await page.getByRole('row', { name: /hourly Paused At 3 minutes past the hour/ }).waitFor();
    await page.getByRole('radio', { name: 'UTC' }).click();
    const next = page.getByRole('cell', { name: /00:00:00 UTC/ });
    assert.ok(await next.evaluate((cell) => cell.scrollWidth <= cell.clientWidth));
    await screenshot(page, 'schedules');

    await page.getByRole('radio', { name: 'Local' }).press('Enter');
    await page.getByRole('cell', { name: 'At 09:00 Asia/Tokyo' }).click();
    await page.getByLabel('Details').getByText('Next run, your time').waitFor();
    await sees(page, / 09:00:00 in Asia\/Tokyo$/);
    await screenshot(page, 'schedule');
    for (const name of ['hourly', 'morning']) await store.scheduled(`zones/${name}`).destroy();
  },
  PLAIN,
);

browserTest(
  'a pager says which rows it shows, and goes back',
  async ({ store, open }) => {
    const queue = store.queue('states/paged');
    await queue.addMany(Array.from({ length: 120 }, (_, value) => ({ value })));
    const page = await open('queues?name=states/paged');
    for (const [button, rows] of [
      ['Next', '51–100'],
      ['Next', '101–120'],
      ['Previous', '51–100'],
      ['Previous', '1–50'],
    ]) {
      await press(page, `${button} page`);
      await sees(page, new RegExp(`^${rows} shown`));
      await page.reload();
    }
    await queue.destroy();
  },
  PLAIN,
);

browserTest(
  'the group filter drops a pasted space, and hides no new job',
  async ({ store, open }) => {
    await store.queue('states/filtered').add(0, { id: 'grouped', group: 'g' });
    const page = await open('queues?name=states/filtered');
    await page.getByLabel('Open a job by its id').fill('g ');
    for (const key of ['ControlOrMeta+a', 'ControlOrMeta+x']) await page.keyboard.press(key);
    await page.getByLabel('Show one group').press('ControlOrMeta+v');
    await page.waitForURL(/group=g$/);

    await press(page, 'Add job');
    await page.getByRole('dialog').getByLabel(/^Id/).fill('newcomer');
    await press(page, 'Add the job');
    await page.getByRole('table', { name: 'Waiting jobs' }).getByText('newcomer').waitFor();
  },
  PLAIN,
);

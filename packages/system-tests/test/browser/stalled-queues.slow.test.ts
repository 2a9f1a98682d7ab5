/** Tests that the web page never shows a queue as healthy while its ready jobs do not start, and says why. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { waitUntil } from '@quorate/testkit';
import { goTo, press, sees, signalOf } from './actions.js';
import { browserTest, type Page, screenshot } from './harness.js';

const PLAIN = ['plain'] as const;

function valuesTo(length: number) {
  return Array.from({ length }, (_, value) => ({ value }));
}

async function assertNotGreen(page: Page): Promise<void> {
  assert.equal(await page.locator('main').getByText('Ready', { exact: true }).count(), 0);
}

browserTest(
  'a queue whose worker hangs in a removed job lists the likely causes',
  async ({ t, store, open }) => {
    const queue = store.queue('stalled/hung');
    const hung = new Promise<void>((resolve) => t.after(() => resolve()));
    await queue.add(0, { id: 'hung' });
    void queue.work(() => hung, { signal: signalOf(t) });
    await waitUntil(async () => (await queue.counts()).running === 1, 'the job starts');
    await queue.addMany(valuesTo(25));

    const page = await open('queues?name=stalled/hung&job=hung');
    await sees(page, '25 ready jobs are waiting for a free worker.');
    await press(page, 'Remove');
    await press(page, 'Remove the job');
    await page.getByRole('tab', { name: 'Running 0' }).waitFor();
    await assertNotGreen(page);
    await sees(page, /does not know why.*the handler of a removed job has not returned/);
    await screenshot(page, 'stalled');

    await goTo(page, 'queues?filter=stalled/hung');
    await page.getByRole('cell', { name: 'Waiting', exact: true }).locator('.warn').waitFor();
    await screenshot(page, 'stalled-list');
  },
  PLAIN,
);

browserTest(
  'a group that waits for the handler of a removed job says so',
  async ({ t, store, open }) => {
    const queue = store.queue('stalled/group');
    const hung = new Promise<void>((resolve) => t.after(() => resolve()));
    await queue.addMany(['hung', 'second', 'third'].map((id) => ({ id, value: 0, group: 'g' })));
    void queue.work(() => hung, { parallel: 4, signal: signalOf(t) });
    await waitUntil(async () => (await queue.counts()).running === 1, 'the job starts');
    await queue.remove('hung');

    const page = await open('queues?name=stalled/group');
    await page.locator('.notice', { hasText: /2 jobs are waiting for their group.*a removed job/ }).waitFor();
    await assertNotGreen(page);
    await screenshot(page, 'stalled-group');
  },
  PLAIN,
);

browserTest(
  'a job that runs alone shows its crashes, and explains why the others wait',
  async ({ t, site, store, open }) => {
    const queue = store.queue('stalled/crashing', { attempts: 3 });
    await queue.add(0, { id: 'bomb', attempts: 5 });
    const crashing = `
      const { connect } = await import(${JSON.stringify(import.meta.resolve('@quorate/client'))});
      const store = await connect(${JSON.stringify(site.origin())});
      await store.queue('stalled/crashing').work(() => process.kill(process.pid, 'SIGKILL'), { parallel: 4, ttlMs: 3000 });`;
    for (const _ of [1, 2]) {
      const child = spawn(process.execPath, ['--input-type=module', '-e', crashing], { stdio: 'inherit' });
      t.after(() => child.kill());
      assert.deepEqual(await once(child, 'exit'), [null, 'SIGKILL']);
    }
    await waitUntil(async () => (await queue.counts()).workers === 0, 'the leases of the dead workers end');

    const hung = new Promise<void>((resolve) => t.after(() => resolve()));
    let attempt = 0;
    const handler = (job: { attempt: number }): Promise<void> => {
      attempt ||= job.attempt;
      return hung;
    };
    void queue.work(handler, { parallel: 4, signal: signalOf(t) });
    await waitUntil(() => attempt > 0, 'the job starts again');
    await queue.addMany(valuesTo(20));
    const { failures, runsAlone } = (await queue.get('bomb')) ?? assert.fail();
    assert.deepEqual([attempt, failures, runsAlone], [3, 2, true]);

    const page = await open('queues?name=stalled/crashing&state=running&job=bomb');
    await page.getByLabel('Details').getByText('3 of 5').waitFor();
    await page.getByLabel('Details').getByText('the process ended before the job did').waitFor();
    await page.locator('.notice', { hasText: /20 ready jobs are waiting.*bomb runs alone after a crash/ }).waitFor();
    await screenshot(page, 'runs-alone');
  },
  PLAIN,
);

browserTest(
  'a repeat that is overdue because of a rate limit names that limit',
  async ({ t, store, open }) => {
    const queue = store.queue('stalled/limited', { rateLimit: { count: 1, perMs: 900_000 } });
    await queue.repeat('often', { pattern: '*/2 * * * * *', value: 0 });
    await new Promise((done) => void queue.work(done, { signal: signalOf(t) }));

    const page = await open('queues?name=stalled/limited');
    await page.locator('.notice', { hasText: /A repeat is overdue.*rate limit of 1 job per 15\smin/ }).waitFor();
    await page.getByText('Rate limit', { exact: true }).first().waitFor();
    await assertNotGreen(page);
    await screenshot(page, 'repeat-rate-limit');
    await queue.removeRepeat('often');
  },
  PLAIN,
);

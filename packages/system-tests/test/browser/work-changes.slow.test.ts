/** Tests that a change to a job or a schedule does what was confirmed, and does it once. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { JobError, op } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { loseNextResponse, press, sees, signalOf } from './actions.js';
import { browserTest, doubleClick, screenshot } from './harness.js';

const DAY_MS = 86_400_000;
const PLAIN = ['plain'] as const;
const LOST = 'The member did not respond.';
const FAILED_JOB = JSON.stringify({ value: 0, failures: 1, error: 'no' });

browserTest(
  'Remove spares a job that has started since its dialog opened',
  async ({ t, store, open }) => {
    const queue = store.queue('changes/removed');
    await store.kv.put('changes/removed/failed/j', FAILED_JOB);
    const page = await open('queues?name=changes/removed&job=j');
    await press(page, 'Remove');
    await sees(page, 'No worker will run it.');

    const signal = signalOf(t);
    void queue.work(() => once(signal, 'abort'), { signal });
    await queue.retry('j');
    await page.getByLabel('Details').getByText('Running').waitFor();
    await press(page, 'Remove the job');
    await sees(page, 'The job has changed meanwhile');
    assert.equal((await queue.get('j'))?.state, 'running');
  },
  PLAIN,
);

browserTest(
  'Retry all goes on in another tab of the queue, and Stop ends it',
  async ({ store, open }) => {
    for (let from = 0; from < 1_500; from += 100) {
      const puts = Array.from({ length: 100 }, (_, at) => op.put(`changes/many/failed/${from + at}`, FAILED_JOB));
      await store
        .txn()
        .do(...puts)
        .commit();
    }
    const page = await open('queues?name=changes/many');
    const steps: (() => Promise<void>)[] = [];
    await page.route('**/jobs/change-failed', (route) => void steps.push(() => route.continue()));
    await press(page, 'Retry all');
    await press(page, 'Retry 1,500 failed jobs');
    await page.getByRole('tab', { name: 'Waiting' }).click();
    await (await waitUntil(() => steps[0], 'the first step'))();
    const second = await waitUntil(() => steps[1], 'the second step');
    await press(page, 'Stop');
    await second();

    await sees(page, /^Retried [\d,]+ jobs, and then stopped\.$/);
    assert.ok((await store.queue('changes/many').counts()).failed > 0);
    await store.queue('changes/many').destroy();
  },
  PLAIN,
);

browserTest(
  "a group's Remove all counts and removes its waiting and its delayed jobs",
  async ({ store, open }) => {
    const queue = store.queue('changes/grouped');
    await queue.add(0, { group: 'g', delayMs: DAY_MS });
    await queue.addMany(Array.from({ length: 601 }, (_, value) => ({ value, group: value === 0 ? 'other' : 'g' })));
    const page = await open('queues?name=changes/grouped&group=g&state=waiting');
    await press(page, 'Remove all');
    await page.getByRole('dialog').waitFor();
    await screenshot(page, 'remove-group');
    await press(page, 'Remove 600 waiting jobs and 1 delayed job');
    await sees(page, 'Removed 601 jobs.');
    const { waiting, delayed } = await queue.counts();
    assert.deepEqual([waiting, delayed], [1, 0]);
    await queue.destroy();
  },
  PLAIN,
);

browserTest(
  'a double click on Retry, Pause or Run now acts once',
  async ({ t, store, open }) => {
    await store.kv.put('changes/double/failed/j', FAILED_JOB);
    void store.schedule('changes/double', '0 0 29 2 *', () => {}, { signal: signalOf(t) });
    await waitUntil(() => store.scheduled('changes/double').status(), 'the process takes part');

    const sent: string[] = [];
    for (const [view, buttons] of [
      ['queues?name=changes/double&job=j', { Retry: 'back in the queue', Pause: 'Queue paused.' }],
      ['schedules?name=changes/double', { 'Run now': 'Run requested.', Pause: 'Schedule paused.' }],
    ] as const) {
      const page = await open(view);
      page.on('request', (request) => sent.push(...(/\w+\/(?:change|trigger)$/.exec(request.url()) ?? [])));
      for (const [name, result] of Object.entries(buttons)) {
        await doubleClick(page.getByRole('button', { name, exact: true }));
        await sees(page, result);
        assert.equal(await page.getByRole('dialog').count(), 0);
      }
    }
    assert.deepEqual(sent, ['job/change', 'queue/change', 'schedule/trigger', 'schedule/change']);

    const page = await open('queues?name=changes/double');
    page.on('request', (request) => request.url().endsWith('/change') && sent.push('triple'));
    await page.getByRole('button', { name: 'Resume' }).hover();
    for (const clickCount of [1, 2, 3]) {
      await page.mouse.down({ clickCount });
      await page.mouse.up({ clickCount });
      await page.waitForTimeout(270);
    }
    await sees(page, 'Queue resumed.');
    assert.deepEqual(sent.slice(4), ['triple']);
    await store.queue('changes/double').destroy();
  },
  PLAIN,
);

browserTest(
  'Add job after a lost response adds no second job, even if the first is done',
  async ({ t, site, store, open, mode }) => {
    if (mode === 'secure') await site.addUser('adder', { 'changes/added/': 'readwrite' });
    const queue = store.queue('changes/added', { rememberMs: 0 });
    let runs = 0;
    void queue.work(() => void (runs += 1), { signal: signalOf(t) });
    const page = await open('queues?name=changes/added', { user: 'adder' });
    await press(page, 'Add job');
    await loseNextResponse(page, 'job/add');
    await press(page, 'Add the job');
    await sees(page, LOST);
    await waitUntil(async () => runs === 1 && (await queue.counts()).running === 0, 'the job is done');

    // A refusal in between must not make the page forget the request that has arrived.
    await page.getByRole('dialog').getByLabel('Group').fill('g'.repeat(300));
    await press(page, 'Add the job');
    await sees(page, '256 characters');
    await page.getByRole('dialog').getByLabel('Group').fill('');
    await press(page, 'Add the job');
    await sees(page, 'The earlier request had added the job');
    const { waiting, running } = await queue.counts();
    assert.equal(waiting + running + runs, 1);
  },
);

browserTest(
  'Retry, Run now and Remove after a lost response leave the job alone',
  async ({ t, store, open }) => {
    const queue = store.queue('changes/lost', { attempts: 1, retryAfterMs: DAY_MS });
    let runs = 0;
    void queue.work(() => assert.fail(`run ${++runs}`), { signal: signalOf(t), onFailure: () => {} });
    await store.kv.put('changes/lost/failed/retried', FAILED_JOB);
    await queue.add(0, { id: 'promoted', attempts: 5, delayMs: DAY_MS });
    await queue.add(0, { id: 'removed', delayMs: DAY_MS });

    // In each case the job returns to the state in which the panel offers the same button.
    for (const [id, buttons, text] of [
      ['retried', ['Retry'], 'run 1'],
      ['promoted', ['Run now'], 'run 2'],
      ['removed', ['Remove', 'Remove the job'], 'a new job'],
    ] as const) {
      const page = await open(`queues?name=changes/lost&job=${id}`);
      await loseNextResponse(page, 'job/change');
      for (const button of buttons) await press(page, button);
      await sees(page, LOST);
      if (id === 'removed') await queue.add(text, { id, delayMs: DAY_MS });
      await page.getByLabel('Details').getByText(text).first().waitFor();
      for (const button of buttons) await press(page, button);
      await sees(page, 'The job has changed meanwhile');
    }
    assert.deepEqual([runs, (await queue.get('removed'))?.value], [2, 'a new job']);
    await queue.destroy();
  },
  PLAIN,
);

browserTest(
  "a schedule's Run now after a lost response starts no second run",
  async ({ t, store, open }) => {
    const schedule = store.scheduled('changes/billing');
    let runs = 0;
    void store.schedule('changes/billing', '0 0 29 2 *', () => void (runs += 1), { signal: signalOf(t) });
    const page = await open('schedules?name=changes/billing');
    await loseNextResponse(page, 'schedule/trigger');
    await press(page, 'Run now');
    await sees(page, LOST);
    await sees(page, 'on request');

    await press(page, 'Run now');
    await sees(page, 'started no second run');
    assert.deepEqual([(await schedule.status())?.triggeredAt, runs], [undefined, 1]);
    await press(page, 'Run now');
    await waitUntil(() => runs === 2, 'a further click starts a run');
  },
  PLAIN,
);

browserTest(
  'Remove takes a job that has been postponed since its dialog opened',
  async ({ t, store, open }) => {
    const queue = store.queue('changes/postponed');
    await queue.add(0, { id: 'j', delayMs: DAY_MS });
    const postpone = (): never => {
      throw new JobError('HTTP 429', { postponeMs: DAY_MS });
    };
    void queue.work(postpone, { signal: signalOf(t) });
    const page = await open('queues?name=changes/postponed&job=j');
    await press(page, 'Remove');
    await sees(page, 'No worker will run it.');

    await queue.promote('j');
    await sees(page, 'HTTP 429');
    await press(page, 'Remove the job');
    await sees(page, 'Job removed.');
    assert.equal(await queue.get('j'), undefined);
  },
  PLAIN,
);

browserTest(
  'Pause is confirmed after a lost response, and Add job forgets a refusal',
  async ({ t, store, open }) => {
    void store.schedule('changes/confirmed', '0 0 29 2 *', () => {}, { signal: signalOf(t) });
    const schedules = await open('schedules?name=changes/confirmed');
    await loseNextResponse(schedules, 'schedule/change');
    await press(schedules, 'Pause');
    await sees(schedules, 'Schedule paused.');

    const queue = store.queue('changes/refused');
    await queue.add(0, { id: 'taken' });
    const page = await open('queues?name=changes/refused');
    await loseNextResponse(page, 'queue/change');
    await press(page, 'Pause');
    await sees(page, 'Queue paused.');

    await press(page, 'Add job');
    await page.getByRole('dialog').getByPlaceholder('Random').fill('taken');
    await press(page, 'Add the job');
    await sees(page, 'already exists');
    await queue.remove('taken');
    await press(page, 'Add the job');
    await sees(page, 'Job added.');
    await queue.destroy();
  },
  PLAIN,
);

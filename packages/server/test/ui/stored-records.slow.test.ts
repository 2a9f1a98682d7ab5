/** Any client can write the records of queues and schedules. A bad record is shown as bad, and the rest is served. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storedTimesAfter } from '@quorate/recipes/cron/cron';
import { StateMachine } from '@quorate/state-machine';
import { runPage } from '@quorate/testkit/servers/page-calls';

type Row = Readonly<Record<string, unknown>>;

const HEAVY = `[${'{},'.repeat(300_000)}{}]`;

const settingsOf = (pattern: string, more: object = {}): string =>
  JSON.stringify({ process: 'p', startedAt: 1, pattern, timeZone: 'UTC', ttlMs: 1, attempts: 1, ...more });

test('a malformed schedule record does not prevent valid schedules from being listed', async (t) => {
  const { store, page } = await runPage(t);
  const put = (name: string, key: string, value: string): Promise<unknown> =>
    store.kv.put(`quorate/schedules/${name}/.schedule/${key}`, value);
  const patterns = {
    date: '2999-01-01T00:00:00',
    deep: '0 3 * * *',
    far: '0 0 0 1 1 * 2999',
    heavy: '0 3 * * *',
    junk: '0 3 * * *',
    leap: '0 0 29 2 +1',
    long: `0 0 0 * * * ${'1-9999,'.repeat(15_000)}2030`,
    never: '0 0 0 1 * +1#5 1-9999',
    wrong: 'soon',
    years: `0 0 0 * * * ${'1-9999,'.repeat(100)}2030`,
  };
  for (const [name, pattern] of Object.entries(patterns)) await put(name, 'settings', settingsOf(pattern));
  await store.kv.put('quorate/schedules/far/last', '2020-01-01');
  const deep = `${'['.repeat(20_000)}${']'.repeat(20_000)}`;
  await put('deep', 'processes/1', settingsOf('0 3 * * *', { more: 'DEEP' }).replace('"DEEP"', deep));
  await put('deep', 'trigger', '1e300');
  await put('heavy', 'processes/1', HEAVY);
  await put('junk', 'other', HEAVY);
  await put('x'.repeat(5_000), 'settings', settingsOf('0 3 * * *'));

  const { rows, total } = await page.call('schedules');
  const seen = rows.map(({ name, nextAt, problem }: Row) => [
    String(name).slice(0, 5),
    nextAt !== undefined,
    problem !== undefined,
  ]);
  assert.deepEqual(seen, [
    ['date', true, false],
    ['deep', true, true],
    ['far', true, false],
    ['heavy', false, true],
    ['junk', true, false],
    ['leap', true, false],
    ['long', false, true],
    ['never', false, false],
    ['wrong', false, true],
    ['xxxxx', false, true],
    ['years', false, true],
  ]);
  assert.equal(total, 11);
  assert.match((await page.call('schedule', { name: 'heavy' })).schedule.problem, /too large to show; the limit is/);
  assert.match((await store.scheduled('heavy').status())?.problem ?? '', /heavy\/.schedule\/processes\/1 is too large/);
});

test('listings tolerate invalid queue names and malformed worker and job records', async (t) => {
  const { store, page } = await runPage(t);
  const queue = store.queue('q');
  await queue.add('sound', { id: 'sound' });
  for (const key of ['quorate/queues/q/\u{1f600}', Buffer.from('quorate/queues/\xff/', 'latin1')]) {
    await store.kv.put(key, '');
  }
  assert.deepEqual(await store.queues(), ['q']);
  assert.deepEqual(
    (await page.call('queues')).rows.map(({ name }: Row) => name),
    ['q'],
  );

  await store.kv.put('q/.queue/workers/1', '{"process":"p","parallel":{}}');
  await store.kv.put('q/.queue/workers/2', 'null');
  const shown = await page.call('queue', { name: 'q' });
  assert.deepEqual([shown.workers, shown.queue.waiting], [[{ process: 'p' }], 1]);
  assert.match(shown.queue.problem, /not a valid worker record/);
  await store.kv.put('q/.queue/workers/3', HEAVY);
  assert.match((await page.call('queue', { name: 'q' })).queue.problem, /not a valid worker record/);

  await store.kv.put('q/failed/', 'no id');
  await store.kv.put('q/failed/fields', `{"value":1,"failures":1,"more":${HEAVY}}`);
  await store.kv.put('q/failed/large', `{"priority":"high","value":${HEAVY},"failures":1,"error":"a \\"value\\": ,"}`);
  const { rows } = await page.call('jobs', { queue: 'q', state: 'failed' });
  const noJob = 'this record is not a valid job, so no worker will run it';
  assert.deepEqual(
    rows.map(({ id, error }: Row) => [id, error]),
    [
      ['', noJob],
      ['fields', noJob],
      ['large', 'a "value": ,'],
    ],
  );
  await page.call('job/change', {
    queue: 'q',
    id: 'large',
    change: 'retry',
    seenRevision: store.executor.header.revision,
  });
  assert.equal(String((await store.kv.get('q/jobs/large'))?.value), `{"value":${HEAVY},"failures":0}`);
});

test('listing jobs fails when the stored records are too large to show', async (t) => {
  const { store, page } = await runPage(t);
  await store.queue('q').add(0);
  for (let id = 0; id < 5; id += 1) await store.kv.put(`q/delays/${id}`, HEAVY);
  const refusal = await page.call('jobs', { queue: 'q', state: 'delayed' }).catch(String);
  assert.match(refusal, /too large to show; the limit is/);
  assert.equal((await page.call('queues')).rows[0].delayed, 5);
});

test('the queue list flags a queue whose job ids are too long', async (t) => {
  const { store, page } = await runPage(t);
  await store.queue('q').add(0);
  await store.kv.put(Buffer.concat([Buffer.from('q/jobs/'), Buffer.alloc(200_000, 0xff)]), '1');
  assert.match((await page.call('queues')).rows[0].problem, /averaging 1024 bytes/);
});

test('the search for the next run time terminates for a cron pattern that never matches', (t) => {
  const dates = t.mock.method(Date, 'UTC');
  assert.deepEqual(storedTimesAfter('0 0 0 1 * +5L', 'UTC', [0]), [undefined]);
  assert.ok(dates.mock.callCount() < 100_000, String(dates.mock.callCount()));
});

test('the web UI runs key reads one at a time and rejects overly complex JSON', async (t) => {
  const { store, page } = await runPage(t);
  await store.kv.put('a', '1');
  const views = { most: 0 };
  const { browse } = StateMachine.prototype as { browse: (this: StateMachine) => ReturnType<StateMachine['browse']> };
  t.mock.method(StateMachine.prototype, 'browse', function (this: StateMachine) {
    views.most = Math.max(views.most, this.viewCount + 1);
    return browse.call(this);
  });
  await Promise.all(Array.from({ length: 16 }, () => page.call('keys/get', { key: 'a' })));
  assert.equal(views.most, 1);
  await assert.rejects(
    page.call('job/add', { queue: 'q', json: HEAVY, once: 'a' }),
    /too complex: the limit is 100000/,
  );
  await assert.rejects(
    page.call('job/add', { queue: 'q', more: JSON.parse(HEAVY) }),
    /too complex: the limit is 20000/,
  );
});

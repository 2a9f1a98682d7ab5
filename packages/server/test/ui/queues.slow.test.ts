/** Tests the web page's calls about queues and schedules. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { op, type Store } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { type PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import { z } from 'zod';

type Row = Readonly<Record<string, unknown>>;

/** A `seenRevision` that no write of a test exceeds. */
const LATEST = 2 ** 40;

/** Follows the cursors of a list, and returns one field of its rows. */
async function all(page: PageClient, call: string, request: object, field: string): Promise<unknown[]> {
  const found: unknown[] = [];
  let after: string | undefined;
  do {
    const { rows, next } = await page.call(call, { ...request, after });
    found.push(...rows.map((row: Row) => row[field]));
    after = next;
  } while (after !== undefined);
  return found;
}

function idsTo(count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index).padStart(5, '0'));
}

async function putAll(store: Store, prefix: string, ids: readonly string[], value: unknown): Promise<void> {
  for (let from = 0; from < ids.length; from += 100) {
    const puts = ids.slice(from, from + 100).map((id) => op.put(prefix + id, JSON.stringify(value)));
    await store
      .txn()
      .do(...puts)
      .commit();
  }
}

test('the queue view shows job counts, the oldest ready job, and the jobs in execution order', async (t) => {
  const { store, page } = await runPage(t);
  const queue = store.queue('q');
  await queue.add(0, { id: 'a delayed', delayMs: 3_600_000 });
  const ids = idsTo(60).toReversed();
  for (const id of ids) await queue.add({ id }, { id });
  await page.call('job/add', { queue: 'q', once: randomUUID(), json: '"first"', id: 'urgent', priority: 2_097_152 });
  const listed = await page.call('queues');
  const oldest = { waitedMs: listed.rows[0].oldest.waitedMs, isExact: true };
  const row = {
    name: 'q',
    running: 0,
    waiting: 61,
    delayed: 1,
    failed: 0,
    workers: 0,
    paused: false,
    ready: 61,
    oldest,
  };
  assert.deepEqual(listed, { rows: [row], total: 1 });
  assert.deepEqual(await all(page, 'jobs', { queue: 'q', state: 'waiting' }, 'id'), ['urgent', ...ids]);

  await page.call('job/change', { queue: 'q', id: 'a delayed', change: 'promote', seenRevision: LATEST });
  await page.call('job/change', { queue: 'q', id: 'urgent', change: 'remove', seenRevision: LATEST });
  await page.call('queue/change', { name: 'q', change: 'pause' });
  assert.deepEqual(await queue.counts(), {
    running: 0,
    waiting: 61,
    delayed: 0,
    failed: 0,
    workers: 0,
    paused: true,
    ready: 0,
  });
  assert.equal((await page.call('job', { queue: 'q', id: 'urgent' })).job, undefined);
  const refusals = [
    await page.outcome('job/change', { queue: 'q', id: '00001', change: 'retry', seenRevision: LATEST }),
    await page.outcome('job/add', { queue: 'q', once: randomUUID(), json: '1', id: '00001' }),
    await page.outcome('job/add', { queue: 'q', once: randomUUID(), json: '{' }),
    await page.outcome('jobs', { queue: 'q', state: 'lost' }),
  ];
  assert.deepEqual(refusals, ['404 not-found', '409 conflict', '400 invalid-argument', '400 invalid-argument']);
});

test('jobs in the same group are listed in insertion order, regardless of id and priority', async (t) => {
  const { store, page } = await runPage(t);
  const queue = store.queue('q');
  const group = 'shop/7';
  await queue.add(0, { id: 'early' });
  await queue.addMany(['c', 'b', 'a'].map((id) => ({ value: 0, id, group })));
  await queue.add(0, { id: 'late' });
  await page.call('job/add', { queue: 'q', once: randomUUID(), json: '0', id: 'urgent', group, priority: 5 });
  await queue.add(0, { id: 'other', group: 'other', priority: 1 });
  const waiting = (field: string): Promise<unknown[]> => all(page, 'jobs', { queue: 'q', state: 'waiting' }, field);
  const order = ['other', 'early', 'c', 'late', 'b', 'a', 'urgent'];
  assert.deepEqual(await waiting('id'), order);
  assert.deepEqual(await waiting('group'), ['other', undefined, group, undefined, group, group, group]);
  assert.equal(
    await page.outcome('job/add', { queue: 'q', once: randomUUID(), json: '0', group: '' }),
    '400 invalid-argument',
  );

  await queue.pause();
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  void queue.work(() => {}, { signal: stopping.signal });
  await waitUntil(async () => (await store.kv.get('q/.queue/behind/c')) === undefined, 'the first job has the turn');
  // A job joins at the back when it gets its group's turn.
  assert.deepEqual(await waiting('id'), ['other', 'early', 'late', 'c', 'b', 'a', 'urgent']);
});

test('a large job result is truncated in the job list but shown in full in the job details', async (t) => {
  const { store, page } = await runPage(t);
  const settings = { rateLimit: { count: 10, perMs: 1_000 }, keepDoneMs: 3_600_000 };
  const [queue, result] = [store.queue('q', settings), 'x'.repeat(1_000_000)];
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  void queue.work(() => result, { signal: stopping.signal });
  await queue.addMany(idsTo(6).map((id) => ({ value: 0, id, group: 'g' })));
  const last = await queue.finished('00005');
  const shown = await page.call('queue', { name: 'q' });
  const { rateLimit, keepDoneMs } = shown.workers[0];
  assert.deepEqual([shown.queue.done, { rateLimit, keepDoneMs }], [6, settings]);
  const { rows } = await page.call('jobs', { queue: 'q', state: 'done' });
  assert.deepEqual([rows.length, rows[0].result], [5, { json: `"${'x'.repeat(159)}`, bytes: result.length + 2 }]);
  const { job } = await page.call('job', { queue: 'q', id: '00005' });
  assert.deepEqual([job.state, job.doneAt, job.result.json], ['done', last?.doneAt, `"${result}"`]);

  await page.call('jobs/change-failed', { queue: 'q', change: 'remove', seenRevision: shown.revision });
  await page.call('job/change', { queue: 'q', id: '00005', change: 'remove', seenRevision: LATEST });
  assert.deepEqual(await all(page, 'jobs', { queue: 'q', state: 'done' }, 'id'), idsTo(5));
});

test('the waiting jobs of a very long queue are listed in id order', async (t) => {
  const { store, page } = await runPage(t);
  const ids = idsTo(2_100);
  const waiting = [...ids.slice(0, 70), '02050', '02099'];
  await putAll(store, 'q/jobs/', ids, { value: 0, failures: 0, addedAt: 7 });
  await putAll(
    store,
    'q/delays/',
    ids.filter((id) => !waiting.includes(id)),
    9e12,
  );
  assert.equal((await page.call('jobs', { queue: 'q', state: 'waiting' })).order, 'id');
  assert.deepEqual(await all(page, 'jobs', { queue: 'q', state: 'waiting' }, 'id'), waiting);
  const { ready, oldest } = (await page.call('queue', { name: 'q' })).queue;
  assert.deepEqual([ready, oldest.isExact], [waiting.length, false]);
});

test("a queue's job groups are listed largest first, each with its first job", async (t) => {
  const { store, page } = await runPage(t, { users: { anna: { 'q/': 'read' }, bob: { 'r/': 'read' } } });
  for (let size = 1; size <= 12; size++) {
    await store.queue('q').addMany(idsTo(size).map((id) => ({ value: 0, id: `${size}-${id}`, group: `é/%2F${size}` })));
  }
  await store.kv.put('q/.queue/groups/no line', '');
  const { rows, total } = await (await page.logIn('anna')).call('queue/groups', { name: 'q' });
  assert.deepEqual([total, rows.map(({ jobs }: Row) => jobs)], [12, [12, 11, 10, 9, 8, 7, 6, 5, 4, 3]]);
  assert.deepEqual(rows[0], {
    name: 'é/%2F12',
    jobs: 12,
    parallel: 1,
    places: 1,
    first: { id: '12-00000', state: 'waiting' },
  });
  assert.equal(await (await page.logIn('bob')).outcome('queue/groups', { name: 'q' }), '403 permission-denied');
});

test('a job list truncates large values and returns fewer jobs per page', async (t) => {
  const { store, page } = await runPage(t);
  const value = 'x'.repeat(2 ** 20);
  for (const id of idsTo(5)) await store.queue('q').add(value, { id });
  const { rows, next } = await page.call('jobs', { queue: 'q', state: 'waiting' });
  assert.deepEqual([rows.length, rows[0].json.length, rows[0].bytes], [4, 160, value.length + 2]);
  assert.equal((await page.call('jobs', { queue: 'q', state: 'waiting', after: next })).rows[0].id, '00004');
  assert.equal((await page.call('job', { queue: 'q', id: '00000' })).job.json, `"${value}"`);
});

test('malformed job keys and values do not break listing or removing jobs', async (t) => {
  const { store, page } = await runPage(t);
  await store.kv.put('q/failed/deep', `{"failures":1,"error":{},"value":${'['.repeat(1e5)}${']'.repeat(1e5)}}`);
  for (let byte = 0; byte < 40; byte += 1) {
    await store.kv.put(Buffer.from([...Buffer.from('q/failed/'), 0xff, 0x80 + byte]), '');
  }
  const [job, other] = (await page.call('jobs', { queue: 'q', state: 'failed' })).rows;
  assert.deepEqual([job.id, job.error, other], ['deep', 'the stored error is not a string', undefined]);
  let after: string | undefined;
  let calls = 0;
  const seenRevision = store.executor.header.revision;
  do ({ next: after } = await page.call('jobs/change-failed', { queue: 'q', change: 'remove', seenRevision, after }));
  while (after !== undefined && ++calls < 10);
  assert.deepEqual([after, await store.kv.get('q/failed/deep')], [undefined, undefined]);
});

test('a bulk retry works in batches and requeues each failed job exactly once', async (t) => {
  const { store, page } = await runPage(t);
  await putAll(store, 'q/failed/', idsTo(600), { value: 0, failures: 5, error: 'no' });
  await store.kv.put('q/failed/00000 is no job', 'text');
  const steps: number[] = [];
  const seenRevision = store.executor.header.revision;
  let after: string | undefined;
  do {
    const { changed, next } = await page.call('jobs/change-failed', {
      queue: 'q',
      change: 'retry',
      seenRevision,
      after,
    });
    steps.push(changed);
    after = next;
  } while (after !== undefined);
  assert.ok(steps.length > 1);
  assert.deepEqual([steps.reduce((sum, count) => sum + count), (await store.queue('q').counts()).waiting], [600, 600]);
});

test('removing all failed jobs does not remove those that failed after the list was loaded', async (t) => {
  const { store, page } = await runPage(t);
  const job = { value: 0, failures: 5, error: 'no' };
  await putAll(store, 'q/failed/', ['again', 'seen'], job);
  const { revision: seenRevision } = await page.call('queue', { name: 'q' });
  await putAll(store, 'q/failed/', ['again', 'unseen'], job);
  assert.deepEqual(await page.call('jobs/change-failed', { queue: 'q', change: 'remove', seenRevision }), {
    changed: 1,
  });
  assert.deepEqual(await all(page, 'jobs', { queue: 'q', state: 'failed' }, 'id'), ['again', 'unseen']);
});

test('queues are paginated and can be filtered', async (t) => {
  const { store, page } = await runPage(t);
  const names = idsTo(110).map((id) => `Q${id}`);
  for (const name of names) await store.queue(name).add(0);
  assert.deepEqual(await all(page, 'queues', {}, 'name'), names);
  assert.deepEqual(await all(page, 'queues', { filter: 'q0010' }, 'name'), names.slice(100));
});

const reads = (name: string): Record<string, object> => ({
  queue: { name },
  'queue/groups': { name },
  jobs: { queue: name, state: 'waiting' },
  job: { queue: name, id: 'j' },
  schedule: { name },
});

const writes = (name: string): Record<string, object> => ({
  'queue/change': { name, change: 'pause' },
  'job/add': { queue: name, once: randomUUID(), json: '1' },
  'job/change': { queue: name, id: 'j', change: 'remove', seenRevision: LATEST },
  'repeat/remove': { queue: name, id: 'r', pattern: '@daily', timeZone: 'UTC', json: '0' },
  'schedule/change': { name, change: 'resume' },
  'schedule/trigger': { name, once: randomUUID() },
});

test('users can view and change only the queues and schedules that their permissions cover', async (t) => {
  const users = {
    anna: { 'a/': 'readwrite', 'é/': 'read', 'b/q/jobs/': 'read' },
    lister: { 'quorate/': 'read' },
    nobody: {},
  } as const;
  const { store, page } = await runPage(t, { users });
  const stopping = new AbortController();
  const names = ['a/q', 'ab', 'b/q', 'é/q'];
  const running = names.map((name) => store.schedule(name, '0 0 1 1 *', () => {}, { signal: stopping.signal }));
  for (const name of names) await store.queue(name).add('secret', { id: 'j' });
  for (const name of names) await store.queue(name).repeat('r', { pattern: '@daily', value: 0 });
  await waitUntil(async () => (await store.schedules()).length === names.length);
  stopping.abort();
  await Promise.all(running);
  const seenBy = async (user: string): Promise<unknown> => {
    const client = await page.logIn(user);
    const lists = [await client.call('queues'), await client.call('schedules')];
    return lists.map(({ rows, total }) => [total, ...rows.map(({ name }: Row) => name)].join(' '));
  };
  assert.deepEqual(await seenBy('anna'), ['2 a/q é/q', '2 a/q é/q']);
  assert.deepEqual(await seenBy('lister'), ['0', '4 a/q ab b/q é/q']);
  assert.deepEqual(await seenBy('nobody'), ['0', '0']);

  const anna = await page.logIn('anna');
  const outcomes = async (calls: Record<string, object>): Promise<string> => {
    const found = await Promise.all(Object.entries(calls).map(([call, request]) => anna.outcome(call, request)));
    return [...new Set(found)].join();
  };
  const denied = '403 permission-denied';
  const results = [reads('é/q'), writes('é/q'), reads('b/q'), writes('b/q'), reads('none'), writes('a/q')];
  assert.deepEqual(await Promise.all(results.map(outcomes)), ['200', denied, denied, denied, denied, '200']);
  assert.deepEqual(
    [await outcomes({ repeats: { queue: 'é/q' } }), await outcomes({ repeats: { queue: 'ab' } })],
    ['200', denied],
  );
});

const affected = (...names: string[]): object => ({ count: names.length, names, isMore: false });

test('users see failed jobs and missed runs for the queues and schedules that they can read', async (t) => {
  const users = { anna: { 'a/': 'read' }, lister: { 'quorate/queues/': 'read' } } as const;
  const { store, page } = await runPage(t, { users });
  const queues = [...idsTo(300), 'a/q', 'b/q'].map((name) => `${name}/`);
  await putAll(store, 'quorate/queues/', queues, '');
  await putAll(store, 'a/q/failed/', idsTo(2), { value: 0, failures: 1 });
  await putAll(store, 'b/q/failed/', idsTo(3), { value: 0, failures: 1 });
  const settings = { process: 'gone', startedAt: 0, pattern: '0 0 29 2 *', timeZone: 'UTC' };
  for (const name of ['a/restarted', 'b/deserted', 'b/paused']) {
    await store.kv.put(`quorate/schedules/${name}/.schedule/settings`, JSON.stringify(settings));
  }
  await store.scheduled('b/paused').pause();
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  const onError = t.mock.fn();
  for (const name of ['a/new', 'a/restarted']) {
    void store.schedule(name, settings.pattern, () => {}, { onError, signal: stopping.signal });
  }
  await waitUntil(() => onError.mock.callCount() === 1, 'the miss is reported');
  const seenBy = async (user: string): Promise<Row> => await (await page.logIn(user)).call('work/problems');
  const others = { unattendedQueues: affected(), overdueRepeats: affected(), failedSchedules: affected() };
  assert.deepEqual(await seenBy('root'), {
    ...others,
    failedJobs: 5,
    queues: affected('a/q', 'b/q'),
    schedules: affected('a/restarted', 'b/deserted'),
  });
  assert.deepEqual(await seenBy('anna'), {
    ...others,
    failedJobs: 2,
    queues: affected('a/q'),
    schedules: affected('a/restarted'),
  });
  assert.deepEqual(await seenBy('lister'), { ...others, failedJobs: 0, queues: affected(), schedules: affected() });
  await store.scheduled('a/restarted').trigger();
  await waitUntil(async () => (await store.scheduled('a/restarted').status())?.runs.length === 2, 'the run ends');
  assert.deepEqual((await seenBy('anna')).schedules, affected());
});

test('the web UI warns about failing schedules and about queues that have no worker', async (t) => {
  const { store, page } = await runPage(t, { users: { lister: { 'quorate/queues/': 'read' } } });
  const [root, lister] = [await page.logIn('root'), await page.logIn('lister')];
  const stopping = new AbortController();
  const { signal } = stopping;
  t.after(() => stopping.abort());
  const problems = async (user: PageClient = root): Promise<string> => {
    const { unattendedQueues, failedSchedules } = await user.call('work/problems');
    return [...unattendedQueues.names, ...failedSchedules.names].join();
  };

  await store.queue('deserted').add(0);
  await store.queue('delayed').add(0, { delayMs: 600_000 });
  await store.queue('paused').add(0);
  await store.queue('paused').pause();
  let isBroken = true;
  void store.schedule('rates', '* * * * * *', () => assert.ok(!isBroken), { signal, onError: () => {} });
  await waitUntil(async () => (await problems()) === 'deserted,rates', 'both are problems', { evidence: problems });
  assert.equal(await problems(lister), '');

  // The rate limit keeps the second job waiting beside an idle worker.
  await store.queue('deserted').add(1);
  void store.queue('deserted', { rateLimit: { count: 1, perMs: 600_000 } }).work(() => {}, { signal });
  isBroken = false;
  await waitUntil(async () => (await problems()) === '', 'no problem is left', { evidence: problems });
});

test('jobs can be listed, retried and removed by group', async (t) => {
  const { store, page } = await runPage(t);
  const ids = idsTo(60).toReversed();
  const job = { value: 0, failuresInGroup: 5, error: 'no' };
  await putAll(store, 'q/failed/other', idsTo(490), { ...job, group: 'other' });
  for (const id of ids) await putAll(store, 'q/failed/', [id], { ...job, group: 'g' });
  await store.queue('q').add(0);
  const scope = { queue: 'q', group: 'g' };
  const change = async (name: string, request: object): Promise<void> => {
    const seenRevision = store.executor.header.revision;
    let after: string | undefined;
    do ({ next: after } = await page.call(name, { ...scope, ...request, seenRevision, after }));
    while (after !== undefined);
  };
  assert.deepEqual(await all(page, 'jobs', { ...scope, state: 'failed' }, 'id'), ids);
  await change('jobs/change-failed', { change: 'retry' });
  assert.deepEqual(await all(page, 'jobs', { ...scope, state: 'waiting' }, 'id'), ids);
  for (const state of ['waiting', 'failed']) await change('jobs/remove-group', { state });
  const { waiting, failed } = await store.queue('q').counts();
  assert.deepEqual([waiting, failed], [1, 490]);
});

test('the ready jobs of a long queue with groups are counted exactly, or not at all', async (t) => {
  const { store, page } = await runPage(t);
  const readyOf = async (name: string, groups: number, delaysMs: readonly number[]): Promise<unknown[]> => {
    const jobs = idsTo(groups).flatMap((group) => delaysMs.map((delayMs) => ({ value: 0, group, delayMs })));
    await store.queue(name).addMany(jobs);
    const [row] = (await page.call('queues', { filter: name })).rows;
    return [(await page.call('queue', { name })).queue.ready, row.ready];
  };
  const day = 86_400_000;
  assert.deepEqual(await readyOf('delayed-rest', 100, [0, day, day, day, day]), [100, 100]);
  assert.deepEqual(await readyOf('delayed-first', 200, [day, 0]), [0, 0]);
  assert.deepEqual(await readyOf('long-groups', 20, Array<number>(600).fill(0)), [20, undefined]);
  assert.deepEqual(await readyOf('many-groups', 3_000, [0, 0]), [3_000, undefined]);
});

test("Run now stores the schema's defaults in a repeat's job, so that its attempts share them", async (t) => {
  const { store, page } = await runPage(t);
  const schema = z.object({ to: z.string(), key: z.string().default(() => randomUUID()) });
  const queue = store.queue('rent', { schema, attempts: 2, retryAfterMs: 0 });
  await queue.repeat('anna', { pattern: '0 8 1 1 *', value: { to: 'anna' }, group: 'g' });
  const { id } = await page.call('repeat/run', { queue: 'rent', id: 'anna', once: 'a' });

  const seen: [number, unknown][] = [];
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  const options = { signal: stopping.signal, onFailure: () => {} };
  void queue.work(({ attempt, value }) => assert.fail(String(seen.push([attempt, value]))), options);
  await waitUntil(async () => (await queue.counts()).failed === 1, 'both attempts fail');
  const { value } = (await store.queue('rent').get(id)) ?? assert.fail();
  assert.deepEqual(seen, [
    [1, value],
    [2, value],
  ]);
});

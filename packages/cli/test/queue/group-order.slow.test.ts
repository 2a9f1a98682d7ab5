/** Tests that the commands which copy keys or change many jobs keep the order of a queue's groups. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { Readable } from 'node:stream';
import type { TestContext } from 'node:test';
import { connect, JobError, type JobState } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { type Mode, testModes } from '@quorate/testkit/servers/modes';

async function started(t: TestContext, mode: Mode, count: number) {
  const { address } = await mode.runEtcd(t);
  const store = await connect(mode.clientOptions([address]));
  const queue = store.queue('q', { attempts: 1, keepDoneMs: 600_000 });
  const ids = Array.from({ length: count }, (_, at) => String(999 - at));
  await queue.addMany(ids.map((id) => ({ id, value: 0, group: 'g' })));
  const run = (argv: string, input = '') =>
    mode.quorate([...argv.split(' '), '-e', address], {}, { input: () => Readable.from([Buffer.from(input)]) });
  const listed = async (state: JobState): Promise<unknown[]> => {
    const { out } = await run(`queue jobs q --group g --state ${state} --limit 0 --json`);
    return out
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line).id);
  };
  return { store, queue, ids, run, listed, [Symbol.asyncDispose]: () => store.close() };
}

testModes('import and undo preserve job order within a group despite clock skew between producers', async (t, mode) => {
  await using scene = await started(t, mode, 150);
  const { store, queue, ids, run, listed } = scene;
  const withoutOrder = (await run('export q/')).out.replaceAll(/,"order":\d+/g, '');
  const { revision } = await store.kv.put(`q/.queue/groups/g/${ids.at(-1)}`, '1');
  const copies = [
    ['import', withoutOrder],
    ['import', (await run('export q/')).out],
    [`undo --prefix q/ --revision ${revision} --yes`, ''],
  ] as const;
  for (const [argv, input] of copies) {
    await queue.destroy();
    const { code, err } = await run(argv, input);
    assert.deepEqual([code, err], [0, '']);
    assert.deepEqual(await listed('waiting'), ids);
  }
});

testModes('the queue commands list, retry and remove the jobs of one group', async (t, mode) => {
  await using scene = await started(t, mode, 20);
  const { queue, ids, run, listed } = scene;
  await queue.addMany([
    { value: 0, group: 'other' },
    { value: 1, id: 'sound' },
  ]);
  void queue.work(({ value }) => assert.equal(value, 1));
  await waitUntil(async () => (await queue.counts()).failed === 21, 'the jobs fail');
  await queue.finished('sound');
  await queue.pause();
  assert.deepEqual(await listed('failed'), ids);
  assert.equal((await run('queue retry q --all --group g')).out, 'retried 20 jobs\n');
  assert.deepEqual(await listed('waiting'), ids);
  await queue.add(0);
  assert.match((await run('queue remove q 999 --group g')).err, /--group requires --all/);
  assert.equal((await run('queue remove q --all waiting --group g')).out, 'removed 20 jobs\n');
  assert.equal((await run('queue remove q --all done')).out, 'removed 1 job\n');
  const { waiting, failed, done } = await queue.counts();
  assert.deepEqual([waiting, failed, done], [1, 1, undefined]);
});

testModes('an interrupted change of all jobs says how many it has changed', async (t, mode) => {
  await using scene = await started(t, mode, 900);
  const { store, queue, run } = scene;
  const others = process.listeners('SIGINT');
  const removals = store.watch({ prefix: 'q/jobs/' }).batches();
  await removals.next();
  const removing = run('queue remove q --all waiting');
  // The second write shows that the command has the response to its first.
  for (const _ of [1, 2]) await removals.next();
  for (const listener of process.listeners('SIGINT')) if (!others.includes(listener)) listener('SIGINT');

  const { code, err } = await removing;
  assert.notEqual(code, 0);
  assert.match(err, /\d+ jobs were removed, but/);
  assert.ok((await queue.counts()).waiting > 0);
});

testModes('group-parallel shows, sets and removes the limits of groups', async (t, mode) => {
  await using scene = await started(t, mode, 1);
  const out = async (args: string): Promise<string> => (await scene.run(`queue group-parallel ${args}`)).out;
  const err = async (args: string): Promise<string> => (await scene.run(`queue group-parallel ${args}`)).err;
  assert.deepEqual([await out('q'), await out('q 2'), await out('q 5 --group g')], ['1\n', '2\n', '5\n']);
  assert.deepEqual(JSON.parse(await out('q --group g --json')), { group: 'g', parallel: 5 });
  assert.deepEqual([await out('q --unset --group g'), await out('q --unset')], ['2\n', '1\n']);
  assert.match(await err('q 2 --unset'), /either a count or --unset/);
  assert.match(await err('q 1001'), /count/);
  assert.match(await err('misspelt 2'), /does not exist/);
});

testModes("import and undo bring a group's limit and places back, even while a worker runs", async (t, mode) => {
  await using scene = await started(t, mode, 150);
  const { store, queue, ids, run, listed } = scene;
  await queue.setGroupParallel(3, { group: 'g' });
  const starts: string[] = [];
  void queue.work(({ id }) => Promise.reject(new JobError(`start ${starts.push(id)}`, { postponeMs: 600_000 })));
  await waitUntil(async () => (await queue.counts()).delayed === 3, 'three jobs are postponed');

  // The dispatcher would delete these reasons, because an undo writes them before their jobs.
  const { revision } = await store.kv.deleteRange({ prefix: 'q/.queue/postponed/' });
  const copies = [
    ['import', (await run('export q/')).out],
    [`undo --prefix q/ --revision ${revision} --yes`, ''],
  ] as const;
  for (const [argv, input] of copies) {
    await queue.destroy();
    assert.equal((await run(argv, input)).code, 0);
    assert.deepEqual([await listed('delayed'), await listed('waiting')], [ids.slice(0, 3), ids.slice(3)]);
    await queue.remove(ids[0] as string);
    await waitUntil(async () => (await listed('delayed')).length === 3, 'the next job has taken the free place');
    assert.deepEqual(await listed('delayed'), ids.slice(1, 4));
  }
  assert.deepEqual(starts, [...ids.slice(0, 4), ids[3]]);
});

testModes('an import writes about a hundred jobs in one transaction, and keeps their order', async (t, mode) => {
  await using scene = await started(t, mode, 0);
  const { store, run } = scene;
  // The keys of the last queue do not show where its name ends.
  const queues = ['a', 'b', 'b/jobs/c'].map((name) => store.queue(`all/${name}`));
  for (let round = 0; round < 10; round++) {
    for (const [at, queue] of queues.entries()) {
      const job = (value: number) => ({ value, id: randomUUID(), priority: at === 1 ? value % 3 : 0 });
      await queue.addMany(Array.from({ length: at === 2 ? 1 : 30 }, (_, value) => job(value)));
    }
  }
  const order = (): Promise<unknown> =>
    Promise.all(
      queues.map((queue) =>
        Readable.from(queue.jobs({ state: 'waiting' }))
          .map(({ id }) => id)
          .toArray(),
      ),
    );
  const expected = await order();

  // The second round reads the order keys that the first has written.
  for (const _ of [1, 2]) {
    const exported = (await run('export all/')).out;
    const before = await store.kv.deleteRange({ prefix: 'all/' });
    const { out, err } = await run('import', exported);
    assert.match(out + err, new RegExp(`imported ${exported.trim().split('\n').length} keys`));
    const commits = (await store.kv.range({ prefix: 'all/', countOnly: true })).revision - before.revision;
    assert.ok(commits <= 40, `${commits} commits`);
    assert.deepEqual(await order(), expected);
  }
});

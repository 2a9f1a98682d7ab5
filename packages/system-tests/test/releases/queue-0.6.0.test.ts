/** Tests that producers and workers of release 0.6.0 share a queue with the present ones. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, op } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { Programs } from '../processes/programs.js';

test('workers of both releases run the jobs of both once, however the jobs were added', async (t) => {
  const programs = new Programs();
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const old = await (await programs.connectOf('0.6.0'))(servers.endpoints);
  const ours = await connect(servers.endpoints);
  t.after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await servers.stop();
    programs.remove();
  });
  for (const [round, workers] of [[old], [ours], [old, ours]].entries()) {
    const [theirs, queue] = [old.queue<string>(`q${round}`), ours.queue<string>(`q${round}`)];
    await theirs.add('old');
    await queue.add('random', { timeoutMs: 60_000 });
    await queue.addMany([{ value: 'many' }, { value: 'many urgent', id: 'ours', priority: 2 }]);
    await theirs.add('old urgent', { id: 'theirs', priority: 1 });
    await ours
      .txn()
      .do(op.put('order', ''), await queue.prepare('prepared'))
      .commit();
    const runs: string[] = [];
    const stopping = new AbortController();
    const working = workers.map((store) =>
      store.queue<string>(`q${round}`).work(
        ({ value }, { completion }) => {
          runs.push(value);
          if (store === ours) completion.do(op.increment('effects'));
        },
        { signal: stopping.signal },
      ),
    );
    await waitUntil(async () => (await ours.kv.range({ prefix: `q${round}/jobs/` })).count === 0, 'all jobs are done');
    stopping.abort();
    await Promise.all(working);
    const expected = ['many urgent', 'old urgent', 'old', 'random', 'many', 'prepared'];
    if (workers.length === 1) assert.deepEqual(runs, expected);
    else assert.deepEqual(runs.toSorted(), expected.toSorted());
    for (const each of [theirs, queue]) {
      for (const id of ['ours', 'theirs']) assert.equal((await each.add('', { id })).added, false);
    }
  }
});

/** Tests the reads of a long queue, and what finished jobs leave behind, at every kind of store. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { disablePrefetch } from '@quorate/testkit/common/dispatch-requests';
import { shareOfStores } from '../../store-shares.js';
import { shortenPages } from './short-pages.js';

shortenPages();

for (const kind of shareOfStores(0)) {
  test(`the jobs in a long queue run in priority order on ${kind.name}`, { skip: kind.skip }, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const { store, other } = opened;
    const queue = store.queue<number>('app/q');
    const later = await Promise.all(Array.from({ length: 70 }, () => queue.add(-1, { delayMs: 3_600_000 })));
    const jobs = Array.from({ length: 40 }, (_, job) => ({ job, priority: [0, -2, 0, 10][job % 4] ?? 0 }));
    for (const { job, priority } of jobs) await queue.add(job, { priority });
    const unlessUnder = [Buffer.from('app/q/delays/')];
    const request = { key: Buffer.from('app/q/jobs/'), rangeEnd: Buffer.from('app/q/jobs0'), unlessUnder };
    const { keyValues } = await Store.backendOf(store).range(request, {});
    assert.equal(keyValues.length, jobs.length + (kind.name.includes('etcd') ? later.length : 0));
    const started: number[] = [];
    disablePrefetch(other);
    void other.queue<number>('app/q').work(({ value }) => started.push(value));
    await waitUntil(() => started.length === jobs.length, 'the waiting jobs start');
    await queue.promote(later[30]?.id ?? '');
    await waitUntil(() => started.length > jobs.length, 'the promoted job starts');
    const ranked = jobs.toSorted((one, another) => another.priority - one.priority);
    assert.deepEqual(started, [...ranked.map(({ job }) => job), -1]);
    const countOf = async (prefix: string): Promise<number> => (await store.kv.range({ prefix })).count;
    assert.deepEqual([await countOf('app/q/done/'), await countOf('app/q/.queue/added/')], [0, 2]);
  });
}

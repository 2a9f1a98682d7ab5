/** Tests that a queue's defaults keep a producer's options, the order of addMany() and a program's own keys. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { disablePrefetch } from '@quorate/testkit/common/dispatch-requests';
import type { Opened } from '../../local-stores.js';
import { shareOfStores } from '../../store-shares.js';

for (const kind of shareOfStores(1)) {
  describe(kind.name, { skip: kind.skip }, () => {
    let opened: Opened;
    before(async () => void (opened = await kind.open()));
    after(() => opened.close());

    test("a job keeps its producer's attempts and time limit at a worker that has others", async () => {
      const queue = opened.store.queue('app/pay', { attempts: 1, timeoutMs: 50 });
      await queue.add(0, { id: 'added' });
      await queue.addMany([
        { value: 0, id: 'many' },
        { value: 0, id: 'own', attempts: 2 },
      ]);
      await opened.store
        .txn()
        .do(await queue.prepare(0, { id: 'prepared' }))
        .commit();
      await opened.store.queue('app/pay').add(0, { id: 'plain', timeoutMs: 50 });

      const runs: string[] = [];
      const hang = ({ id }: { id: string }): Promise<void> => new Promise(() => runs.push(id));
      void opened.other.queue('app/pay', { attempts: 3, retryAfterMs: 0 }).work(hang, { parallel: 5, onFailure() {} });
      await waitUntil(async () => (await queue.failed()).length === 5, 'all jobs have failed');
      assert.equal(runs.toSorted().join(' '), 'added many own own plain plain plain prepared');
    });

    test('addMany() keeps the order of its array, before and after a worker has started, and leaves no key', async () => {
      const queue = opened.store.queue<number>('app/steps');
      const values = Array.from({ length: 132 }, (_, value) => value);
      const jobs = values.map((value) => ({ value, id: value % 5 === 0 ? undefined : `step-${value}` }));
      await queue.addMany(jobs.slice(0, 120));
      const listed: number[] = [];
      for await (const { value } of queue.jobs()) listed.push(value);
      assert.deepEqual(listed, values.slice(0, 120));

      const started: number[] = [];
      disablePrefetch(opened.other);
      void opened.other.queue<number>('app/steps').work(({ value }) => started.push(value));
      await waitUntil(() => started.length === 120, 'the first jobs start');
      const results = await queue.addMany([...jobs.slice(120), { value: -1, id: 'step-1' }]);
      assert.equal(results.map(({ added }) => Number(added)).join(''), '1111111111110');
      await waitUntil(() => started.length === values.length, 'the later jobs start');
      assert.deepEqual(started, values);

      const orders = { prefix: 'app/steps/.queue/order/' };
      await waitUntil(async () => (await opened.store.kv.range(orders)).count === 0, 'the order keys are deleted');
    });

    test("destroy() deletes nothing while a key below the queue's name is the program's", async () => {
      const { kv } = opened.store;
      const queue = opened.store.queue('app/orders');
      await queue.addMany([{ value: 1, id: 'a', delayMs: 600_000 }, { value: 2 }]);
      await kv.put('app/orders/7', 'beside the queue');

      for (const [key, value, ttlMs] of [
        ['done/7', '', undefined],
        ['done/7', '{"cents":500}', 600_000],
        ['failed/7', '{"value":500}', undefined],
        ['jobs/z', '{"cents":500}', undefined],
        ['delays/z', '3', undefined],
        ['claims/7', 'damaged', undefined],
      ] as const) {
        await kv.put(`app/orders/${key}`, value, { ttlMs });
        await assert.rejects(queue.destroy(), { kind: 'invalid', message: new RegExp(`${key}.*move or delete`) });
        assert.equal((await kv.delete(`app/orders/${key}`)).deleted, 1);
      }

      await kv.put('app/orders/jobs/z', '{ "failures": 0, "value": "from another language" }');
      assert.equal((await queue.counts()).waiting, 2);
      await queue.destroy();
      assert.equal((await kv.range({ prefix: 'app/orders/' })).count, 1);
    });
  });
}

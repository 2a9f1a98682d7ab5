/** Tests parts and repeats at every kind of store, whose limits and leases differ. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import type { Opened } from '../../local-stores.js';
import { shareOfStores } from '../../store-shares.js';
import { keysLeft, prepareAll } from './parts.js';

for (const kind of shareOfStores(2)) {
  describe(kind.name, { skip: kind.skip }, () => {
    let opened: Opened;
    before(async () => void (opened = await kind.open()));
    after(() => opened.close());

    test('a tree of 1,000 parts is added in one write, and its root gets all results', async () => {
      const [pages, books] = [opened.store.queue<number>('app/pages'), opened.store.queue<number>('app/books')];
      const chapter = await books.prepare(0, { parts: await prepareAll(pages, 10) });
      await books.add(0, { id: 'book', parts: [chapter, ...(await prepareAll(pages, 1_000))] });
      const { keyValues } = await opened.store.kv.range({ prefix: 'app/pages/jobs/', keysOnly: true });
      assert.deepEqual([keyValues.length, new Set(keyValues.map(({ modRevision }) => modRevision)).size], [1_010, 1]);

      const sums: number[] = [];
      void opened.other.queue('app/pages').work(({ value }) => value, { parallel: 16 });
      void opened.other.queue('app/books').work<number>(({ parts }) => {
        sums.push(parts.reduce((sum, { result = NaN }) => sum + result, 0));
        return sums.at(-1);
      });
      await waitUntil(async () => (await books.get('book')) === undefined, 'the root is done');
      assert.deepEqual([sums, await keysLeft(opened.store, 'app/books', 'app/pages')], [[45, 45 + 499_500], []]);
    });

    test('a failed job keeps its parts for a retry, and a taken id writes nothing', async () => {
      const queue = opened.store.queue<number>('app/kept', { attempts: 1, keepFailedMs: 600_000 });
      await queue.add(-1, { id: 'root', parts: await prepareAll(queue, 200) });
      const seen: number[] = [];
      void queue.work(({ value, parts }) => assert.ok(value >= 0 || seen.push(parts.length) > 1), {
        parallel: 8,
        onFailure() {},
      });
      await waitUntil(async () => (await queue.failed()).length === 1, 'the root has failed');

      const parts = [await queue.prepare(0), await queue.prepare(0, { id: 'root' })];
      await assert.rejects(queue.add(0, { parts }), { kind: 'invalid', message: /id is taken.*'root'/ });
      assert.equal(await queue.retry('root'), true);
      await waitUntil(async () => (await keysLeft(opened.store, 'app/kept')).length === 0, 'no key is left');
      assert.deepEqual(seen, [200, 200]);
    });

    test('a chain of 16 jobs in one group waits for its retried first step', async () => {
      const queue = opened.store.queue<number>('app/chain', { attempts: 1 });
      let parts = [
        await queue.prepare(0, { id: 'first', group: 'g' }),
        await queue.prepare(-1, { id: 'slow', delayMs: 600_000 }),
      ];
      for (let step = 1; step < 16; step++) parts = [await queue.prepare(step, { group: 'g', parts })];
      await queue.add(16, { group: 'g', parts });
      const runs: number[] = [];
      void queue.work(({ value }) => assert.ok(runs.push(value) > 1), { onFailure() {} });
      await waitUntil(async () => (await queue.failed()).length === 1, 'the first step has failed');

      assert.deepEqual([await queue.retry('first'), await queue.promote('slow')], [true, true]);
      await waitUntil(() => runs.length === 19, 'all steps start');
      assert.deepEqual(
        runs.filter((step) => step >= 0),
        [0, ...Array(17).keys()],
      );
    });

    test('a repeat adds a job for each planned time until it is removed', async () => {
      const queue = opened.store.queue('app/ticks');
      await queue.repeat('tick', { pattern: '* * * * * *', value: 0 });
      const planned: (number | undefined)[] = [];
      void opened.other.queue('app/ticks').work(({ plannedAt }) => planned.push(plannedAt));
      if (kind.isVirtual) {
        await (opened.store.clock as unknown as { advance(ms: number): Promise<void> }).advance(2_000);
      }
      await waitUntil(() => planned.length >= 2, 'two runs');
      assert.equal(await queue.removeRepeat('tick'), true);
      await waitUntil(async () => (await keysLeft(opened.store, 'app/ticks')).length === 0, 'no key is left');
      assert.ok(
        planned.every((at = NaN, index) => at % 1_000 === 0 && at > (planned[index - 1] ?? 0)),
        planned.join(),
      );
    });

    test('a failed part fails its job, a repeat can be paused, and a job carries its rate limit', async () => {
      const queue = opened.store.queue<number>('app/strict', { attempts: 1, rateLimit: { count: 3, perMs: 600_000 } });
      await queue.repeat('r', { pattern: '0 0 0 1 1 * 2090', value: 0, priority: 3 });
      assert.deepEqual([await queue.pauseRepeat('r'), (await queue.getRepeat('r'))?.paused], [true, true]);
      assert.deepEqual([await queue.resumeRepeat('r'), (await queue.getRepeat('r'))?.paused], [true, undefined]);

      await queue.add(0, { id: 'root', parts: [await queue.prepare(1)] });
      const [runs, stopping] = [[] as unknown[], new AbortController()];
      const options = { parallel: 2, signal: stopping.signal, onFailure() {} };
      const working = opened.other.queue('app/strict').work(({ value }) => assert.ok(runs.push(value) > 1), options);
      await waitUntil(async () => (await queue.get('root'))?.state === 'failed', 'the root has failed');
      await queue.addMany([{ value: 2 }, { value: 2 }]);
      await waitUntil(
        async () => runs.length === 2 && (await queue.counts()).running === 0,
        'a job waits for its turn',
      );
      stopping.abort();
      await working;
      assert.deepEqual([runs, (await queue.counts()).waiting], [[1, 2], 1]);
    });

    test('a repeat waits an hour at a time only at etcd, whose elections restart a delay', async () => {
      const [queue, delay] = [opened.store.queue('app/rare'), 'app/rare/delays/~repeat/r'];
      const waitsLong = async (): Promise<boolean> => ((await opened.store.kv.ttl(delay)) ?? assert.fail()) > 3_600_000;
      await queue.repeat('r', { pattern: '0 0 0 1 1 * 2090', value: 0 });
      assert.equal(await waitsLong(), !kind.name.includes('etcd'));

      await opened.store.kv.delete(delay);
      void opened.other.queue('app/rare').work(() => {});
      await waitUntil(async () => (await opened.store.kv.get(delay)) !== undefined, 'the repeat waits again');
      assert.equal(await waitsLong(), !kind.name.includes('etcd'));
      assert.equal((await queue.repeats())[0]?.lastAt, undefined);
    });
  });
}

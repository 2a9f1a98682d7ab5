/** Runs typical applications of the recipes on every store. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Run, Store } from '@quorate/api';
import type { MovableClock } from '@quorate/member/test-store';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { z } from 'zod';
import type { Opened } from './local-stores.js';
import { STORES } from './stores.js';

const Settings = z.object({ theme: z.enum(['dark', 'light']), visits: z.number().default(0) });

interface Mail {
  readonly to: string;
}

function logIn(store: Store): ReturnType<Store['rateLimit']> {
  return store.rateLimit('app/login/1', { count: 5, perMs: 60_000 });
}

// Skip the browser client, and etcd without users. These test programs use only the common store interface, and other
// tests already check that interface on those stores.
for (const kind of STORES.filter(({ name }) => !/etcd$|browser/.test(name))) {
  describe(`common use cases on ${kind.name}`, { skip: kind.skip }, () => {
    let opened: Opened;
    let store: Store;
    let other: Store;
    before(async () => {
      opened = await kind.open();
      ({ store, other } = opened);
    });
    after(() => opened.close());

    test('configuration is validated, shared between processes and updated live', async () => {
      const settings = store.value('app/config/app', Settings);
      assert.equal(await settings.get(), undefined);
      await assert.rejects(
        settings.update((old) => old),
        { kind: 'invalid', message: /config\/app does not exist/ },
      );
      await settings.put({ theme: 'dark' });
      await assert.rejects(settings.put({ theme: 'blue' } as never), { kind: 'invalid', message: /theme/ });
      const seen: number[] = [];
      const stopping = new AbortController();
      const following = (async () => {
        for await (const now of settings.follow({ signal: stopping.signal })) {
          if (seen.push(now?.visits ?? -1) === 21) stopping.abort();
        }
      })();
      const visit = (from: Store): Promise<unknown> =>
        from.value('app/config/app', Settings).update((old) => ({ ...old, visits: old.visits + 1 }));
      while (seen.length === 0) await new Promise((resolve) => setTimeout(resolve, 1));
      await Promise.all(Array.from({ length: 20 }, (_, index) => visit(index % 2 === 0 ? store : other)));
      await following;
      assert.deepEqual(
        seen,
        Array.from({ length: 21 }, (_, index) => index),
      );
      await store.kv.put('app/config/app', '{"theme":5}');
      await assert.rejects(settings.get(), {
        kind: 'invalid',
        message: /^app\/config\/app has a value that is invalid: theme/,
      });
    });

    test('a value without a schema can be read as bytes, text or JSON', async () => {
      assert.equal(await store.value('app/v').text({ initial: 'none' }).get(), 'none');
      await store
        .value('app/v')
        .json<{ a: number }>({ initial: { a: 1 } })
        .update(({ a }) => ({ a: a + 1 }));
      assert.deepEqual(await store.value('app/v').json().get(), { a: 2 });
      assert.deepEqual(await store.value('app/v').get(), Buffer.from('{"a":2}'));
    });

    test('a lock has one holder at a time, and writes fenced by a lost lock fail', async () => {
      const order: string[] = [];
      const job = (from: Store, name: string): Promise<string> =>
        from.lock('app/nightly-report', { ttlMs: 30_000 }, async (lock) => {
          order.push(`${name} begins`);
          await from.kv.put('app/report/last', name, { fence: lock });
          order.push(`${name} ends`);
          return name;
        });
      assert.deepEqual(await Promise.all([job(store, 'a'), job(other, 'b'), job(store, 'c')]), ['a', 'b', 'c']);
      for (let index = 0; index < order.length; index += 2) assert.equal(order[index]?.[0], order[index + 1]?.[0]);
      const lost = await store.lock('app/nightly-report');
      await assert.rejects(other.lock('app/nightly-report', { waitMs: 0 }), { kind: 'conflict' });
      await lost.release();
      await assert.rejects(store.kv.put('app/report/last', 'late', { fence: lost }), { kind: 'lock-lost' });
      await assert.rejects(store.kv.delete('app/report/last', { fence: lost }), { kind: 'lock-lost' });
    });

    test('exactly one process is elected, and all processes agree on the leader', async () => {
      const [stopping, watching] = [new AbortController(), new AbortController()];
      const led: string[] = [];
      const leading = (from: Store, as: string): Promise<void> =>
        from.lead(
          'app/scheduler',
          async ({ signal }) => {
            led.push(as);
            await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
          },
          { signal: stopping.signal, as },
        );
      const all = [leading(store, 'one')];
      for await (const leader of other.leader('app/scheduler', { signal: watching.signal })) {
        if (leader === undefined) continue;
        assert.equal(leader.name, 'one');
        break;
      }
      all.push(leading(other, 'two'));
      while (led.length === 0) await new Promise((resolve) => setTimeout(resolve, 1));
      stopping.abort();
      await Promise.all(all);
      assert.deepEqual(led, ['one']);
    });

    test('each job runs once, and a failing job is retried until it runs out of attempts', async () => {
      const mails = store.queue<Mail>('app/mail', { retryAfterMs: 0, attempts: 2 });
      assert.deepEqual(await mails.add({ to: 'a' }, { id: 'order-1' }), { id: 'order-1', added: true });
      assert.equal((await mails.add({ to: 'a' }, { id: 'order-1' })).added, false);
      for (const to of 'bcdefghij') await mails.add({ to });
      await mails.add({ to: 'nobody' }, { id: 'bad' });
      const stopping = new AbortController();
      const sent: string[] = [];
      let failures = 0;
      const working = [store, other].map((from) =>
        from.queue<Mail>('app/mail', { retryAfterMs: 0, attempts: 2 }).work(
          ({ value, attempt }) => {
            if (value.to === 'nobody') {
              failures += 1;
              assert.equal(attempt, failures);
              throw new Error('no such address');
            }
            sent.push(value.to);
          },
          { parallel: 3, signal: stopping.signal },
        ),
      );
      while ((await mails.failed()).length === 0 || sent.length < 10) {
        await new Promise((resolve) => setTimeout(resolve, 2));
      }
      stopping.abort();
      await Promise.all(working);
      assert.deepEqual(sent.toSorted(), 'abcdefghij'.split(''));
      assert.deepEqual(await mails.failed(), [{ id: 'bad', value: { to: 'nobody' }, error: 'no such address' }]);
      assert.equal((await mails.add({ to: 'a' }, { id: 'order-1' })).added, false);
      assert.deepEqual([await mails.retry('bad'), await mails.retry('bad')], [true, false]);
    });

    test('a rate limit is shared by all processes', async () => {
      const results = await Promise.all([store, other, store, other, store, other, store].map(logIn));
      assert.equal(results.filter(({ allowed }) => allowed).length, 5);
      const { allowed, retryAfterMs } = await logIn(store);
      assert.ok(!allowed && retryAfterMs > 50_000 && retryAfterMs <= 61_000, String(retryAfterMs));
    });

    test('after current(), a cache reflects all earlier writes', async () => {
      await store.kv.put('app/users/1', '{"name":"Ada"}');
      await store.kv.put('app/users/2', '{"nam":"Bob"}');
      await using users = await other.cache({ prefix: 'app/users/' }, z.object({ name: z.string() }));
      assert.deepEqual([...users], [['1', { name: 'Ada' }]]);
      assert.deepEqual([...users.refused.keys()], ['2']);
      await store.kv.put('app/users/2', '{"name":"Eve"}');
      await users.current();
      assert.deepEqual(users.get('2'), { name: 'Eve' });
      await store.kv.delete('app/users/1');
      await users.current();
      assert.deepEqual([...users.keys()], ['2']);
    });

    test('a semaphore limits its holders, and a barrier waits for all participants', async () => {
      let inside = 0;
      let most = 0;
      const work = async (): Promise<void> => {
        inside += 1;
        most = Math.max(most, inside);
        // The first holder stays until a second one is inside, however slow the store is.
        await waitUntil(() => most >= 2);
        await new Promise((resolve) => setTimeout(resolve, 5));
        inside -= 1;
      };
      await Promise.all(
        [store, other, store, other, store].map((from) => from.semaphore('app/two', { count: 2 }, work)),
      );
      assert.equal(most, 2);
      await assert.rejects(
        Promise.all([
          store.barrier('app/start', { count: 2, waitMs: 20 }),
          (store.clock as Partial<MovableClock>).advance?.(20),
        ]),
        { kind: 'conflict' },
      );
      const places = await Promise.all([store, other, store].map((from) => from.barrier('app/start', { count: 3 })));
      await Promise.all(places.map((place) => place.release()));
    });

    test('each scheduled run executes in only one process', async () => {
      const stopping = new AbortController();
      const runs: Run[] = [];
      const options = { signal: stopping.signal, timeZone: 'Europe/Berlin' };
      const record = (run: Run): void => void runs.push(run);
      const scheduled = [store, other].map((from) => from.schedule('app/each-second', '* * * * * *', record, options));
      await assert.rejects(
        store.schedule('app/bad', '61 * * * *', () => {}),
        { kind: 'invalid', message: /61/ },
      );
      await assert.rejects(
        store.schedule('app/bad', '* * * * *', () => {}, { timeZone: 'Mars/North' }),
        { kind: 'invalid' },
      );
      const { advance } = store.clock as Partial<MovableClock>;
      while (runs.length < 2) await (advance?.(1_000) ?? new Promise((resolve) => setTimeout(resolve, 20)));
      stopping.abort();
      await Promise.all(scheduled);
      assert.equal(new Set(runs.map(({ plannedAt }) => plannedAt.getTime())).size, runs.length);
    });
  });
}

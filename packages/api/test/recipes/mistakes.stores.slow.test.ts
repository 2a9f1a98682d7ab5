/** Tests barriers in a loop, limits that follow the clock, and `once` with `previous`, at every kind of store. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TestStore } from '@quorate/member/test-store';
import type { Opened } from '../local-stores.js';
import { shareOfStores } from '../store-shares.js';

for (const kind of shareOfStores(0)) {
  describe(kind.name, { skip: kind.skip }, () => {
    let opened: Opened;
    before(async () => void (opened = await kind.open()));
    after(() => opened.close());

    test('a barrier in a loop waits for a process that is still in the previous step', async () => {
      const { store, other } = opened;
      const arrive = (at: typeof store, waitMs?: number) => at.barrier('app/step', { count: 2, waitMs });
      for (let step = 0; step < 3; step++) {
        const [fast, slow] = await Promise.all([arrive(store), arrive(other)]);
        // A latecomer passes as long as its store has not left the round.
        await (await arrive(store, 0)).release();
        await fast.release();
        await assert.rejects(arrive(store, 0), { kind: 'conflict' });
        await slow.release();
      }
    });

    test('a perMs that counts down and a resetAt that moves are refused', async () => {
      const { store } = opened;
      const endMs = store.clock.dateMs() + 3_477_123;
      const repeat = async (name: string, limitAt: (nowMs: number) => { perMs: number } | { resetAt: number }) => {
        for (let call = 0; call < 50; call++) {
          await store.rateLimit(name, { count: 99, ...limitAt(store.clock.dateMs()) });
          await ('advance' in store.clock ? (store.clock as TestStore['clock']).advance(2) : sleep(2));
        }
      };
      const countdown = repeat('app/down', (nowMs) => ({ perMs: endMs - nowMs }));
      await assert.rejects(countdown, { kind: 'invalid', message: /counts down.*resetAt/ });
      const moving = repeat('app/moving', (nowMs) => ({ resetAt: nowMs + 3_600_000 }));
      await assert.rejects(moving, { kind: 'invalid', message: /moves with the clock.*perMs/ });
    });

    test('"once" with "previous" is refused before the write, and transact() repeats the old value', async () => {
      const { store } = opened;
      await store.kv.put('app/token', 'ada');
      const [both, refusal] = [
        { previous: true, once: 'app/request-7' },
        { kind: 'invalid', message: /transact\(fn, \{ once \}\)/ },
      ];
      await assert.rejects(store.kv.put('app/token', 'bob', both), refusal);
      await assert.rejects(store.kv.delete('app/token', both), refusal);
      await assert.rejects(store.kv.deleteRange({ prefix: 'app/token', ...both }), refusal);

      const take = () =>
        store.transact(
          async (tx) => {
            const owner = (await tx.get('app/token'))?.value.toString();
            tx.delete('app/token');
            return owner;
          },
          { once: 'app/request-7' },
        );
      assert.deepEqual([await take(), await take()], ['ada', 'ada']);
    });
  });
}

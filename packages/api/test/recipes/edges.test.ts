/**
 * Tests edge cases of recipes: reused barriers, deadlines, rejected fencing tokens, short rate limits and misplaced
 * arguments.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type TestStore, testStore } from '@quorate/member/test-store';

/** Advances the clock, and returns `resolved`, `pending` or the code of the call's error. */
async function after(store: TestStore, delayMs: number, call: Promise<unknown>): Promise<string> {
  const outcome = call.then(
    () => 'resolved',
    (error: { readonly code: string }) => error.code,
  );
  await store.clock.advance(delayMs);
  return await Promise.race([outcome, Promise.resolve('pending')]);
}

/** Returns a second client of the store, whose requests are delayed so long that they miss every deadline. */
function cutOff(store: TestStore): TestStore {
  return store.another({ delayMs: 1e9 });
}

test('using one barrier per round keeps a fast and a slow participant in step', async () => {
  for (const isShared of [false, true]) {
    const store = testStore();
    const rounds: number[] = [];
    const loop = async (from: TestStore, workMs: number): Promise<void> => {
      for (let round = 0; round < 3; round += 1) {
        await using _place = await from.barrier(`step/${round}`, { count: 2 });
        rounds.push(round);
        await new Promise<void>((resolve) => void from.clock.after(workMs, resolve));
      }
    };
    await after(store, 2_000, Promise.all([loop(store, 0), loop(isShared ? store : store.another(), 300)]));
    assert.deepEqual(rounds, [0, 0, 1, 1, 2, 2]);
  }
});

test('barrier() with waitMs: 0 succeeds only if enough participants have already arrived', async () => {
  const store = testStore();
  assert.equal(await after(store, 200, store.barrier('b', { count: 2, waitMs: 0 })), 'conflict');
  await Promise.all([store, store.another()].map((from) => from.barrier('b', { count: 2 })));
  await store.another().barrier('b', { count: 2, waitMs: 0 });
});

test('a process rejoins a barrier after losing its lease', async () => {
  const store = testStore();
  const first = store.another().barrier('b', { count: 2 });
  await store.clock.advance(10);
  for (const lease of await store.leases.list()) await store.leases.revoke(lease);
  assert.equal(await after(store, 200, Promise.all([first, store.barrier('b', { count: 2 })])), 'resolved');
});

test('every recipe times out if the store does not respond', async () => {
  for (const deadlineMs of [0, 500]) {
    const store = testStore();
    const far = cutOff(store);
    for (const call of [
      () => far.lock('a', { deadlineMs }),
      () => far.lock('a', { deadlineMs, waitMs: 0 }),
      () => far.semaphore('a', { count: 2, deadlineMs }),
      () => far.barrier('a', { count: 2, deadlineMs }),
      () => far.lead('a', () => {}, { deadlineMs }),
      () => far.leader('a', { deadlineMs }).next(),
      () => far.cache({ prefix: 'a', deadlineMs }),
      () => far.queue('a').work(() => {}, { deadlineMs }),
      () => far.schedule('a', '0 3 * * *', () => {}, { deadlineMs }),
    ]) {
      assert.equal(await after(store, 700, call()), 'timeout', String(call));
    }
    assert.equal(await after(store, 10_100, far.cache({ prefix: 'a' })), 'timeout');
  }
});

test('a deadline limits the wait for a lock, but does not interrupt work that has started', async () => {
  const store = testStore();
  const call = { deadlineMs: 500 };
  const held = await store.lock('a', call);
  assert.equal(await after(store, 700, store.lock('a', call)), 'conflict');
  const cache = await store.cache({ prefix: 'c/', ...call });
  const leaders = store.leader('a', call);
  await leaders.next();
  const running = [
    leaders.next(),
    store.lead('a', () => {}, call),
    store.queue('q').work(() => {}, call),
    store.schedule('s', '0 3 * * *', () => {}, call),
  ];
  assert.equal(await after(store, 2_000, Promise.race(running)), 'pending');
  assert.equal(held.signal.aborted, false);
  await store.kv.put('c/1', '');
  await cache.current();
  await store.close();
});

test('current() times out if the cache lags behind', async () => {
  const store = testStore();
  const stuck = { version: 1, vendor: 'test', validate: () => new Promise<never>(() => {}) } as const;
  const cache = await store.cache({ prefix: 'c/' }, { '~standard': stuck });
  await store.kv.put('c/1', '1');
  assert.equal(await after(store, 600, cache.current({ deadlineMs: 500 })), 'timeout');
});

test('lead() campaigns again when a fenced write reveals that leadership was lost', async () => {
  const store = testStore();
  const signals: AbortSignal[] = [];
  await store.lead('a', async (leadership) => {
    if (signals.push(leadership.signal) === 3) return;
    await store.kv.delete(leadership.key);
    await store.kv.put('x', '', { fence: leadership }).catch((cause: unknown) => {
      throw signals.length === 1 ? cause : new Error('wrapped', { cause });
    });
  });
  assert.deepEqual([signals.length, signals[0]?.aborted], [3, true]);
  const fence = await store.lock('other');
  await fence.release();
  await assert.rejects(
    store.lead('a', () => store.kv.put('x', '', { fence })),
    { kind: 'lock-lost' },
  );
});

test('workers and schedules keep running after a fenced write is rejected', async () => {
  const store = testStore();
  const queue = store.queue('q');
  await queue.add(1);
  const working = queue.work(async (job) => {
    if (job.attempt === 1) await store.kv.delete(job.key);
    await store.kv.append('attempts', String(job.attempt), { fence: job });
  });
  let runs = 0;
  const scheduled = store.schedule('s', '* * * * * *', async (run) => {
    runs += 1;
    if (runs === 1) await store.kv.delete(run.key);
    await store.kv.append('runs', String(runs), { fence: run });
  });
  assert.equal(await after(store, 2_500, Promise.race([working, scheduled])), 'pending');
  assert.equal(String((await store.kv.get('attempts'))?.value), '2');
  // The first run is repeated, and then the next one is due.
  assert.equal(String((await store.kv.get('runs'))?.value), '23');
  await store.close();
});

test('a rate limit has millisecond resolution', async () => {
  const store = testStore();
  const limit = { count: 1, perMs: 100 };
  await store.rateLimit('a', limit);
  assert.equal((await store.rateLimit('a', limit)).retryAfterMs, 100);
  await store.clock.advance(99);
  assert.equal((await store.rateLimit('a', limit)).allowed, false);
  await store.clock.advance(1);
  assert.equal((await store.rateLimit('a', limit)).allowed, true);
});

test('a rate limit counts calls exactly, including calls recorded by earlier releases', async () => {
  const store = testStore();
  assert.equal((await store.rateLimit('huge', { count: 1e12, perMs: 100 })).remaining, 1e12 - 1);
  await store.kv.put('quorate/limits/a/7', '', { lease: (await store.leases.grant(60)).id });
  const limit = { count: 150, perMs: 60_000 };
  for (let remaining = 148; remaining >= 0; remaining -= 1) {
    assert.deepEqual(await store.rateLimit('a', limit), { allowed: true, remaining, retryAfterMs: 0 });
  }
  assert.ok((await store.rateLimit('a', limit)).retryAfterMs >= 60_000);
});

test('a call is rejected if its options are in the wrong position or its schema is invalid', async () => {
  const store = testStore();
  const untyped = store as unknown as Record<'lock' | 'semaphore' | 'cache', (...given: unknown[]) => Promise<unknown>>;
  for (const call of [
    () => untyped.lock('a', () => {}, { waitMs: 0 }),
    () => untyped.semaphore('a', { count: 1 }, () => {}, { waitMs: 0 }),
    () => untyped.cache({ prefix: 'a' }, {}),
  ]) {
    await assert.rejects(call, { kind: 'invalid' });
  }
  assert.throws(() => store.queue('a', { schema: {} as never }), { kind: 'invalid' });
});

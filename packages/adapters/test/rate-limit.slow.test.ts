/** Tests the store of express-rate-limit. The guide's example runs it in Express. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store as LimiterStore } from 'express-rate-limit';
import { RateLimitStore } from '../src/express-rate-limit.js';
import { storeForUser, testAtBoth } from './stores.js';

testAtBoth('two processes count each request once, and report the same reset time', async (store) => {
  const [one, two] = [
    new RateLimitStore(store, { prefix: 'rate-limit/' }),
    new RateLimitStore(store, { prefix: 'rate-limit/' }),
  ] satisfies [LimiterStore, LimiterStore];
  const counted = await Promise.all(Array.from({ length: 10 }, (_, n) => (n % 2 === 0 ? one : two).increment('a')));
  assert.deepEqual(
    counted.map(({ totalHits }) => totalHits).toSorted((a, b) => a - b),
    [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
  );
  assert.equal(new Set(counted.map(({ resetTime }) => resetTime.getTime())).size, 1);
  assert.deepEqual(await one.get('a'), { totalHits: 10, resetTime: counted[0]?.resetTime });

  await one.decrement('new');
  assert.equal(await one.get('new'), undefined);
  await one.increment('new');
  await Promise.all([one.decrement('new'), two.decrement('new')]);
  assert.equal((await one.get('new'))?.totalHits, 0);

  await two.resetKey('a');
  assert.equal((await one.increment('a')).totalHits, 1);
  await two.resetAll();
  assert.equal((await store.kv.range()).count, 0);
});

test('later requests do not extend the rate limit window, and its keys expire when the window ends', async (t) => {
  const store = storeForUser(t, 'rate-limit/');
  const limiter = new RateLimitStore(store, { prefix: 'rate-limit/' });
  limiter.init({ windowMs: 10_000 });
  await limiter.increment('a');
  await store.clock.advance(8_000);
  assert.equal((await limiter.increment('a')).totalHits, 2);
  await store.clock.advance(3_000);
  assert.equal((await store.kv.range({ prefix: 'rate-limit/' })).count, 0);
  assert.equal((await limiter.increment('a')).totalHits, 1);
});

test('a limiter without a prefix is refused, because it would share the counts of others', (t) => {
  const store = storeForUser(t, 'rate-limit/');
  for (const options of [undefined, {}]) {
    assert.throws(() => new RateLimitStore(store, options as never), { kind: 'invalid', message: /\{ prefix: / });
  }
});

test('a prefix is refused for a second window, which would end the count of the first', async (t) => {
  const store = storeForUser(t, 'rate-limit/');
  const limiter = () => new RateLimitStore(store, { prefix: 'rate-limit/' });
  const [hourly, same, short] = [limiter(), limiter(), limiter()];
  short.init({ windowMs: 1_000 });
  for (const one of [hourly, same]) one.init({ windowMs: 3_600_000 });

  await assert.rejects(short.increment('a'), { kind: 'invalid', message: /give each its own prefix/ });
  await hourly.increment('a');
  assert.equal((await same.increment('a')).totalHits, 2);
});

import assert from 'node:assert/strict';

/** Uses every part of a test store that waits. It loads the package itself, so that the timers are fake by then. */
export async function scenario() {
  const { testStore } = await import('quorate/testing');
  const store = testStore({ delayMs: 20 });
  const other = store.another();
  const { revision } = await store.kv.put('a', 'b', { ttlMs: 5_000 });
  await store.lock('job', { ttlMs: 10_000 });
  const waiting = other.lock('job', () => 'locked');
  store.crash();
  await other.clock.advance(11_000);
  assert.equal(await waiting, 'locked');

  const types = [];
  for await (const { type } of other.watch({ key: 'a', startRevision: revision })) if (types.push(type) === 2) break;
  assert.deepEqual(types, ['put', 'delete']);

  const large = testStore();
  for (let key = 0; key < 2_000; key += 1) await large.kv.put(`k/${key}`, '');
  assert.equal((await large.kv.range({ prefix: 'k/' })).keyValues.length, 2_000);
  await large.close();

  const stop = new AbortController();
  const scheduled = other.schedule('tidy', '* * * * *', () => stop.abort('ran'), { signal: stop.signal });
  await other.clock.advance(60_000);
  await scheduled;
  assert.equal(stop.signal.reason, 'ran');
  await other.close();
}

/** Tests channels at the test store: faults, gaps, and the mistakes of listeners and publishers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { op, type Store } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { waitUntil } from '@quorate/testkit';
import { z } from 'zod';

/** Subscribes to `news`. The list also records gaps and errors. */
async function listen(store: Store) {
  const heard: string[] = [];
  const hooks = { onGap: () => heard.push('gap'), onError: (error: unknown) => heard.push(String(error)) };
  await store
    .channel('news')
    .text()
    .subscribe((text) => heard.push(text), hooks);
  return heard;
}

test('a listener error or a schema violation does not affect other messages', async () => {
  const store = testStore();
  const heard: unknown[] = [];
  await store
    .channel('news', { schema: z.number() })
    .subscribe(async (n) => heard.push(n === 2 ? assert.fail('two') : n), {
      onError: (error) => heard.push((error as Error).name),
    });

  await Promise.all(['1', '2', '"three"', '{', '5'].map((text) => store.channel('news').publish(text)));
  await store.clock.advance(1);
  assert.deepEqual(heard, [1, 'AssertionError', 'StoreError', 'StoreError', 5]);
});

test("another program can publish a message by writing it in the channel's storage format", async () => {
  const store = testStore();
  const heard = await listen(store);
  const key = 'news#message/0';

  await store.kv.put(key, '8:imported');
  for (const value of ['hello', '5:hello2:ü']) {
    await store
      .txn()
      .do(op.txn([], [op.put(key, value)]), op.txn([], [op.delete(key)]))
      .commit();
  }
  await store.clock.advance(1);
  assert.match(heard.join(), /^StoreError: a message must be written as .*5:hello,hello,ü$/);
});

test('a lagging subscriber is notified when a compaction makes it miss messages', async () => {
  for (let cut = 1; cut <= 30; cut++) {
    const store = testStore();
    const slow = store.another();
    const heard = await listen(slow);
    slow.pause();
    const sent = Array.from({ length: 30 }, (_, n) => String(n));
    for (const text of sent) await store.channel('news').publish(text);
    await store.kv.compact(1 + cut);
    slow.resume();
    await store.clock.advance(1_000);
    await store.channel('news').publish('30');
    await store.clock.advance(1);

    assert.match(`${sent.join()},30`, new RegExp(`^${heard.join().replace('gap', '.+')}$`));
    assert.equal(heard.at(-1), '30');
    if (cut === 30) assert.ok(heard.includes('gap'));
  }
});

test('a listener can close its subscription, and gets no further message', async () => {
  const store = testStore();
  let calls = 0;
  const subscription = await store.channel('news').subscribe(async () => {
    if (++calls === 2) await subscription.close();
  });

  await Promise.all(['a', 'b', 'c'].map((text) => store.channel('news').publish(text)));
  await store.clock.advance(1);
  assert.equal(calls, 2);
});

test('publish() fails clearly when its buffer fills up during an outage, and works again afterwards', async () => {
  const store = testStore();
  const news = store.channel('news');
  store.pause();
  const megabyte = new Uint8Array(2 ** 20 - 1024);
  const abandon = new AbortController();
  const waiting = Array.from({ length: 64 }, () => news.publish(megabyte, { signal: abandon.signal }));
  await assert.rejects(news.publish(megabyte), { code: 'busy', outcome: 'rejected', message: /buffer of 64 MiB/ });

  abandon.abort();
  const kinds = await Promise.all(waiting.map((call) => call.catch((error) => error.kind)));
  assert.deepEqual(kinds, ['outcome-unknown', ...Array.from({ length: 63 }, () => 'cancelled')]);
  store.resume();
  await news.publish(megabyte);
});

test('aborting a publish cancels its request and does not block later messages', async () => {
  const store = testStore();
  const heard = await listen(store.another());
  const abandon = new AbortController();
  store.pause();
  const aborted = assert.rejects(store.channel('news').publish('a', { signal: abandon.signal }), { code: 'cancelled' });
  await store.clock.advance(1);

  abandon.abort();
  await aborted;
  void store.channel('news').publish('b');
  await store.clock.advance(1);
  assert.equal(heard.at(-1), 'b');
});

test('a message whose validation hangs blocks later messages only until its deadline', async () => {
  const store = testStore();
  const heard = await listen(store);
  const schema = z.string().refine(() => new Promise(() => {}));
  const hanging = store.channel('news', { schema }).publish('a', { deadlineMs: 100 });
  const calls = [assert.rejects(hanging, { code: 'timeout', outcome: 'rejected' }), store.channel('news').publish('b')];

  await store.clock.advance(101);
  await Promise.all(calls);
  assert.deepEqual(heard, ['b']);
});

test('close() flushes messages that were published without awaiting', async () => {
  const store = testStore();
  const heard = await listen(store.another());
  for (const text of ['a', 'b', 'c']) void store.channel('news').publish(text);
  await store.close();

  await waitUntil(() => heard.length === 3, 'all messages arrive');
  assert.deepEqual(heard, ['a', 'b', 'c']);
  await assert.rejects(store.channel('news').publish('d'), { kind: 'unavailable' });
  await assert.rejects(listen(store), { kind: 'unavailable' });
});

test('a burst of messages is sent in one write', async () => {
  const store = testStore();
  const { revision } = await store.kv.put('before', '');
  await Promise.all(['a', 'b', 'c'].map((text) => store.channel('news').publish(text)));
  assert.equal((await store.kv.put('after', '')).revision, revision + 2);
});

test('an idle subscription writes nothing', async () => {
  const store = testStore();
  await listen(store);
  await store.clock.advance(86_400_000);
  assert.deepEqual([(await store.kv.range()).revision, await store.leases.list()], [1, []]);
});

test('channel() and publish() suggest the correct usage when given the wrong kind of argument', async () => {
  const store = testStore();
  assert.throws(() => store.channel('news', z.string() as never), /channel\(name, \{ schema \}\)/);
  await assert.rejects(store.channel('news').publish({} as never), /channel\(name\)\.json\(\)/);
});

test('every channel method rejects arguments of the wrong type', async () => {
  const store = testStore();
  const [news, listener] = [store.channel('news'), (): void => {}];
  const calls: readonly ((wrong: never) => unknown)[] = [
    (wrong) => store.channel(wrong),
    (wrong) => store.channel('news', wrong),
    (schema) => store.channel('news', { schema }),
    (wrong) => news.publish(wrong),
    (wrong) => news.text().publish(wrong),
    (wrong) => news.publish('', wrong),
    (wrong) => news.prepare(wrong),
    (wrong) => news.subscribe(wrong),
    (wrong) => news.subscribe(listener, wrong),
    ...['prefix', 'onGap', 'onError', 'signal', 'deadlineMs'].map(
      (name) => (wrong: never) => news.subscribe(listener, { [name]: wrong }),
    ),
  ];

  for (const call of calls) {
    for (const wrong of [Number.NaN, 1n, Symbol('wrong'), { unknown: 1 }]) {
      await assert.rejects(
        async () => await call(wrong as never),
        { kind: 'invalid' },
        `${String(call)}: ${typeof wrong}`,
      );
    }
  }
});

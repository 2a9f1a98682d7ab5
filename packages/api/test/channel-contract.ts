/** The part of the contract that covers channels. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { op, type SubscribeOptions, when } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import { z } from 'zod';
import type { Opened, StoreKind } from './local-stores.js';

export function testChannels(kind: StoreKind, opened: () => Opened): void {
  /** Subscribes in the other process. The returned function waits for that many messages, gaps and errors. */
  async function listen(t: TestContext, name: string, options: SubscribeOptions = {}) {
    const heard: string[] = [];
    const hooks = { onGap: () => heard.push('gap'), onError: (error: unknown) => heard.push(String(error)) };
    const subscription = await opened()
      .other.channel(name)
      .subscribe((bytes, from) => heard.push(from.slice(name.length) + String(bytes)), { ...hooks, ...options });
    t.after(() => subscription.close());
    return (count: number) => waitUntil(() => heard.length >= count, `${count} messages arrive`).then(() => heard);
  }

  test('messages published without awaiting are delivered in order across channels', async (t) => {
    const { store, root } = opened();
    await store.channel('app/news/1').publish('too early');
    const [all, one] = [await listen(t, 'app/news/', { prefix: true }), await listen(t, 'app/news/1')];

    const sent = Array.from({ length: 600 }, (_, n) => [(n >> 1) % 12, `:ü${n}`] as const);
    await Promise.all(sent.map(([to, text]) => store.channel(`app/news/${to}`).publish(text)));
    assert.deepEqual(
      await all(600),
      sent.map((pair) => pair.join('')),
    );
    assert.deepEqual(
      await one(50),
      sent.flatMap(([to, text]) => (to === 1 ? text : [])),
    );
    assert.equal((await root.kv.range({ prefix: 'app/news' })).count, 0);
  });

  test('a prepared message is published exactly once, and only if its transaction commits', async (t) => {
    const { store } = opened();
    const heard = await listen(t, 'app/paid');
    const paid = store.channel('app/paid');

    await store
      .txn()
      .when(when.exists('app/none'))
      .do(await paid.prepare('never'))
      .commit();
    for (let attempt = 0; attempt < 2; attempt++) {
      const operations = [await paid.prepare('a'), op.put('app/paid/7', '', { ttlMs: 60_000 }), await paid.prepare('')];
      await store
        .txn()
        .do(...operations)
        .commit({ once: 'order 7' });
    }
    await store.transact(async (tx) => tx.do(await paid.prepare('c')));
    assert.deepEqual(await heard(3), ['a', '', 'c']);
  });

  test('a prepared message can be published atomically when a job completes', async (t) => {
    const { store } = opened();
    const heard = await listen(t, 'app/sent');
    const [queue, stop] = [store.queue<string>('app/outbox'), new AbortController()];
    await queue.add('mail');

    const working = queue.work(
      async ({ value }, { completion }) => void completion.do(await store.channel('app/sent').prepare(value)),
      { signal: stop.signal },
    );
    assert.deepEqual(await heard(1), ['mail']);
    stop.abort();
    await working;
  });

  test('an invalid, oversized or denied message does not fail other messages', async (t) => {
    const { store } = opened();
    const heard = await listen(t, 'app/mixed');
    const numbers = store.channel('app/mixed', { schema: z.number().refine(async (n) => n > 0) });
    const bytes = store.channel('app/mixed');

    const calls = [
      numbers.publish(1),
      bytes.publish('2'),
      numbers.publish(-1),
      store.channel('quorate/foreign').publish('x'),
      numbers.publish(3),
      bytes.publish(new Uint8Array(1_700_000)),
      bytes.publish('4'),
    ];
    const kinds = await Promise.all(
      calls.map((call) =>
        call.then(
          () => 'ok',
          (error) => error.kind,
        ),
      ),
    );
    const foreign = kind.mode !== 'plain' && (kind.hasServer || kind.isVirtual) ? 'denied' : 'ok';
    assert.deepEqual(kinds, ['ok', 'ok', 'invalid', foreign, 'ok', 'invalid', 'ok']);
    assert.deepEqual(await heard(4), ['1', '2', '3', '4']);
    if (foreign === 'denied') await assert.rejects(listen(t, 'quorate/foreign'), { kind: 'denied' });
  });
}

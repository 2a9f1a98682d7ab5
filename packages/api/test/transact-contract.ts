/** The part of the contract for transact(), getMany() and pages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type KeyValue, op, type Tx, when } from '@quorate/api';
import { z } from 'zod';
import type { Opened } from './stores.js';

function texts(found: readonly (KeyValue | undefined)[]): string {
  return found.map((one) => String(one?.value ?? '-')).join('');
}

export function testTransactions(opened: () => Opened): void {
  const fill = async (prefix: string, names: Iterable<string>): Promise<number> => {
    const puts = Array.from(names, (name) => op.put(prefix + name, name));
    return (
      await opened()
        .store.txn()
        .do(...puts)
        .commit()
    ).revision;
  };

  test('getMany() reads any number of keys, in their order', async () => {
    const { kv } = opened().store;
    const revision = await fill('app/many/', 'ab');
    await kv.delete('app/many/a');
    const keys = Array.from({ length: 100 }, () => ['app/many/b', '', 'app/many/a']).flat();
    assert.equal(texts(await kv.getMany(keys)), 'b--'.repeat(100));
    assert.equal(texts(await kv.getMany(keys, { revision })), 'b-a'.repeat(100));
    assert.deepEqual(await kv.getMany([]), []);
    await assert.rejects(kv.getMany('a' as never), { kind: 'invalid', message: /a list of keys/ });
  });

  test('pages go in both directions, and never leave their prefix', async () => {
    const { kv } = opened().store;
    const prefix = 'app/page/';
    await fill(prefix, 'abcde');
    await fill('app/page', '.0');
    for (const [after, descending, expected] of [
      [undefined, true, 'ed 5'],
      ['app/page/d', true, 'cb 3'],
      ['app/page/a', true, ' 0'],
      ['z', true, 'ed 5'],
      ['a', true, ' 0'],
      ['app/page/b', false, 'cd 3'],
      ['a', false, 'ab 5'],
      ['z', false, ' 0'],
    ] as const) {
      const { keyValues, count } = await kv.range({ prefix, after, descending, limit: 2 });
      assert.equal(`${texts(keyValues)} ${count}`, expected);
    }
    const scanned: KeyValue[] = [];
    for await (const found of kv.scan({ prefix, descending: true, after: 'app/page/e', pageKeys: 1 })) {
      scanned.push(found);
      await kv.delete('app/page/a');
    }
    assert.equal(texts(scanned), 'dcba');
    await assert.rejects(kv.range({ prefix, after: 'a', sort: { by: 'mod' } }), { kind: 'invalid' });
  });

  test('concurrent transactions sell each seat once, with its job', async () => {
    const { store, other } = opened();
    const sales = await Promise.allSettled(
      Array.from({ length: 12 }, (_, user) =>
        (user % 2 === 0 ? store : other).transact(async (tx) => {
          const { count } = await tx.range({ prefix: 'app/seats/' });
          if (count >= 5) throw new Error('sold out');
          tx.put(`app/seats/${user}`, 'taken');
          tx.do(await store.queue('app/seat-mails').prepare(user));
          return count;
        }),
      ),
    );
    const results = sales.map((sale) => String(sale.status === 'fulfilled' ? sale.value : sale.reason));
    assert.deepEqual(results.toSorted(), ['0', '1', '2', '3', '4', ...Array(7).fill('Error: sold out')]);
    assert.equal((await store.queue('app/seat-mails').counts()).waiting, 5);
  });

  test('a function runs again only after a change in the part that it has read', async () => {
    const { store, other } = opened();
    const prefix = 'app/part/';
    await fill(prefix, 'bdfh');
    for (const [change, expected] of [
      [op.put(`${prefix}g`, ''), 1],
      [op.put(`${prefix}a`, ''), 2],
      [op.delete(`${prefix}a`), 2],
    ] as const) {
      let runs = 0;
      await store.transact(async (tx) => {
        const page = await tx.range({ prefix, limit: 1 });
        assert.throws(() => page.count, /no count/);
        if (++runs === 1) await other.txn().do(change).commit();
        assert.deepEqual(await tx.range({ prefix, limit: 1 }), page);
        tx.put('app/part', '');
      });
      assert.equal(runs, expected);
    }
  });

  test('a function sees its own writes, also of typed values', async () => {
    const { store } = opened();
    await fill('app/own/', 'abc');
    const total = store.value('app/sum', z.number().max(5), { initial: 1 });
    const seen = await store.transact(async (tx) => {
      tx.delete('app/own/c');
      tx.put('app/own/a', 'x');
      tx.put('app/own/a', 'y', { ttlMs: 600_000 });
      tx.put(total, (await tx.get(total)) + 1);
      const [own] = await tx.getMany([total]);
      return [own + 1, texts((await tx.range({ prefix: 'app/own/', descending: true, limit: 2 })).keyValues)];
    });
    assert.deepEqual(seen, [3, 'by']);
    await assert.rejects(
      store.transact((tx) => tx.put(total, 6)),
      { kind: 'invalid' },
    );
    assert.equal(await total.get(), 2);
    assert.ok((await store.kv.get('app/own/a'))?.lease);
  });

  test('once returns the first result without a second run, and a lost lock writes nothing', async () => {
    const { store, other } = opened();
    const work = (tx: Tx): string => {
      const key = `app/orders/${store.random()}`;
      tx.put(key, 'x');
      return key;
    };
    const once = 'app/request-1';
    const [first, second] = await Promise.all([store, other].map((one) => one.transact(work, { once })));
    assert.deepEqual([second, await store.transact(() => assert.fail('ran'), { once })], [first, first]);
    const fence = await store.lock('app/order-lock');
    await store.transact(work, { fence });
    await fence.release();
    await assert.rejects(store.transact(work, { fence }), { kind: 'lock-lost' });
    assert.equal((await store.kv.range({ prefix: 'app/orders/' })).count, 2);
  });

  test('misuse of a transaction is named, and writes nothing', async () => {
    const { store } = opened();
    const stop = new AbortController();
    const ended = await store.transact((tx) => tx);
    const misuses: readonly (readonly [RegExp, (tx: Tx) => unknown])[] = [
      [/after its function had ended/, () => ended.put('app/misused', '')],
      [/after its function had ended/, () => ended.get('app/misused')],
      [/await every read/, (tx) => void tx.get('app/other')],
      [
        /cannot be read/,
        (tx) => {
          tx.do(op.increment('app/n/1'));
          return tx.range({ prefix: 'app/n/' });
        },
      ],
      [/only one of them/, (tx) => tx.do(op.delete({ prefix: 'app/mis' }))],
      [/only one of them/, (tx) => tx.do(op.txn([when.exists('app/misused')], []))],
      [/too large/, (tx) => tx.put('app/large', new Uint8Array(1_700_000))],
      [/too large.*16401 writes/, (tx) => Array.from({ length: 16_400 }, (_, at) => tx.delete(`app/${at}`))],
      [/caller has ended/, () => new Promise(() => stop.abort())],
    ];
    for (const [message, misuse] of misuses) {
      const work = (tx: Tx): unknown => {
        tx.put('app/misused', '');
        return misuse(tx);
      };
      await assert.rejects(store.transact(work, { signal: stop.signal }), { message });
    }
    assert.equal(await store.kv.get('app/misused'), undefined);
  });
}

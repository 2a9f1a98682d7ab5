/** The part of the contract for transact(), getMany() and pages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type KeyValue, op, type Tx, when } from '@quorate/api';
import { runOutsideTransactionScope } from '@quorate/store/backend/transaction-scope';
import { z } from 'zod';
import type { Opened } from './local-stores.js';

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

  test('getMany() returns any number of keys in the requested order', async () => {
    const { kv } = opened().store;
    const revision = await fill('app/many/', 'ab');
    await kv.delete('app/many/a');
    const keys = Array.from({ length: 100 }, () => ['app/many/b', '', 'app/many/a']).flat();
    assert.equal(texts(await kv.getMany(keys)), 'b--'.repeat(100));
    assert.equal(texts(await kv.getMany(keys, { revision })), 'b-a'.repeat(100));
    assert.deepEqual(await kv.getMany([]), []);
    await assert.rejects(kv.getMany('a' as never), { kind: 'invalid', message: /a list of keys/ });
  });

  test('pagination works in both directions and stays within the prefix', async () => {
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

  test('concurrent transactions sell each seat only once, and enqueue a job atomically with each sale', async () => {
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

  test('a transaction is retried only if data that it read has changed', async () => {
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
        assert.throws(() => page.count, /`count` is unavailable/);
        if (++runs === 1) await other.txn().do(change).commit();
        assert.deepEqual(await tx.range({ prefix, limit: 1 }), page);
        tx.put('app/part', '');
      });
      assert.equal(runs, expected);
    }
  });

  test('a transaction reads its own writes, including typed values', async () => {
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

  test('transact() honours the `once` and `fence` options', async () => {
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

  test('a transaction fails after three conflicts with its own non-transactional writes', async () => {
    const { store } = opened();
    const [key, copy] = ['app/again/a', 'app/again-copy'];
    const count = store.value(key).json<number>();
    const mistakes: readonly ((tx: Tx) => Promise<unknown>)[] = [
      async (tx) => count.put(((await tx.get(count)) ?? NaN) + 1),
      (tx) => tx.get(key).then(() => count.update((old) => old + 1)),
      (tx) => tx.get(key).then(() => store.transact((inner) => inner.update(count, (old) => old + 1))),
      (tx) => tx.range({ prefix: 'app/again/' }).then(() => store.kv.increment(key)),
      async (tx) => [await tx.get(copy), await store.kv.increment(key), await tx.get(key)],
    ];
    for (const mistake of mistakes) {
      await count.put(0);
      const call = store.transact((tx) => mistake(tx).then(() => tx.put(copy, '')));
      await assert.rejects(call, {
        kind: 'invalid',
        message: /app\/again\/a outside the transaction.*not rolled back/,
      });
      assert.equal(texts(await store.kv.getMany([key, copy])), '3-');
    }
  });

  test('a transaction can read a key and write it outside tx if that causes no repeated conflicts', async () => {
    const { store } = opened();
    const [failures, seed, copy] = ['app/meant/failures', 'app/meant/seed', 'app/meant/copy'];
    for (const expected of [/wrong/, /wrong/, /locked/]) {
      const login = store.transact(async (tx) => {
        if (Number((await tx.get(failures))?.value) >= 2) throw new Error('locked');
        await store.kv.increment(failures);
        throw new Error('wrong password');
      });
      await assert.rejects(login, expected);
    }
    await store.transact(async (tx) => {
      const found = await tx.get(seed);
      if (found === undefined) await store.kv.put(seed, 's');
      tx.put(copy, found?.value ?? '');
    });
    await store.transact(async (tx) => (await tx.get(seed)) && (await store.kv.delete(seed)));
    assert.equal(texts(await store.kv.getMany([failures, seed, copy])), '2-s');
  });

  test('idempotent writes made outside tx do not prevent a transaction from committing', async () => {
    const { store, other } = opened();
    const keys = ['app/alone/early', 'app/alone/created', 'app/alone/once'] as const;
    let runs = 0;
    const seen = await store.transact(async (tx) => {
      await store.kv.put(keys[0], 'a');
      const found = await tx.getMany(keys);
      await store.kv.create(keys[1], 'b');
      await store.kv.put(keys[2], 'c', { once: 'id' });
      await store.kv.increment('app/alone/n', { once: 'id' });
      if (++runs === 2) await runOutsideTransactionScope(() => other.kv.put(keys[0], 'x'));
      tx.put('app/alone/done', String((await tx.get('app/alone/n'))?.value));
      return texts(found);
    });
    assert.deepEqual([seen, runs], ['abc', 3]);
  });

  test('parallel updates and increments of one key within a transaction are all applied', async () => {
    const { store } = opened();
    const sum = store.value('app/steps/sum').json<number>();
    await sum.put(0, { ttlMs: 600_000 });
    const before = await store.kv.get('app/steps/sum');
    const sums = await store.transact((tx) => {
      for (const by of [1, 2, 3]) tx.do(op.increment('app/steps/count', by));
      return Promise.all([1, 2, 3].map((by) => tx.update(sum, (old) => old + by)));
    });
    const after = await store.kv.getMany(['app/steps/sum', 'app/steps/count']);
    assert.deepEqual([sums, texts(after), after[0]?.lease], [[1, 3, 6], '66', before?.lease]);
  });

  test('a read with guard: false sees the snapshot and never causes a retry', async () => {
    const { store, other } = opened();
    const prefix = 'app/loose/';
    await fill(prefix, 'ab');
    const seen = await store.transact(async (tx) => {
      const first = await tx.get(`${prefix}a`, { guard: false });
      await other.kv.append(`${prefix}a`, 'x');
      tx.put('app/loose', '');
      return texts([first, ...(await tx.range({ prefix, guard: false })).keyValues]);
    });
    assert.equal(seen, 'aab');
  });

  test('keys created in a transaction with the same ttlMs share a lease', async () => {
    const { store } = opened();
    await store.transact((tx) => {
      tx.put('app/ends/a', '', { ttlMs: 600_000 });
      tx.do(op.txn([], [op.put('app/ends/b', '', { ttlMs: 600_000 })]));
      tx.put('app/ends/c', '', { ttlMs: 700_000 });
    });
    const [a, b, c] = (await store.kv.range({ prefix: 'app/ends/' })).keyValues.map(({ lease }) => lease);
    assert.deepEqual([a === b, a === c], [true, false]);
    await store.kv.put('app/ends/a', '', { ttlMs: 900_000 });
    assert.ok((await store.leases.timeToLive(b ?? 0n)).remainingSeconds <= 600);
    assert.equal(await store.leases.keepAliveOnce(b ?? 0n), 600);
  });

  test('keys overwritten in a transaction with the same ttlMs share a new lease', async () => {
    const { store } = opened();
    const keys = ['app/later/a', 'app/later/b', 'app/later/c'];
    await store.kv.put('app/later/b', '', { ttlMs: 500_000 });
    for (const ttlMs of [600_000, 700_000]) {
      await store.transact((tx) => {
        for (const key of keys) tx.put(key, '', { ttlMs });
      });
      const [lease = 0n, ...others] = (await store.kv.getMany(keys)).map((entry) => entry?.lease);
      assert.deepEqual(others, [lease, lease]);
      assert.equal(await store.leases.keepAliveOnce(lease), ttlMs / 1000);
    }
  });

  test('misusing a transaction causes a descriptive error and writes nothing', async () => {
    const { store } = opened();
    const stop = new AbortController();
    const misused = store.value('app/misused').text();
    const ended = await store.transact((tx) => tx);
    const misuses: readonly (readonly [RegExp, (tx: Tx) => unknown])[] = [
      [/after its function returned/, () => ended.put('app/misused', '')],
      [/after its function returned/, () => ended.get('app/misused')],
      [/await every read/, (tx) => void tx.get('app/other')],
      [
        /cannot be read/,
        (tx) => {
          tx.do(op.increment('app/n/1'));
          return tx.range({ prefix: 'app/n/' });
        },
      ],
      [/cannot use tx\.do\(\) together with/, (tx) => tx.do(op.delete({ prefix: 'app/mis' }))],
      [/cannot use tx\.do\(\) together with/, (tx) => tx.do(op.txn([when.exists('app/misused')], []))],
      [/only one operation may write app\/x$/, (tx) => tx.do(op.put('app/x', ''), op.increment('app/x'))],
      [/only one operation may write app\/x$/, (tx) => tx.do(op.put('app/x', ''), op.delete({ prefix: 'app/x' }))],
      [/keepLease requires an existing key.*app\/new$/, (tx) => tx.put('app/new', '', { keepLease: true })],
      [/app\/new does not exist/, (tx) => tx.update(store.value('app/new').text(), String)],
      [/await every read and update/, (tx) => void tx.update(misused, String)],
      [/written during its tx.update/, (tx) => tx.update(misused, () => String(tx.delete(misused) as unknown))],
      [/too large/, (tx) => tx.put('app/large', new Uint8Array(1_700_000))],
      [/too large.*16401 writes/, (tx) => Array.from({ length: 16_400 }, (_, at) => tx.delete(`app/${at}`))],
      [/caller aborted/, () => new Promise(() => stop.abort())],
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

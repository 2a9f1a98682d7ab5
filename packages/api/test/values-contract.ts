/** The part of the contract in which typed values, transactions and watches must not lose data. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { op, type Tx } from '@quorate/api';
import { z } from 'zod';
import type { Opened } from './local-stores.js';

function next<Old extends { n: number }>(old: Old): Old {
  return { ...old, n: old.n + 1 };
}

function putAndReturnDate(tx: Tx): { at: Date } {
  tx.put('app/values/once', '');
  return { at: new Date(0) };
}

export function testValues(opened: () => Opened): void {
  const textAt = (key: string): Promise<string | undefined> => opened().store.value(key).text().get();

  test("update() and tx.update() keep the fields that the caller's schema lacks", async () => {
    const { store } = opened();
    const user = store.value('app/values/user', z.object({ logins: z.number() }));
    await store.kv.put('app/values/user', '{"logins":1,"address":"Oslo"}');
    assert.deepEqual(await user.update((old) => ({ ...old, logins: old.logins + 1 })), { logins: 2 });
    await store.transact((tx) => tx.update(user, ({ logins }) => ({ logins: logins + 1 })));
    assert.equal(await textAt('app/values/user'), '{"logins":3,"address":"Oslo"}');
  });

  test('a write that would round a stored number is refused, and a read is not', async () => {
    const { store } = opened();
    const [key, stored] = ['app/values/id', '{"id":1234567890123456789,"n":1}'];
    await store.kv.put(key, stored);
    const refusal = { kind: 'invalid', message: /would round it: store such numbers as strings/ };

    const [plain, typed] = [store.value(key).json<{ n: number }>(), store.value(key, z.object({ n: z.number() }))];
    for (const value of [plain, typed]) {
      assert.equal((await value.get())?.n, 1);
      await assert.rejects(value.update(next), refusal);
      await assert.rejects(
        store.transact((tx) => tx.update(value, next)),
        refusal,
      );
    }
    await assert.rejects(
      store.transact(async (tx) => tx.put(plain, (await tx.get(plain)) ?? { n: 0 })),
      refusal,
    );
    assert.equal(await textAt(key), stored);
  });

  test("a schema's random default is the same at each read of a value or a job", async () => {
    const { store } = opened();
    const schema = z.object({ cents: z.number(), key: z.string().default(() => randomUUID()) });
    const payment = store.value('app/values/payment', schema);
    await payment.put({ cents: 5 });
    assert.deepEqual(await payment.get(), await payment.get());

    const payments = store.queue('app/values/payments', { schema });
    const { id } = await payments.add({ cents: 5 });
    assert.equal(typeof (await payments.get(id))?.value.key, 'string');
  });

  test('bytes in JSON are refused', async () => {
    const { store } = opened();
    for (const file of [Buffer.from('a'), new Uint8Array(1), new Float32Array(1), new ArrayBuffer(1)]) {
      const calls = [
        () => store.value('app/values/file').json().put({ file }),
        () => store.queue('app/values/files').add({ file }),
        () => store.channel('app/values/files').json().publish([file]),
        () => store.kv.merge('app/values/file', { file }),
      ];
      for (const call of calls) await assert.rejects(call, { kind: 'invalid', message: /bytes.*base64|ArrayBuffer/ });
    }
  });

  test('a transaction with `once` returns its result in the same form each time', async () => {
    const { store } = opened();
    for (const _ of [1, 2]) {
      const { at } = await store.transact(putAndReturnDate, { once: 'app/values/once' });
      assert.equal(at satisfies string, '1970-01-01T00:00:00.000Z');
    }
  });

  test('a transaction that would make a token permanent, or lose one of its puts, writes nothing', async () => {
    const { store } = opened();
    await store.kv.put('app/values/token', '1', { ttlMs: 60_000 });
    await assert.rejects(
      store.transact(async (tx) => (await tx.get('app/values/token')) && tx.put('app/values/token', '2')),
      { kind: 'invalid', message: /would make it permanent: use tx\.update\(\)/ },
    );

    const prefix = 'app/values/lines/';
    const add = async (tx: Tx, item: string): Promise<void> =>
      tx.put(prefix + (await tx.range({ prefix })).count, item);
    await assert.rejects(
      store.transact((tx) => Promise.all([add(tx, 'a'), add(tx, 'b')])),
      { kind: 'invalid', message: /earlier put would be lost: use tx\.update\(\)/ },
    );
    assert.deepEqual([await textAt('app/values/token'), await textAt(`${prefix}0`)], ['1', undefined]);
  });

  test('follow() yields undefined for a missing key, and after a deletion', async () => {
    const key = opened().store.value('app/values/followed').text();
    const values = key.follow();
    assert.deepEqual(await values.next(), { done: false, value: undefined });
    await key.put('secret');
    assert.equal((await values.next()).value, 'secret');
    await key.delete();
    assert.deepEqual(await values.next(), { done: false, value: undefined });
    await values.return();
  });

  test('a watch has each write that begins after watch() has returned', async () => {
    const { store } = opened();
    const key = 'app/values/watched';
    const writes = [
      () => store.kv.put(key, ''),
      () => store.txn().do(op.put(key, '')).commit(),
      () => store.kv.delete(key),
    ];

    for (const isLoopFirst of [false, true]) {
      for (const write of writes) {
        await using watch = store.watch({ key });
        const events = isLoopFirst ? watch[Symbol.asyncIterator]() : undefined;
        const waiting = events?.next();
        const { revision } = await write();
        const event = await (waiting ?? watch[Symbol.asyncIterator]().next());
        assert.equal(event.value?.keyValue.modRevision, revision);
      }
    }
  });
}

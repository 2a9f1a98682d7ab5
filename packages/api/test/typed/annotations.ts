/** The plain names of both entry points fit every store. This file is compiled against the installed package. */
import assert from 'node:assert/strict';
import * as main from 'quorate';
import * as client from 'quorate/client';
import { testStore } from 'quorate/testing';

declare function use(...values: readonly unknown[]): void;

/** The tuple keeps each store's own type. */
async function openAll() {
  return [
    await main.open({ dir: 'a' }),
    await main.open({ dir: 'b', shared: true }),
    await client.connect('localhost:2379'),
    testStore(),
  ] as const;
}

export async function namesOfQuorate(): Promise<void> {
  const watching: main.WatchOptions = { prefix: 'a/', deadlineMs: 500 };
  const ranging: main.RangeOptions = { prefix: 'a/', descending: true };
  const operations: main.Operation[] = [main.op.put('a', '1'), client.op.delete('b')];

  for (const opened of await openAll()) {
    const store: main.Store = opened;
    const kv: main.Kv = opened.kv;
    const found: main.KeyValue = (await opened.kv.get('a')) ?? assert.fail();
    const range: main.RangeResult = await opened.kv.range(ranging);
    await opened
      .txn()
      .do(...operations)
      .commit();
    for await (const event of opened.watch(watching)) {
      const annotated: main.WatchEvent = event;
      use(store, kv, found, range, annotated);
    }
  }

  // @ts-expect-error the option is misspelt
  const misspelt: main.WatchOptions = { prefx: 'a/' };
  // @ts-expect-error a store is no Kv
  const store: main.Kv = testStore();
  use(misspelt, store);
}

export async function namesOfClient(): Promise<void> {
  const watching: client.WatchOptions = { prefix: 'a/', deadlineMs: 500 };
  const ranging: client.RangeOptions = { prefix: 'a/', descending: true };
  const operations: client.Operation[] = [main.op.put('a', '1'), client.op.delete('b')];

  for (const opened of await openAll()) {
    const store: client.Store = opened;
    const kv: client.Kv = opened.kv;
    const found: client.KeyValue = (await opened.kv.get('a')) ?? assert.fail();
    const range: client.RangeResult = await opened.kv.range(ranging);
    await opened
      .txn()
      .do(...operations)
      .commit();
    for await (const event of opened.watch(watching)) {
      const annotated: client.WatchEvent = event;
      use(store, kv, found, range, annotated);
    }
  }

  // @ts-expect-error the option is misspelt
  const misspelt: client.WatchOptions = { prefx: 'a/' };
  // @ts-expect-error a store is no Kv
  const store: client.Kv = testStore();
  use(misspelt, store);
}

/** Tests that the stack of a rejection shows its caller. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { op, type Store, StoreError } from '@quorate/api';
import { localStoresIn } from './local-stores.js';

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

/** Makes the call from an async function with the given name, and returns the error. */
async function failureOf(name: string, call: () => Promise<unknown>): Promise<StoreError> {
  const caller = { [name]: async () => void (await call()) }[name] as () => Promise<void>;
  const error: unknown = await caller().catch((thrown: unknown) => thrown);
  assert.ok(error instanceof StoreError, `${name} gave ${String(error)}`);
  assert.ok(error.stack?.includes(name), error.stack);
  return error;
}

const refused = (store: Store): Record<string, () => Promise<unknown>> => ({
  unknownLease: () => store.kv.put('a', 'b', { lease: 77n }),
  futureGet: () => store.kv.get('a', { revision: 1e9 }),
  futureScan: () => drain(store.kv.scan({ prefix: 'a', revision: 1e9 })),
  incrementOfText: () => store.kv.increment('text'),
  leaseInTxn: () =>
    store
      .txn()
      .do(op.put('a', 'b', { lease: 77n }))
      .commit(),
  revokeUnknown: () => store.leases.revoke(77n),
  compactedWatch: () => drain(store.watch({ key: 'text', startRevision: 1 })),
  oversizedMessage: () => store.channel('a').publish(new Uint8Array(1_700_000)),
  preparedObject: () => store.channel('a').prepare({} as never),
  heldLock: () => store.lock('held', { waitMs: 10 }, () => {}),
});

const afterClose = (store: Store): Record<string, () => Promise<unknown>> => ({
  closedGet: () => store.kv.get('a'),
  closedUpdate: () => store.value('a').update(() => 'b'),
  closedLock: () => store.lock('a', () => {}),
  closedAdd: () => store.queue('mail').add(1),
  closedCounts: () => store.queue('mail').counts(),
  closedPublish: () => store.channel('a').publish('b'),
  closedSubscribe: () => store.channel('a').subscribe(() => {}),
  closedLimit: () => store.rateLimit('a', { count: 1, perMs: 1000 }),
  closedStatus: () => store.scheduled('a').status(),
});

const { member, shared } = localStoresIn('plain');
for (const kind of [member, shared]) {
  test(`every rejection includes the caller in its stack trace: ${kind.name}`, async (t) => {
    const opened = await kind.open();
    t.after(() => opened.close());
    const { store } = opened;
    await store.kv.put('text', 'abc');
    await store.kv.compact((await store.lock('held')).revision);
    for (const [name, call] of Object.entries(refused(store))) await failureOf(name, call);

    let own: unknown;
    const rethrowing = (): Promise<void> =>
      store.lock('free', async () => {
        own = await store.kv.increment('text').catch((error: unknown) => error);
        throw own;
      });
    assert.equal(await failureOf('rethrowing', rethrowing), own);

    let reason: unknown;
    const interrupted = store.lock('closing', async ({ signal }) => {
      void store.close();
      await once(signal, 'abort');
      reason = signal.reason;
      signal.throwIfAborted();
    });
    await assert.rejects(interrupted, (error) => error === reason);

    await store.close();
    for (const [name, call] of Object.entries(afterClose(store))) await failureOf(name, call);
    // The last two calls are one batch, with one error.
    const names = ['firstCaller', 'secondCaller', 'thirdCaller'];
    const errors = await Promise.all(names.map((name) => failureOf(name, () => store.kv.increment('n'))));
    for (const error of errors) {
      assert.equal(names.filter((name) => error.stack?.includes(name)).length, 1, error.stack);
      assert.deepEqual(error, errors[0]);
    }
  });
}

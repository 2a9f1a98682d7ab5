/**
 * Checks that every store implementation returns the same results and errors for the same calls, with and without
 * users.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { op, type Store, StoreError, type TxnResult, when } from '@quorate/api';
import type { MovableClock } from '@quorate/member/test-store';
import { waitUntil } from '@quorate/testkit';
import { testBounds } from './bounds-contract.js';
import { testChannels } from './channel-contract.js';
import { testExpiries } from './expiry-contract.js';
import type { Opened, StoreKind } from './local-stores.js';
import { testMemos } from './memo-contract.js';
import { testTransactions } from './transact-contract.js';
import { testValues } from './values-contract.js';

/** Awaits a call that must fail, and returns the `kind` and `outcome` fields of its error. */
async function errorOf(call: Promise<unknown>): Promise<readonly [kind: string, outcome: string]> {
  const error: unknown = await call.then(
    () => assert.fail('the call succeeded'),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof StoreError, String(error));
  return [error.kind, error.outcome];
}

function names(keyValues: readonly { readonly key: Buffer }[]): string {
  return keyValues.map(({ key }) => key.toString().slice('app/r/'.length)).join('');
}

/** Returns true if the store has a fake clock that the test advances. */
function isMovable(clock: object): clock is MovableClock {
  return 'advance' in clock;
}

/** Replaces the stored value only if it equals `expected`. */
function replace(store: Store, expected: string): Promise<TxnResult> {
  return store
    .txn()
    .when(when.value('app/t', '=', expected))
    .do(op.put('app/t', 'new'), op.get('app/t'))
    .otherwise(op.txn([when.absent('app/t')], [op.put('app/t', 'old')]), op.range({ prefix: 'app/t', countOnly: true }))
    .commit();
}

export function testContract(kind: StoreKind): void {
  describe(`the common interface on ${kind.name}`, { skip: kind.skip }, () => {
    let opened: Opened;
    let store: Store;
    before(async () => {
      opened = await kind.open();
      ({ store } = opened);
    });
    after(() => opened.close());

    test('a value written with put() can be read back', async () => {
      const first = await store.kv.put('app/a', 'one');
      const second = await store.kv.put('app/a', new Uint8Array([255, 0]), { previous: true });
      assert.deepEqual([first.created, second.created], [true, false]);
      assert.equal(second.previous?.value.toString(), 'one');
      const found = await store.kv.get('app/a', { deadlineMs: 5_000 });
      assert.deepEqual([found?.value, found?.version, found?.lease], [Buffer.from([255, 0]), 2, 0n]);
      assert.equal((await store.kv.get('app/a', { revision: first.revision }))?.value.toString(), 'one');
      // After a serializable read, `store` would stop writing at the leader, and no later test would meet a follower's
      // lag.
      assert.equal(await opened.root.kv.get('app/nothing', { consistency: 'serializable' }), undefined);
    });

    test('a transaction that has only conditions sees every acknowledged write', async () => {
      for (const writer of [store, opened.root, store, opened.root]) {
        const { revision } = await writer.kv.put('app/condition', '');
        for (const relation of ['=', '<'] as const) {
          const { succeeded, results } = await store
            .txn()
            .when(when.modRevision('app/condition', relation, revision))
            .commit();
          assert.deepEqual([succeeded, results], [relation === '=', []]);
        }
      }
    });

    test('an empty transaction returns a revision that includes every acknowledged write', async () => {
      for (const writer of [store, opened.root, store, opened.root]) {
        const written = await writer.kv.put('app/condition', '');
        const { revision, succeeded, results } = await store.txn().commit();
        assert.deepEqual([revision >= written.revision, succeeded, results], [true, true, []]);
      }
    });

    test("a short lock callback can read the lock's key without losing the lock", async () => {
      for (let round = 0; round < 5; round += 1) {
        assert.match(await store.lock('app/short', ({ key }) => key), /^app\/short\//);
      }
    });

    testTransactions(() => opened);
    testValues(() => opened);
    testChannels(kind, () => opened);
    testBounds(() => opened);
    testExpiries(() => opened);
    testMemos(() => opened);

    test('range() and scan() return the selected keys', async () => {
      for (const digit of '31542') await store.kv.put(`app/r/${digit}`, digit);
      const some = await store.kv.range({ prefix: 'app/r/', limit: 2 });
      assert.deepEqual([names(some.keyValues), some.more, some.count], ['12', true, 5]);
      const last = await store.kv.range({ prefix: 'app/r/', sort: { by: 'mod', descending: true }, keysOnly: true });
      assert.equal(names(last.keyValues), '24513');
      assert.equal((await store.kv.range({ from: 'app/r/2', to: 'app/r/4', countOnly: true })).count, 2);
      assert.equal((await store.kv.range({ key: 'app/r/2' })).keyValues.length, 1);
      const scanned: { readonly key: Buffer }[] = [];
      for await (const found of store.kv.scan({ prefix: 'app/r/', pageKeys: 2 })) scanned.push(found);
      assert.equal(names(scanned), '12345');
    });

    test('create(), compareAndSet(), delete() and deleteRange() report what they changed', async () => {
      const { revision, created } = await store.kv.create('app/c/1', 'a');
      assert.ok(created);
      assert.equal((await store.kv.create('app/c/1', 'b')).created, false);
      assert.equal((await store.kv.compareAndSet('app/c/1', revision, 'c')).succeeded, true);
      assert.equal((await store.kv.compareAndSet('app/c/1', revision, 'd')).succeeded, false);
      await store.kv.put('app/c/2', '');
      assert.equal((await store.kv.delete('app/c/1', { previous: true })).previous?.[0]?.value.toString(), 'c');
      assert.equal((await store.kv.delete('app/c/1')).deleted, 0);
      assert.equal((await store.kv.deleteRange({ prefix: 'app/c/' })).deleted, 1);
    });

    test('results have the same fields on every kind of store', async () => {
      const { revision } = await store.kv.put('app/f', 'a');
      await store.kv.put('app/f', 'b');
      assert.deepEqual(await store.kv.create('app/f', 'c'), { revision: revision + 1, created: false });
      assert.deepEqual(await store.kv.delete('app/f'), { revision: revision + 2, deleted: 1, previous: [] });
      const put = await store.kv.put('app/f', 'd', { ttlMs: 60_000 });
      assert.deepEqual([put.revision, put.created, put.previous], [revision + 3, true, undefined]);
    });

    test('the empty key is never found and cannot be written', async () => {
      assert.equal(await store.kv.get(''), undefined);
      const code = 'cluster' in store ? 'key-empty' : 'invalid-argument';
      for (const write of [store.kv.put('', 'x'), store.kv.create('', 'x'), store.kv.delete('')]) {
        await assert.rejects(write, { code, kind: 'invalid', outcome: 'invalid' });
      }
      await assert.rejects(store.kv.increment(''), { code: 'invalid-argument' });
      assert.throws(() => store.watch({ key: '' }), { code: 'invalid-argument' });
      await store.kv.put('app/e', 'x');
      for (const keys of [{ to: '' }, { from: 'app/e', to: '' }]) {
        const { keyValues, count } = await opened.root.kv.range(keys);
        assert.deepEqual([keyValues, count], [[], 0]);
        assert.equal((await opened.root.kv.scan(keys).next()).done, true);
      }
      await assert.rejects(store.kv.deleteRange({ from: 'app/e', to: '' }), {
        kind: 'invalid',
        message: /"to" is empty/,
      });
    });

    test('keys and values are UTF-8, and are copied when the call begins', async () => {
      for (const text of ['é😀', `${'a'.repeat(60)}é`, '€'.repeat(1_365), '€'.repeat(1_366)]) {
        await store.kv.put(`app/${text}`, text);
        const found = await store.kv.get(Buffer.from(`app/${text}`));
        assert.deepEqual(found?.value, Buffer.from(text));
      }
      for (const options of [{}, { ttlMs: 60_000 }, { once: 'copy' }]) {
        const [key, value] = [Buffer.from('app/copy'), Buffer.from(JSON.stringify(options))];
        const written = store.kv.put(key, value, options);
        for (const bytes of [key, value]) bytes.fill('*');
        await written;
        assert.equal((await store.kv.get('app/copy'))?.value.toString(), JSON.stringify(options));
      }
    });

    test('writes over 1.5 MiB are rejected, and a server rejects transactions over 128 operations', async () => {
      await assert.rejects(store.kv.put('app/large', 'x'.repeat(1_700_000)), { code: 'request-too-large' });
      const puts = Array.from({ length: 200 }, (_, index) => op.put(`app/many/${index}`, ''));
      const commit = (count: number): Promise<TxnResult> =>
        store
          .txn()
          .do(...puts.slice(0, count))
          .commit();
      assert.equal((await commit(128)).results.length, 128);
      const message = /too many operations.*1,024.*QUORATE_TXN_OPERATIONS_MAX.*128.*--max-txn-ops/;
      if (kind.hasServer) await assert.rejects(commit(200), { kind: 'invalid', message });
      else assert.equal((await commit(200)).results.length, 200);
    });

    test('a transaction runs the branch that its conditions select', async () => {
      const first = await replace(store, 'old');
      assert.equal(first.succeeded, false);
      assert.deepEqual(
        first.results.map((result) =>
          result.kind === 'txn' ? result.succeeded : result.kind === 'range' && result.count,
        ),
        [true, 1],
      );
      const { succeeded, results } = await replace(store, 'old');
      assert.ok(succeeded && results[1]?.kind === 'range');
      assert.equal(results[1].keyValues[0]?.value.toString(), 'new');
    });

    test('increment() counts correctly under concurrent calls', async () => {
      const totals = await Promise.all(
        Array.from({ length: 50 }, (_, index) => (index % 2 === 0 ? store : opened.other).kv.increment('app/n')),
      );
      assert.deepEqual(
        totals.toSorted((a, b) => a - b),
        Array.from({ length: 50 }, (_, index) => index + 1),
      );
      assert.equal(await store.kv.increment('app/n', { by: -20 }), 30);
      assert.equal(await store.kv.increment('app/n', { once: 'visit-1' }), 31);
      assert.equal(await store.kv.increment('app/n'), 32);
      assert.equal(await store.kv.increment('app/n', { once: 'visit-1' }), 31);
      await store.kv.put('app/n', 'no number');
      assert.equal(
        await store.kv.increment('app/n', { once: 'visit-1' }),
        31,
        'the repeated write was carried out before',
      );
      assert.deepEqual(await errorOf(store.kv.increment('app/n', { once: 'visit-2' })), ['invalid', 'invalid']);
    });

    test('append() and merge() return the new value, and reject values that they cannot change', async () => {
      assert.equal(String(await store.kv.append('app/u/log', 'a')), 'a');
      assert.equal(String(await store.kv.append('app/u/log', 'b', { once: 'line-2' })), 'ab');
      assert.equal(String(await store.kv.append('app/u/log', new Uint8Array([99]))), 'abc');
      assert.equal(String(await store.kv.append('app/u/log', 'b', { once: 'line-2' })), 'ab');
      assert.deepEqual(await store.kv.merge('app/u/user', { name: 'Ann', address: { city: 'Oslo' } }), {
        name: 'Ann',
        address: { city: 'Oslo' },
      });
      await store.kv.merge('app/u/user', '{"id": 12345678901234567890, "name": null}');
      const { value } = (await store.kv.get('app/u/user')) ?? assert.fail();
      assert.equal(value.toString(), '{"address":{"city":"Oslo"},"id":12345678901234567890}');
      assert.deepEqual(await errorOf(store.kv.merge('app/u/log', { a: 1 })), ['invalid', 'invalid']);
      await assert.rejects(store.kv.merge('app/u/user', [] as never), { kind: 'invalid', message: /the patch/ });
      await assert.rejects(store.kv.merge('app/u/user', { id: 1n }), {
        kind: 'invalid',
        message: /patch cannot be serialized as JSON/,
      });
      assert.equal((await store.kv.get('app/u/log'))?.value.toString(), 'abc');
    });

    test('a transaction has no effect if one of its increments, appends or merges is rejected', async () => {
      const lease = await store.leases.grant({ ttlMs: 60_000 });
      await store.kv.put('app/v/n', '5', { lease: lease.id });
      const operations = [op.increment('app/v/n', 2), op.append('app/v/log', 'x'), op.put('app/v/plain', '1')];
      const { succeeded, results } = await store
        .txn()
        .when(when.exists('app/v/n'))
        .do(op.txn([when.absent('app/v/none')], operations), op.get('app/v/n'))
        .otherwise(op.increment('app/v/other'))
        .commit();
      const [inner, read] = results;
      assert.ok(succeeded && inner?.kind === 'txn' && read?.kind === 'range');
      assert.deepEqual(
        inner.results.map((result) => (result.kind === 'put' ? result.value?.toString() : result.kind)),
        ['7', 'x', undefined],
      );
      assert.deepEqual([read.keyValues[0]?.value.toString(), read.keyValues[0]?.lease], ['7', lease.id]);
      const { revision } = await store.kv.range({ prefix: 'app/', countOnly: true });
      const refused = store
        .txn()
        .do(op.put('app/v/plain', '2', { ttlMs: 60_000 }), op.increment('app/v/log'))
        .commit();
      assert.deepEqual(await errorOf(refused), ['invalid', 'invalid']);
      assert.equal((await store.kv.range({ prefix: 'app/', countOnly: true })).revision, revision);
      await lease.revoke();
    });

    test('a key with a TTL expires, and a failed create() leaks no lease', async () => {
      await store.kv.put('app/ttl/long', 'x', { ttlMs: 600_000 });
      const before = new Set(await store.leases.list());
      const { revision } = await store.kv.put('app/ttl/short', 'x', { ttlMs: 1_500 });
      assert.equal((await store.kv.create('app/ttl/long', 'y', { ttlMs: 60_000 })).created, false);
      // On a busy machine, the key may have expired by now.
      const { lease } = (await store.kv.get('app/ttl/short', { revision })) ?? assert.fail();
      if (isMovable(store.clock)) await store.clock.advance(2_000);
      await waitUntil(async () => (await store.kv.get('app/ttl/short')) === undefined, 'the key is deleted');
      const left = async (): Promise<readonly bigint[]> =>
        (await store.leases.list()).filter((id) => !before.has(id) && id !== lease);
      await waitUntil(async () => (await left()).length === 0, 'no other lease is left');
    });

    test('a write repeated with the same `once` id is applied only once', async () => {
      const first = await store.kv.put('app/once', 'a', { once: 'request-1' });
      await store.kv.put('app/once', 'b');
      assert.deepEqual(await store.kv.put('app/once', 'a', { once: 'request-1' }), first);
      assert.equal((await store.kv.get('app/once'))?.value.toString(), 'b');
      const txn = (): Promise<TxnResult> => store.txn().do(op.put('app/once', 'c')).commit({ once: 'request-2' });
      assert.deepEqual([(await txn()).succeeded, (await txn()).succeeded], [true, true]);
      assert.equal((await store.kv.get('app/once'))?.version, 3);
    });

    test('keys are deleted when their lease ends', async () => {
      const lease = await store.leases.grant({ ttlMs: 60_000 });
      await store.kv.put('app/l/1', 'x', { lease: lease.id });
      const { remainingSeconds, grantedSeconds, keys } = await lease.timeToLive({ keys: true });
      assert.deepEqual([grantedSeconds, keys.map(String), remainingSeconds > 50], [60, ['app/l/1'], true]);
      assert.ok((await store.leases.list()).includes(lease.id));
      assert.equal(await store.leases.keepAliveOnce(lease.id), 60);
      await lease[Symbol.asyncDispose]();
      assert.equal(lease.signal.aborted, false);
      assert.equal(await store.kv.get('app/l/1'), undefined);
      assert.equal((await store.leases.timeToLive(lease.id)).remainingSeconds, -1);
      assert.equal(await store.leases.keepAliveOnce(lease.id), 0);
      await assert.rejects(store.kv.put('app/l/1', 'x', { lease: lease.id }), {
        kind: 'invalid',
        code: 'lease-not-found',
      });
      await store.kv.put('app/l/2', 'x', { ttlMs: 59_500 });
      const kept = await store.kv.get('app/l/2');
      assert.equal((await store.leases.timeToLive(kept?.lease ?? 0n)).grantedSeconds, 60);
    });

    test("a lease's signal is aborted when a renewal finds that the lease was revoked", async () => {
      const lease = await store.leases.grant({ ttlMs: 60_000, keepAlive: false });
      await opened.other.leases.revoke(lease.id);
      assert.equal(await store.leases.keepAliveOnce(lease.id), 0);
      assert.equal(lease.signal.aborted, opened.other !== store);
    });

    test('a watch can be iterated only once, and tracks its next revision', async () => {
      const { revision } = await store.kv.put('app/i', 'a');
      const watch = store.watch({ key: 'app/i' });
      const batches = watch.batches();
      assert.throws(() => watch.batches(), { code: 'invalid-argument', message: /iterated only once/ });
      assert.deepEqual([(await batches.next()).value, watch.nextRevision], [{ revision, events: [] }, revision + 1]);
      await store.kv.put('app/i', 'b');
      assert.deepEqual([(await batches.next()).value?.events.length, watch.nextRevision], [1, revision + 2]);
      await watch.close();
    });

    test('a watch reports every change from its start revision', async () => {
      const { revision } = await store.kv.put('app/w/1', 'a');
      await store.txn().do(op.put('app/w/1', 'b'), op.put('app/w/2', 'c')).commit();
      await store.kv.delete('app/w/1');
      const seen: string[] = [];
      for await (const { type, keyValue, previous } of store.watch({
        prefix: 'app/w/',
        startRevision: revision,
        previous: true,
      })) {
        seen.push([type, keyValue.key, keyValue.value, previous?.value ?? ''].map(String).join(' '));
        if (type === 'delete') break;
      }
      assert.deepEqual(seen, ['put app/w/1 a ', 'put app/w/1 b a', 'put app/w/2 c ', 'delete app/w/1  b']);
    });

    test('a watch stops when its signal is aborted, and reports compacted revisions', async () => {
      const stop = new AbortController();
      const watch = store.watch({ key: 'app/x', signal: stop.signal }).batches();
      const begun = await watch.next();
      assert.deepEqual(begun.value?.events, []);
      const next = watch.next();
      stop.abort();
      assert.equal((await next).done, true);
      const { revision } = await store.kv.put('app/x', '1');
      // Compacting the same revision twice must succeed, because in real use an automatic compaction may get there
      // first.
      for (const _ of [1, 2]) await opened.root.kv.compact(revision);
      // This read makes a follower apply the compaction.
      await store.kv.get('app/x');
      const late = store.watch({ key: 'app/x', startRevision: 1 }).batches();
      await assert.rejects(
        async () => {
          for await (const _ of late);
        },
        { code: 'compacted', kind: 'invalid', compactRevision: revision },
      );
      assert.deepEqual(await errorOf(store.kv.get('app/x', { revision: 1 })), ['invalid', 'invalid']);
    });

    test('invalid arguments are rejected before anything is sent', async () => {
      const wrong: readonly (readonly [() => Promise<unknown>, RegExp])[] = [
        [() => store.kv.put('', 'x'), /key/],
        [() => store.kv.put('app/a', { b: 1 } as never, { previous: true }), /value.*JSON\.stringify/],
        [() => store.kv.put('app/a', 'b', { ttl: 5 } as never), /no option 'ttl'; allowed: .*ttlMs, fence, once/],
        [() => store.watch({ from: 'app/b', to: 'app/a' }).batches().next(), /range.* is empty/],
        [() => store.kv.put('app/a', 'b', { ttlMs: 5, lease: 1n } as never), /ttlMs/],
        [() => store.kv.range({ prefix: undefined } as never), /prefix.* must not be undefined/],
        [() => store.kv.deleteRange({} as never), /requires "key"/],
        [() => store.leases.grant(0), /ttlSeconds/],
        [() => store.lock('a', { waitMs: -1 }), /waitMs/],
      ];
      for (const [call, message] of wrong) await assert.rejects(call, { kind: 'invalid', message });
    });

    test('abort signals and deadlines cancel calls', async () => {
      const stopped = AbortSignal.abort();
      assert.deepEqual(await errorOf(store.kv.get('app/a', { signal: stopped })), ['cancelled', 'rejected']);
      assert.deepEqual(await errorOf(store.kv.put('app/a', 'b', { signal: stopped })), ['cancelled', 'rejected']);
      assert.deepEqual(await errorOf(store.kv.get('app/a', { deadlineMs: 0 })), ['unavailable', 'rejected']);
    });
  });
}

/** Tests keys, ranges and transactions against both etcd and Quorate. */

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import { storeOf } from '@quorate/testkit/common/store-of';
import { wireOf } from '../src/client.js';
import { Client, op, when } from '../src/index.js';
import { failure } from './failure.js';
import { type Kind, type Servers, skipOf, startServers } from './servers.js';

for (const kind of ['etcd', 'quorate'] as const satisfies readonly Kind[]) {
  describe(`key-value API on ${kind}`, { skip: skipOf(kind) }, () => {
    let servers: Servers;
    let client: Client;
    before(async () => {
      servers = await startServers(kind);
      client = new Client({ endpoints: servers.endpoints });
    });
    after(async () => {
      await client.close();
      await servers.stop();
    });

    test('put() reports whether the key was created and can return the previous value', async () => {
      const first = await storeOf(client).kv.put('colour', 'blue');
      assert.equal(first.created, true);
      const second = await storeOf(client).kv.put('colour', new Uint8Array([0xff, 0]), { previous: true });
      assert.equal(second.created, false);
      assert.equal(second.revision, first.revision + 1);
      assert.equal(second.previous?.value.toString(), 'blue');
      const found = await storeOf(client).kv.get('colour');
      assert.deepEqual(found?.value, Buffer.from([0xff, 0]));
      assert.equal(found?.version, 2);
      assert.equal((await storeOf(client).kv.get('colour', { revision: first.revision }))?.value.toString(), 'blue');
      assert.equal(await storeOf(client).kv.get('nothing'), undefined);
    });

    test('put() reports whether the key was created regardless of value size and TTL', async () => {
      for (const options of kind === 'etcd' ? [{}] : [{}, { ttlMs: 60_000 }]) {
        for (const value of ['', 'small', 'x'.repeat(5_000)]) {
          await storeOf(client).kv.delete('sized');
          const first = await storeOf(client).kv.put('sized', value, options);
          assert.deepEqual(first, { revision: first.revision, created: true, previous: undefined });
          const second = await storeOf(client).kv.put('sized', value, options);
          assert.deepEqual(second, { revision: first.revision + 1, created: false, previous: undefined });
        }
      }
    });

    test('a client with a small response size limit can overwrite a large value', async () => {
      const modest = new Client({ endpoints: servers.endpoints, messageBytesMax: 1_000 });
      try {
        await storeOf(client).kv.put('overwritten', 'x'.repeat(5_000));
        assert.equal((await storeOf(modest).kv.put('overwritten', 'small')).created, false);
      } finally {
        await modest.close();
      }
    });

    test('a call is never sent if it is aborted in the same tick in which it was made', async () => {
      await storeOf(client).kv.get('warm');
      const aborter = new AbortController();
      const guarded = failure(storeOf(client).kv.put('guarded', 'x', { signal: aborter.signal }));
      const others = Array.from({ length: 100 }, () => storeOf(client).kv.get('warm'));
      aborter.abort();
      assert.equal((await guarded).outcome, 'rejected');
      await Promise.all(others);
      assert.equal(await storeOf(client).kv.get('guarded'), undefined);
    });

    test('returned keys and values do not keep a larger buffer in memory', async () => {
      await storeOf(client).kv.put('kept/1', 'x'.repeat(100));
      await storeOf(client).kv.put('kept/2', 'y'.repeat(100));
      const { keyValues } = await storeOf(client).kv.range({ prefix: 'kept/' });
      const sizes = keyValues.flatMap(({ key, value }) => [key.buffer.byteLength, value.buffer.byteLength]);
      assert.deepEqual(sizes, [6, 100, 6, 100]);
    });

    test('create() and compareAndSet() write nothing when their precondition fails', async () => {
      const { created, revision } = await storeOf(client).kv.create('once', '1');
      assert.equal(created, true);
      assert.equal((await storeOf(client).kv.create('once', '2')).created, false);
      assert.equal((await storeOf(client).kv.compareAndSet('once', revision - 1, '3')).succeeded, false);
      assert.equal((await storeOf(client).kv.compareAndSet('once', revision, '4')).succeeded, true);
      assert.equal((await storeOf(client).kv.compareAndSet('other', 0, '5')).succeeded, true);
      assert.equal((await storeOf(client).kv.get('once'))?.value.toString(), '4');
    });

    test('range() selects keys by prefix or bounds, and scan() reads all pages at the same revision', async () => {
      for (let index = 0; index < 25; index += 1) {
        await storeOf(client).kv.put(`s/${String(index).padStart(2, '0')}`, `${index}`);
      }
      await storeOf(client).kv.put('s0', 'behind the prefix');
      const page = await storeOf(client).kv.range({ prefix: 's/', limit: 10 });
      assert.deepEqual([page.keyValues.length, page.count, page.more], [10, 25, true]);
      const some = await storeOf(client).kv.range({ from: 's/03', to: 's/05', keysOnly: true });
      assert.deepEqual(
        some.keyValues.map(({ key, value }) => [key.toString(), value.length]),
        [
          ['s/03', 0],
          ['s/04', 0],
        ],
      );
      const newest = await storeOf(client).kv.range({ prefix: 's/', limit: 1, sort: { by: 'mod', descending: true } });
      assert.equal(newest.keyValues[0]?.key.toString(), 's/24');
      const seen: string[] = [];
      for await (const { key } of storeOf(client).kv.scan({ prefix: 's/', pageKeys: 7 })) {
        // This key is written after the scan has begun, so the scan must not return it.
        if (seen.length === 0) await storeOf(client).kv.put('s/99', 'late');
        seen.push(key.toString());
      }
      assert.equal(seen.length, 25);
      assert.deepEqual(seen, seen.toSorted());
      assert.equal((await storeOf(client).kv.deleteRange({ prefix: 's/' })).deleted, 26);
      assert.deepEqual(
        (await storeOf(client).kv.delete('s0', { previous: true })).previous[0]?.value.toString(),
        'behind the prefix',
      );
    });

    test('put() creates or overwrites a value close to the size limit with a single request', async (t) => {
      const calls = t.mock.method(wireOf(client).calls, 'call').mock;
      const value = Buffer.alloc(1_500_000, 7);
      const first = await storeOf(client).kv.put('large', value);
      const second = await storeOf(client).kv.put('large', value, { previous: true });
      assert.deepEqual([first.created, second.created], [true, false]);
      assert.equal(second.previous?.value.length, value.length);
      assert.equal(calls.callCount(), 2);
      await storeOf(client).kv.delete('large');
    });

    test('a scan uses smaller pages when values are large', async () => {
      for (let index = 0; index < 40; index += 1) await storeOf(client).kv.put(`w/a${100 + index}`, 'x');
      for (let index = 0; index < 60; index += 1) {
        await storeOf(client).kv.put(`w/b${100 + index}`, Buffer.alloc(100_000, index));
      }
      const small = new Client({ endpoints: servers.endpoints, messageBytesMax: 2 * 1024 * 1024 });
      let seen = 0;
      for await (const { value } of storeOf(small).kv.scan({ prefix: 'w/' })) {
        if (value.length > 1) assert.equal(value[0], seen - 40);
        seen += 1;
      }
      assert.equal(seen, 100);
      await small.close();
    });

    test('a transaction runs one branch and returns the result of each operation', async () => {
      const build = () =>
        storeOf(client)
          .kv.txn()
          .when(when.absent('t'))
          .do(op.put('t', '1'), op.txn([when.value('t', '=', '1')], [op.get('t')]))
          .otherwise(op.get('t'), op.range({ prefix: 't', countOnly: true }), op.delete('t', { previous: true }));
      const first = await build().commit();
      assert.equal(first.succeeded, true);
      assert.equal(first.results[0]?.kind, 'put');
      const second = await build().commit();
      assert.equal(second.succeeded, false);
      const [got, counted, deleted] = second.results;
      assert.ok(got?.kind === 'range' && got.keyValues[0]?.value.toString() === '1');
      assert.ok(counted?.kind === 'range' && counted.count === 1);
      assert.ok(deleted?.kind === 'delete' && deleted.previous.length === 1);
      assert.equal(await storeOf(client).kv.get('t'), undefined);
    });

    test("errors include the code, etcd's error name and the outcome", async () => {
      const { revision } = await storeOf(client).kv.put('history', '1');
      await storeOf(client).kv.put('history', '2');
      await storeOf(client).kv.compact(revision + 1);
      const old = await failure(storeOf(client).kv.get('history', { revision: revision - 1 }));
      assert.deepEqual([old.grpcName, old.etcdName, old.outcome], ['OUT_OF_RANGE', 'Compacted', 'invalid']);
      const lease = await failure(storeOf(client).kv.put('k', 'v', { lease: 4711n }));
      assert.deepEqual([lease.grpcName, lease.etcdName, lease.outcome], ['NOT_FOUND', 'LeaseNotFound', 'rejected']);
      assert.ok(lease.endpoint?.startsWith('http://127.0.0.1:'));
      const twice = await failure(storeOf(client).kv.txn().do(op.put('a', '1'), op.put('a', '2')).commit());
      assert.deepEqual([twice.etcdName, twice.outcome], ['DuplicateKey', 'invalid']);
      const empty = await failure(storeOf(client).kv.put('', 'v'));
      assert.equal(empty.outcome, 'invalid');
    });

    test('the low-level API calls any method with a deadline, signal and metadata', async () => {
      await storeOf(client).kv.put('low', 'level');
      const key = Buffer.from('low');
      const { Range, Txn } = SERVICES['etcdserverpb.KV'];
      const answer = await client.call(Range, { key }, { deadlineMs: 5_000, metadata: { hasleader: 'true' } });
      assert.equal(Buffer.from(answer.kvs[0]?.value ?? []).toString(), 'level');
      const aborted = await failure(client.call(Range, { key }, { signal: AbortSignal.abort(new Error('no more')) }));
      assert.deepEqual([aborted.grpcName, aborted.outcome], ['CANCELED', 'rejected']);
      // Check the status code but not the outcome. The outcome of a cancelled write depends on whether the request had
      // already been sent.
      const stop = new AbortController();
      const written = failure(client.call(Txn, { success: [op.put('low', 'x')] }, { signal: stop.signal }));
      stop.abort();
      assert.equal((await written).grpcName, 'CANCELED');
      const useless = await failure(client.call(Range, { key, limit: 2 ** 80 }));
      assert.equal(useless.outcome, 'invalid');
    });

    test('many concurrent calls all get a response', async () => {
      await Promise.all(
        Array.from({ length: 500 }, (_, index) => storeOf(client).kv.put(`many/${index}`, 'x'.repeat(1000))),
      );
      assert.equal((await storeOf(client).kv.range({ prefix: 'many/' })).keyValues.length, 500);
    });
  });
}

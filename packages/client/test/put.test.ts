/** Tests which request carries a put. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ETCD_ERRORS } from '@quorate/proto';
import { BasicStore } from '@quorate/store/internal';
import { grpcError } from '../src/common/errors.js';
import { type Wire, WireBackend } from '../src/common/wire-backend.js';

/** Returns the methods that a small put, a large one, one with a time to live and one with a lease call. */
async function methodsAt(isQuorate: boolean): Promise<readonly string[]> {
  const methods: string[] = [];
  const call = async ({ name }: { name: string }): Promise<object> => {
    methods.push(name);
    return { responses: [] };
  };
  const { kv } = new BasicStore(new WireBackend({ takesAnyValue: true, isQuorate, call } as unknown as Wire));
  await kv.put('a', 'small');
  await kv.put('a', 'large'.repeat(1_000));
  await kv.put('a', 'small', { ttlMs: 1_000 });
  await kv.put('a', 'small', { lease: 7n });
  return methods;
}

test('put() writes large or leased values without a transaction when the server is Quorate', async () => {
  assert.deepEqual(await methodsAt(true), ['Put', 'Put', 'Put', 'Put']);
  assert.deepEqual(await methodsAt(false), ['Put', 'Txn', 'Txn', 'Txn']);
});

test('put() with a TTL still succeeds after the Quorate server is replaced by etcd', async () => {
  const { grpcCode, text } = ETCD_ERRORS.LeaseProvided;
  const call = async ({ name }: { name: string }): Promise<object> => {
    if (name === 'Put') throw grpcError(grpcCode, 'invalid', text);
    return { header: { revision: 5 }, responses: [] };
  };
  const { kv } = new BasicStore(new WireBackend({ takesAnyValue: true, isQuorate: true, call } as unknown as Wire));
  assert.equal((await kv.put('a', 'small', { ttlMs: 1_000 })).revision, 5);
});

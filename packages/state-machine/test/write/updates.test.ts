/**
 * Tests two features of a put: values that the store computes, and keys with a TTL. store.property.slow.test.ts tests
 * the two features in combination.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { del, load, platform, put, serialise, text, txn } from '@quorate/testkit/common/store';
import { type Command, decodeCommand, encodeCommand, StateMachine, StoreCodecError } from '../../src/index.js';

function lasting(ttlMs: number, lease: bigint, timeMs: number): Command {
  const operation = put('a', 'x', { lease, update: { computation: undefined, ttlMs } });
  return { operation, limits: undefined, timeMs };
}

function expire(store: StateMachine, timeMs: number): void {
  store.apply({ operation: { kind: 'lease-expire', leases: store.leasesDue(timeMs, 9), timeMs }, limits: undefined });
}

test("a key's TTL is exact to the millisecond, survives a snapshot, and is renewed by a later put", () => {
  let store = new StateMachine(platform);
  store.raiseClusterVersion(3);
  store.apply(lasting(1_500, 5n, 100));
  store = load(serialise(store.freeze()));
  assert.deepEqual(store.leases(), [{ lease: 5n, ttlSeconds: 2, ttlMs: 1_500, deadlineMs: 1_600 }]);
  store.apply(lasting(250, 6n, 1_000));
  assert.deepEqual(store.leases(), [{ lease: 5n, ttlSeconds: 1, ttlMs: 250, deadlineMs: 1_250 }]);
  expire(store, 1_249);
  assert.equal(store.keyCount, 1);
  expire(store, 1_250);
  assert.deepEqual([store.keyCount, store.leaseCount], [0, 0]);
});

test("a lease created for a key's TTL is removed as soon as it has no keys left", () => {
  const store = new StateMachine(platform, { collectEvents: false, markedKeysMin: 2 });
  const plain = encodeCommand(platform, { operation: put('a', 'y'), limits: undefined });
  for (const end of [
    (): unknown => store.apply({ operation: del('a'), limits: undefined }),
    (): unknown => store.apply({ operation: put('a', 'y'), limits: undefined }),
    (): unknown => store.apply({ operation: txn([], [put('b', ''), del('a')]), limits: undefined }),
    (): unknown => store.applyPlainPut(plain, 0, plain.length),
  ]) {
    store.apply(lasting(86_400_000, 5n, 0));
    end();
    assert.equal(store.leaseCount, 0, String(end));
  }
  store.apply(lasting(86_400_000, 5n, 0));
  for (const key of ['b', 'c']) store.apply({ operation: put(key, '', { lease: 5n }), limits: undefined });
  store.apply({ operation: del('a'), limits: undefined });
  assert.equal(store.leaseCount, 1, 'other keys have the lease');
  // This test's store treats deleting two keys as a bulk deletion. After a bulk deletion, the keys are detached from
  // their lease only lazily.
  store.apply({ operation: txn([], [del('b', 'd'), put('e', '', { lease: 5n })]), limits: undefined });
  store.apply({ operation: del('e'), limits: undefined });
  assert.equal(store.leaseCount, 0);
});

test('a rejected transaction neither grants nor renews a lease', () => {
  const store = new StateMachine(platform);
  store.apply(lasting(1_000, 5n, 0));
  const before = store.stateHash();
  const limits = { keyBytesMax: 9, valueBytesMax: 9, keysMax: 2 };
  const update = { computation: undefined, ttlMs: 9_000 };
  const operation = txn([], [put('a', 'y', { lease: 6n, update }), put('b', '', { lease: 7n, update }), put('c', '')]);
  const { response } = store.apply({ operation, limits, timeMs: 0 });
  assert.deepEqual(response, { kind: 'error', code: 'too-many-keys' });
  assert.equal(store.stateHash(), before);
});

test("an increment returns the new value and keeps the key's lease", () => {
  const store = new StateMachine(platform);
  store.apply({ operation: { kind: 'lease-grant', lease: 3n, ttlSeconds: 9, timeMs: 0 }, limits: undefined });
  store.apply({ operation: put('a', '41', { lease: 3n }), limits: undefined });
  const add = put('a', '1', { update: { computation: 'increment', ttlMs: 0 } });
  const { response, events } = store.apply({ operation: add, limits: undefined });
  assert.equal(response.kind === 'put' && text(response.value ?? new Uint8Array()), '42');
  assert.deepEqual([store.get('a')?.lease, events[0]?.type], [3n, 'put']);
});

test('the value size limit applies to the combined results of all appends in a transaction', () => {
  const store = new StateMachine(platform);
  const add = { operation: put('a', 'x'.repeat(2 ** 20), { update: { computation: 'append', ttlMs: 0 } }) } as const;
  assert.equal(store.apply({ ...add, limits: undefined }).response.kind, 'put');
  const other = put('b', 'x'.repeat(2 ** 19), { update: { computation: 'append', ttlMs: 0 } });
  assert.equal(store.apply({ operation: other, limits: undefined }).response.kind, 'put');
  const byte = { update: { computation: 'append', ttlMs: 0 } } as const;
  for (const operation of [add.operation, txn([], [put('a', 'x', byte), put('b', 'x', byte)])]) {
    const { response } = store.apply({ operation, limits: undefined });
    assert.deepEqual(response, { kind: 'error', code: 'value-too-long' });
  }
});

test('the decoder rejects an increment in a command whose version predates increments', () => {
  const operation = put('a', '1', { update: { computation: 'increment', ttlMs: 0 } });
  const bytes = encodeCommand(platform, { operation, limits: undefined });
  assert.equal(bytes[0], 3);
  bytes[0] = 1;
  assert.throws(() => decodeCommand(platform, bytes), StoreCodecError);
});

/** Tests that one command visits few keys, whatever it deletes, undoes or finds deleted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apply, del, platform, put, sweepAll, txn } from '@quorate/testkit/common/store';
import { type Command, type Operation, type PutOperation, rangeOf, StateMachine } from '../../src/index.js';
import { KEY_OVERHEAD_BYTES } from '../../src/keyspace/keyspace.js';
import { precheckRateLimits } from '../../src/write/limit-check.js';
import { validateOperation } from '../../src/write/txn.js';

const KEYS = 16_000;
const name = (at: number): string => `k${10_000 + at}`;
const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));
const lasting = (key: string, lease: bigint): PutOperation =>
  put(key, '', { lease, update: { computation: undefined, ttlMs: 5_000 } });
const nested = (...operations: Operation[]): Operation => txn([], operations);
const keep = (key: string): PutOperation => put(key, '', { ignoreLease: true });
const check = (prefix: string, lease: number): PutOperation =>
  put(prefix, '', { lease: BigInt(lease), update: { computation: undefined, ttlMs: 5_000, slots: 1 } });

/** All keys share the lease of the key `z`. */
function filled(key: (at: number) => string = name): StateMachine {
  const store = new StateMachine(platform, { collectEvents: false });
  store.raiseClusterVersion(7);
  apply(store, lasting('z', 1n));
  apply(
    store,
    txn(
      [],
      times(KEYS, (at) => put(key(at), '', { lease: 1n })),
    ),
  );
  return store;
}

function versionsWrittenBy(store: StateMachine, operation: Command['operation']): number {
  const { count } = store.keyspace.versions;
  assert.notEqual(apply(store, operation).kind, 'error');
  return store.keyspace.versions.count - count;
}

test('a descending range read with a limit stops scanning once the limit is reached', () => {
  const store = filled();
  apply(store, put('later', ''));
  for (const revision of [0, store.revision - 1]) {
    const walk = store.walkRange(rangeOf('k', 'l', { limit: 20, sortOrder: 'descending', revision }));
    assert.ok(!('kind' in walk) && walk.step());
    assert.equal(walk.key, name(KEYS - 1));
    while (!walk.isDone) walk.step();
    assert.deepEqual([walk.work, walk.count], [21, KEYS]);
  }
});

test('sweep() records how many keys it actually processed', () => {
  const store = filled();
  sweepAll(store);
  store.sweep(2_000);
  assert.equal(store.lastSweptKeys, 0);
  apply(store, { kind: 'compact', revision: store.revision });
  store.sweep(2_000);
  assert.equal(store.lastSweptKeys, 2_000);
});

test('a large range is deleted lazily even in a transaction that could still roll back', () => {
  for (const other of [keep('z'), check('quorate/limits/a/', 2)]) {
    assert.ok(versionsWrittenBy(filled(), txn([], [del('k', 'l'), other])) < 200);
  }
});

test('a failed transaction rolls back its lazy deletions along with its other changes', () => {
  const store = filled();
  apply(store, del(name(100), name(3_000)));
  const before = [store.stateHash(), store.keyCount, store.leaseKeys(1n)];
  const operations = [
    nested(lasting(name(2_000), 2n), put('k2', '')),
    nested(del(name(50), name(9_000))),
    del(name(8_000), '\0'),
    lasting(name(12_000), 3n),
    put('new', ''),
    keep('z'),
  ];
  assert.deepEqual(apply(store, txn([], operations)), { kind: 'error', code: 'key-not-found' });
  store.checkInvariants();
  assert.deepEqual([store.stateHash(), store.keyCount, store.leaseKeys(1n)], before);
});

test('many medium-sized ranges in one transaction are deleted lazily', () => {
  const store = filled();
  const folders = times(20, (at) => del(name(800 * at), name(800 * at + 800)));
  assert.ok(versionsWrittenBy(store, txn([], folders)) < 2_500);
  assert.equal(store.sweep(KEYS), false);
  sweepAll(store);
  store.checkInvariants();
});

test('checking whether a lease is empty does not scan keys that were already deleted', () => {
  const expiry = { kind: 'lease-expire', leases: [1n], timeMs: 1 } as const;
  for (const [operation, leases] of [
    [lasting('z', 2n), 1],
    [del('z'), 0],
    [expiry, 1],
  ] as const) {
    const store = filled();
    apply(store, del('k', 'l'));
    assert.ok(versionsWrittenBy(store, operation) < 300);
    assert.equal(store.leaseCount, leases);
    store.checkInvariants();
  }
});

test('indexing the keys of a rate limit allocates no key strings', (t) => {
  const store = filled((at) => `quorate/limits/a/${at}`);
  const { mock } = t.mock.method(store.keyspace.keys, 'text');
  const { size, oldest, lowestFree } = store.keyspace.slots.of('quorate/limits/a/');
  assert.deepEqual([size, oldest, lowestFree, mock.callCount()], [KEYS, 0, KEYS, 0]);
});

test('precheckRateLimits() returns no result if the check would scan too many keys', () => {
  const store = filled((at) => `a/${at % 250}x/${100 + Math.floor(at / 250)}`);
  const checks = times(250, (at) => check(`a/${at}x/`, at + 2));
  const early = (count: number) =>
    precheckRateLimits(store, { operation: txn([], checks.slice(0, count)), limits: undefined }, 0);
  assert.deepEqual([early(2)?.kind, early(40)], ['txn', undefined]);
  apply(store, del('a/0x/101', 'a/0x0'));
  const [sparse, single] = ['a/0x/', 'a/1x/16'].map((prefix) => {
    const { workBytes } = store.keyspace;
    store.keyspace.slots.of(prefix);
    return store.keyspace.workBytes - workBytes;
  });
  assert.ok((sparse as number) > (single as number));
});

test('a transaction is rejected if it contains too many expensive rate limit checks', () => {
  const store = filled((at) => `quorate/limits/${at % 128}x/${at}`);
  for (const round of [1, 2]) {
    apply(
      store,
      txn(
        [],
        times(KEYS, (at) => put(`quorate/limits/${at % 128}x/${round * KEYS + at}`, '')),
      ),
    );
  }
  const run = (count: number) =>
    apply(
      store,
      txn(
        [],
        times(count, (at) => check(`quorate/limits/${at}x/`, at + 2)),
      ),
    );
  assert.deepEqual([run(128).kind, run(129)], ['txn', { kind: 'error', code: 'too-many-operations' }]);
});

test("validation does not re-sort or copy a transaction's writes at each nesting level", () => {
  let reads = 0;
  // Each comparison of such a key calls valueOf().
  const counted = (text: string): string =>
    Object.assign(Object(text), {
      valueOf: () => {
        reads++;
        return text;
      },
    });
  const writes = times(1_000, (at) => txn([], [at % 2 === 0 ? del(counted(name(at))) : put(name(at), '')]));
  const deep = times(100, String).reduce((inner) => txn([], [inner]), txn([], writes));
  assert.equal(validateOperation(deep, 16_384), undefined);
  assert.ok(reads < 40_000, String(reads));
});

test('the work recorded for a rolled-back range deletion is proportional to the number of keys', () => {
  const store = filled();
  const before = store.keyspace.workBytes;
  // A deletion of all keys opens no leaf, so it writes no tombstone.
  apply(
    store,
    txn(
      [],
      [del('\0', '\0'), keep('z')].map((one) => nested(one)),
    ),
  );
  assert.ok(store.keyspace.workBytes - before >= KEYS / 16);
});

test('the heap estimate includes the bookkeeping for large range deletions', () => {
  const store = filled();
  const deleted = (from: number, keys: number): number => {
    apply(
      store,
      txn(
        [],
        times(8_000 / keys, (at) => del(name(from + keys * at), name(from + keys * at + keys))),
      ),
    );
    sweepAll(store);
    return store.keyspace.changes.deletions;
  };
  assert.deepEqual([deleted(0, 8), deleted(8_000, 200)], [0, 36]);
  const { heapBytes, keys, versions } = store.keyspace;
  assert.ok(heapBytes - keys.count * KEY_OVERHEAD_BYTES - versions.count >= 36 * 1_000);
});

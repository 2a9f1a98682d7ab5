/**
 * Tests ending a lease that has many keys, interleaved with unrelated keys. The store must match the reference model.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ALL, apply, del, load, platform, put, range, serialise, sweepAll, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { type Command, type FrozenStore, historyScan, type KeyRange, StateMachine } from '../../src/index.js';
import { isInRange } from '../../src/keyspace/cursor.js';
import { NODE_ITEMS_MAX } from '../../src/keyspace/tree.js';
import { comparable, showEvent, showModelEvent } from '../../src/reference/model-format.js';
import { StoreModel } from '../../src/reference/store-model.js';
import { SCATTERED_DELETIONS_MAX } from '../../src/write/pending-deletions.js';
import { TXN_OPERATIONS_MAX } from '../../src/write/txn.js';

type Operation = Command['operation'];

/** Enough keys to give the key tree three levels when the store is loaded from a snapshot. */
const KEYS = 3600;
const LEASES = [1n, 2n, 3n, 4n];
const OPTIONS = { slabBytes: 4096, markedKeysMin: 5 };

const name = (number: number): string => `k${String(number).padStart(4, '0')}`;
const grant = (lease: bigint): Operation => ({ kind: 'lease-grant', lease, ttlSeconds: 9, timeMs: 0 });
const revoke = (lease: bigint): Operation => ({ kind: 'lease-revoke', lease });

/**
 * Picks a key's lease. Lease 1 gets runs of adjacent keys that fill whole tree leaves. Leases 2 and 3 get keys
 * scattered across the tree, and lease 4 gets only a few keys.
 */
function leaseOf(number: number): bigint {
  if (number % 211 === 0) return 4n;
  if (number % 1000 < 200) return 1n;
  return [2n, 3n][number % 5] ?? 0n;
}

/**
 * Operations that write the initial keys. Batching them keeps the number of revisions low, because the reference model
 * copies its whole state for each revision.
 */
const FILLING: readonly Operation[] = [
  ...LEASES.map(grant),
  ...Array.from({ length: KEYS / 100 }, (_, batch) => {
    const numbers = Array.from({ length: 100 }, (__, index) => ((100 * batch + index) * 7) % KEYS);
    return txn(
      [],
      numbers.map((number) => put(name(number), 'old', { lease: leaseOf(number) })),
    );
  }),
];
const FILLED_REVISION = 1 + KEYS / 100;

function filled(): StateMachine {
  const store = new StateMachine(platform, { ...OPTIONS, collectEvents: false });
  for (const operation of FILLING) apply(store, operation);
  return store;
}

const anyLease = fc.constantFrom(...LEASES);
const anyKeys: fc.Arbitrary<KeyRange> = fc
  .tuple(fc.nat(KEYS), fc.constantFrom(0, 3, 300, 2000, KEYS))
  .map(([from, count]) => {
    if (count === 0) return { key: name(from), rangeEnd: undefined };
    return { key: name(from), rangeEnd: count === KEYS ? '\0' : name(from + count) };
  });
const anyOperation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 5, arbitrary: anyLease.map(revoke) },
  { weight: 1, arbitrary: fc.constant<Operation>({ kind: 'lease-expire', leases: LEASES, timeMs: 60_000 }) },
  { weight: 3, arbitrary: anyLease.map(grant) },
  { weight: 3, arbitrary: anyKeys.map(({ key, rangeEnd }) => del(key, rangeEnd)) },
  // Write 40 keys, either adjacent or far apart. Adjacent new keys split tree leaves. Keys far apart scatter a lease
  // across the tree.
  {
    weight: 4,
    arbitrary: fc
      .tuple(fc.nat(KEYS), fc.constantFrom(1, 53), fc.constantFrom('', '+'), fc.constantFrom(0n, ...LEASES))
      .map(([from, stride, suffix, lease]) => {
        const keys = Array.from({ length: 40 }, (_, index) => name((from + index * stride) % KEYS) + suffix);
        return txn(
          [],
          keys.map((key) => put(key, 'new', { lease })),
        );
      }),
  },
  // Generates a transaction that fails midway and is rolled back. Its delete may write the tombstones that an earlier,
  // lazy deletion had postponed. The rollback must keep those tombstones.
  {
    weight: 1,
    arbitrary: fc
      .nat(KEYS)
      .map((from) => txn([], [del(name(from), '\0'), put(name(KEYS - 1), '', { ignoreValue: true })])),
  },
);

const anyStep = fc.record({
  operation: anyOperation,
  keys: anyKeys,
  back: fc.nat(3),
  next: fc.constantFrom('nothing', 'nothing', 'count', 'read', 'scan', 'sweep', 'compact', 'freeze', 'reload'),
});
type Step = typeof anyStep extends fc.Arbitrary<infer Value> ? Value : never;

class Run {
  store: StateMachine;
  readonly model: StoreModel;
  readonly views: { readonly frozen: FrozenStore; readonly model: StoreModel }[] = [];

  constructor(content: Uint8Array, model: StoreModel) {
    this.store = load(content, 100_000, OPTIONS);
    this.model = model;
  }

  step({ operation, keys, back, next }: Step): void {
    const { store, model } = this;
    this.#apply(operation, keys);
    const revision = Math.max(store.compactRevision, store.revision - back);
    if (next === 'count' || next === 'read') {
      const read = range(keys.key, keys.rangeEnd, { revision, countOnly: next === 'count', limit: 50 });
      assert.deepEqual(comparable(store.range(read)), model.range(read));
    }
    if (next === 'scan') checkHistory(store, model, keys, revision);
    if (next === 'sweep') store.sweep(10 ** back);
    if (next === 'compact') this.#apply({ kind: 'compact', revision }, keys);
    if (next === 'freeze') this.views.push({ frozen: store.freeze(), model: model.clone() });
    if (next === 'reload') this.store = load(serialise(store.freeze(), 100_000), 100_000, OPTIONS);
  }

  /**
   * Applies an operation to both the store and the reference model, and compares their events for the keys in
   * `watched`. Watching all keys would force the store to produce an event for each deleted key, so lazy deletion would
   * go untested.
   */
  #apply(operation: Operation, watched: KeyRange): void {
    const command = { operation, limits: undefined };
    this.store.watchedWithin = (deleted) => overlap(deleted, watched);
    const { response, events } = this.store.apply(command);
    const expected = this.model.apply(command);
    assert.deepEqual(comparable(response), expected.response);
    assert.deepEqual(
      events.filter(({ keyValue }) => isInRange(keyValue.key, watched)).map(showEvent),
      expected.events.filter(({ key }) => isInRange(key, watched)).map(showModelEvent),
    );
    assert.equal(this.store.revision, this.model.revision);
    assert.equal(this.store.keyCount, this.model.latest.size);
  }

  finish(): void {
    const { store, model } = this;
    store.checkInvariants();
    for (const view of this.views) {
      const copy = load(serialise(view.frozen, 100_000), 100_000, OPTIONS);
      assert.deepEqual(comparable(copy.range(ALL)), view.model.range(ALL));
      view.frozen.release();
    }
    store.checkInvariants();
    for (const lease of LEASES) assert.deepEqual(store.leaseKeys(lease), model.leaseKeys(lease));
    sweepAll(store, 500);
    store.checkInvariants();
    checkHistory(store, model, ALL, Math.max(store.compactRevision, FILLED_REVISION));
    assert.deepEqual(comparable(store.range(ALL)), model.range(ALL));
  }
}

function overlap(one: KeyRange, other: KeyRange): KeyRange[] {
  const key = one.key > other.key ? one.key : other.key;
  const ends = [one, other].map((keys) => keys.rangeEnd ?? `${keys.key}\0`).filter((end) => end !== '\0');
  const [rangeEnd = '\0'] = ends.toSorted();
  return rangeEnd === '\0' || key < rangeEnd ? [{ key, rangeEnd }] : [];
}

function checkHistory(store: StateMachine, model: StoreModel, keys: KeyRange, from: number): void {
  const events = historyScan(store, keys, from, store.revision).next(Number.POSITIVE_INFINITY) ?? [];
  assert.deepEqual(events.map(showEvent), model.history(keys, from, model.revision).map(showModelEvent));
}

test('[K1] [K2] [E28] removing a lease with many keys has the same effects as in the reference model', () => {
  const content = serialise(filled().freeze(), 100_000);
  const model = new StoreModel(TXN_OPERATIONS_MAX);
  for (const operation of FILLING) model.apply({ operation, limits: undefined });
  fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 14, size: 'max' }), (steps) => {
      const run = new Run(content, model.clone());
      for (const step of steps) run.step(step);
      run.finish();
    }),
    { numRuns: Number(process.env['STORE_PROPERTY_RUNS'] ?? 50), seed: 18 },
  );
});

test('revoking leases with many scattered keys defers most of the work to garbage collection', () => {
  const store = filled();
  const rows = store.keyspace.versions.count;
  for (const lease of LEASES) apply(store, revoke(lease));
  const deleted = KEYS - store.keyCount;
  assert.ok(deleted > KEYS / 2);
  assert.ok(store.keyspace.versions.count - rows < 200, `${store.keyspace.versions.count - rows} tombstones`);
  assert.equal(store.sweep(10), true);
  assert.ok(store.keyspace.versions.count - rows < 300, `${store.keyspace.versions.count - rows} tombstones`);
  sweepAll(store, 10);
  assert.equal(store.keyspace.versions.count - rows, deleted);
});

test('revoking a lease whose keys were already deleted creates no revision and no tombstones', () => {
  const store = filled();
  apply(store, del('\0', '\0'));
  const [revision, rows] = [store.revision, store.keyspace.versions.count];
  apply(store, revoke(2n));
  assert.deepEqual([store.revision, store.keyspace.versions.count, store.lease(2n)], [revision, rows, undefined]);
});

test('frozen views are unaffected by writes that follow a lease revocation', () => {
  for (const isFrozenAfter of [false, true]) {
    const [store, expected] = [filled(), filled()];
    const before = store.freeze();
    apply(store, revoke(2n));
    const after = isFrozenAfter ? store.freeze() : undefined;
    for (let number = 0; number < KEYS; number += 10) apply(store, put(`${name(number)}+`, 'new'));
    assert.equal(before.stateHash(), expected.stateHash());
    apply(expected, revoke(2n));
    if (after !== undefined) assert.equal(after.stateHash(), expected.stateHash());
    store.checkInvariants();
  }
});

/**
 * Returns a store with the given number of leases. The keys are assigned to the leases round-robin, starting with
 * lease 1.
 */
function interleaved(leases: number, markedKeysMin: number): StateMachine {
  const store = new StateMachine(platform, { markedKeysMin, collectEvents: false });
  for (let lease = 1; lease <= leases; lease++) apply(store, grant(BigInt(lease)));
  for (let number = 0; number < KEYS; number++) {
    apply(store, put(name(number), 'old', { lease: BigInt(1 + (number % leases)) }));
  }
  return store;
}

test('each sweep() call writes a bounded number of tombstones after many leases are revoked', () => {
  const store = interleaved(9, 5);
  for (let lease = 1n; lease <= 8n; lease++) apply(store, revoke(lease));
  for (let hasMore = true; hasMore; ) {
    const rows = store.keyspace.versions.count;
    hasMore = store.sweep(100);
    assert.ok(
      store.keyspace.versions.count - rows <= 100 + NODE_ITEMS_MAX,
      `${store.keyspace.versions.count - rows} tombstones`,
    );
  }
  assert.equal(store.keyspace.versions.count, 2 * KEYS - store.keyCount);
});

test('the cleanup backlog stays bounded when leases are revoked faster than they are cleaned up', () => {
  const leases = 60;
  const leaseKeys = KEYS / leases;
  const [store, eager] = [interleaved(leases, 5), interleaved(leases, Number.POSITIVE_INFINITY)];
  for (let lease = 1n; lease < leases; lease++) {
    const rows = store.keyspace.versions.count;
    assert.deepEqual(apply(store, revoke(lease)), apply(eager, revoke(lease)));
    assert.ok(
      store.keyspace.versions.count - rows <= 2 * leaseKeys,
      `${store.keyspace.versions.count - rows} tombstones`,
    );
    const missing = eager.keyspace.versions.count - store.keyspace.versions.count;
    assert.ok(missing <= SCATTERED_DELETIONS_MAX * leaseKeys, `${missing} tombstones are missing`);
    store.checkInvariants();
  }
  assert.equal(store.stateHash(), eager.stateHash());
});

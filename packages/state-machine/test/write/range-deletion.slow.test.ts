/** Deletions of large ranges, compared with a store that deletes key by key. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit/common/rounds';
import {
  ALL,
  apply,
  bytes,
  del,
  hashOf,
  load,
  platform,
  put,
  range,
  serialise,
  sweepAll,
  txn,
} from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { type Command, historyScan, type KeyRange, StateMachine, type StoreEvent } from '../../src/index.js';
import { comparable, showEvent } from '../../src/reference/model-format.js';

/** Enough keys for a three-level tree with many leaves. */
const KEYS = 6000;
const LEASES = [1n, 2n, 3n];

function name(number: number): string {
  return `k${String(number).padStart(4, '0')}`;
}

const anyKey = fc.nat(KEYS).map(name);
const anyKeys: fc.Arbitrary<KeyRange> = fc.oneof(
  fc
    .tuple(anyKey, anyKey)
    .map(([one, other]) => (one < other ? { key: one, rangeEnd: other } : { key: other, rangeEnd: one })),
  anyKey.map((key) => ({ key, rangeEnd: '\0' })),
  fc.constant({ key: '\0', rangeEnd: '\0' }),
);
const anyLease = fc.constantFrom(0n, ...LEASES);
const anyDelete = fc.tuple(anyKeys, fc.boolean()).map(([{ key, rangeEnd }, previous]) => del(key, rangeEnd, previous));
/** Ids of the leases created by puts with a TTL. */
const MADE_LEASES = [11n, 12n, 13n, 14n];
const anyPut = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(anyKey, anyLease).map(([key, lease]) => put(key, 'new', { lease })) },
  {
    weight: 1,
    arbitrary: fc
      .tuple(anyKey, fc.constantFrom(...MADE_LEASES))
      .map(([key, lease]) => put(key, 'new', { lease, update: { computation: undefined, ttlMs: 5_000 } })),
  },
);

const anyOperation: fc.Arbitrary<Command['operation']> = fc.oneof(
  { weight: 6, arbitrary: anyPut },
  { weight: 4, arbitrary: anyDelete },
  { weight: 1, arbitrary: anyKey.map((key) => del(key)) },
  { weight: 2, arbitrary: fc.array(fc.oneof(anyPut, anyDelete), { maxLength: 3 }).map((all) => txn([], all)) },
  // Generates transactions that may fail midway, to test rollback. A put with `ignoreValue` fails if the preceding
  // delete has removed its key.
  {
    weight: 1,
    arbitrary: fc
      .tuple(anyKeys, anyKey)
      .map(([{ key, rangeEnd }, kept]) => txn([], [del(key, rangeEnd), put(kept, '', { ignoreValue: true })])),
  },
  {
    weight: 2,
    arbitrary: fc.tuple(fc.array(fc.oneof(anyPut, anyDelete), { maxLength: 5 }), anyKey).map(([all, kept]) => {
      const nested = all.map((operation) => txn([], [operation]));
      return txn([], [...nested, del(kept, '\0'), put(kept, '', { ignoreValue: true })]);
    }),
  },
  { weight: 1, arbitrary: fc.constantFrom(...LEASES).map((lease) => ({ kind: 'lease-revoke', lease }) as const) },
  // Attach adjacent keys to one lease, so that revoking it deletes a contiguous range.
  {
    weight: 1,
    arbitrary: fc.tuple(fc.nat(KEYS - 200), fc.constantFrom(...LEASES)).map(([from, lease]) => {
      const puts = Array.from({ length: 100 }, (_, index) => put(name(from + index), 'leased', { lease }));
      return txn([], puts);
    }),
  },
  {
    weight: 1,
    arbitrary: fc
      .constantFrom(...LEASES)
      .map((lease) => ({ kind: 'lease-grant', lease, ttlSeconds: 9, timeMs: 0 }) as const),
  },
);

type Step =
  | { readonly do: 'apply'; readonly operation: Command['operation'] }
  | { readonly do: 'compact' | 'read' | 'scan'; readonly back: number; readonly keys: KeyRange }
  | { readonly do: 'sweep'; readonly keysMax: number }
  | { readonly do: 'hash' | 'freeze' | 'release' | 'reload' };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 12, arbitrary: anyOperation.map((operation) => ({ do: 'apply', operation }) as const) },
  {
    weight: 8,
    arbitrary: fc
      .tuple(fc.constantFrom('compact', 'read', 'read', 'scan', 'scan'), fc.nat(6), anyKeys)
      .map(([kind, back, keys]) => ({ do: kind, back, keys })),
  },
  { weight: 3, arbitrary: fc.integer({ min: 1, max: 4000 }).map((keysMax) => ({ do: 'sweep', keysMax }) as const) },
  {
    weight: 3,
    arbitrary: fc.constantFrom('hash', 'freeze', 'release', 'reload').map((kind) => ({ do: kind })),
  },
);

/** Returns a store that holds every even-numbered key. Some of the keys have a lease. */
function filled(markedKeysMin: number): StateMachine {
  const store = new StateMachine(platform, { slabBytes: 4096, markedKeysMin, collectEvents: false });
  for (const lease of LEASES) apply(store, { kind: 'lease-grant', lease, ttlSeconds: 9, timeMs: 0 });
  for (let number = 0; number < KEYS; number += 2) {
    apply(store, put(name((number * 7) % KEYS), 'old', { lease: number % 5 === 0 ? (LEASES[number % 3] ?? 0n) : 0n }));
  }
  return store;
}

function history(store: StateMachine, keys: KeyRange, from: number): string[] {
  const scan = historyScan(store, keys, from, store.revision);
  const events: StoreEvent[] = [];
  for (let slice = scan.next(500); slice !== undefined; slice = scan.next(500)) events.push(...slice);
  return events.map(showEvent);
}

class Run {
  store: StateMachine;
  readonly plain: StateMachine;
  /**
   * Pairs of read-only views. In each pair, `marked` shows the store that deletes ranges lazily, and `plain` the store
   * that deletes key by key.
   */
  readonly views: { marked: ReturnType<StateMachine['freeze']>; plain: ReturnType<StateMachine['freeze']> }[] = [];

  constructor(content: Uint8Array) {
    this.store = load(content, 100_000, { slabBytes: 4096, markedKeysMin: 1, collectEvents: false });
    this.plain = load(content, 100_000, { markedKeysMin: Number.POSITIVE_INFINITY, collectEvents: false });
  }

  step(step: Step): void {
    const { store, plain } = this;
    switch (step.do) {
      case 'apply':
        assert.deepEqual(comparable(apply(store, step.operation)), comparable(apply(plain, step.operation)));
        break;
      case 'compact': {
        const revision = Math.max(1, store.revision - step.back);
        assert.deepEqual(apply(store, { kind: 'compact', revision }), apply(plain, { kind: 'compact', revision }));
        break;
      }
      case 'read': {
        const { key, rangeEnd } = step.keys;
        for (const countOnly of [true, false]) {
          const operation = range(key, rangeEnd, { revision: Math.max(0, store.revision - step.back), countOnly });
          assert.deepEqual(comparable(store.range(operation)), comparable(plain.range(operation)));
        }
        for (const lease of LEASES) assert.deepEqual(store.leaseKeys(lease), plain.leaseKeys(lease));
        break;
      }
      case 'scan':
        this.#compareHistory(step.keys, step.back);
        break;
      case 'sweep':
        store.sweep(step.keysMax);
        break;
      case 'hash':
        assert.equal(hashOf(store), hashOf(plain));
        assert.equal(store.stateHash(), plain.stateHash());
        break;
      case 'freeze':
        this.views.push({ marked: store.freeze(), plain: plain.freeze() });
        break;
      case 'release':
        this.#release();
        break;
      case 'reload': {
        const frozen = store.freeze();
        this.store = load(serialise(frozen, 100_000), 100_000, {
          slabBytes: 4096,
          markedKeysMin: 1,
          collectEvents: false,
        });
        this.store.checkInvariants();
        frozen.release();
        break;
      }
    }
    assert.equal(this.store.revision, plain.revision);
    assert.equal(this.store.keyCount, plain.keyCount);
  }

  #compareHistory(keys: KeyRange, back: number): void {
    const from = Math.max(1, this.store.compactRevision, this.store.revision - back);
    assert.deepEqual(history(this.store, keys, from), history(this.plain, keys, from));
  }

  #release(): void {
    const view = this.views.shift();
    if (view === undefined) return;
    assert.equal(view.marked.stateHash(), view.plain.stateHash());
    assert.deepEqual(comparable(view.marked.range(ALL)), comparable(view.plain.range(ALL)));
    view.marked.release();
    view.plain.release();
  }

  finish(): void {
    this.store.checkInvariants();
    this.#compareHistory({ key: '\0', rangeEnd: '\0' }, 20);
    while (this.views.length > 0) this.#release();
    sweepAll(this.store, 1000);
    this.store.checkInvariants();
    sweepAll(this.plain, 1000);
    assert.equal(this.store.stateHash(), this.plain.stateHash());
    assert.equal(this.store.bytes - this.store.historyBytes, this.plain.bytes - this.plain.historyBytes);
  }
}

test('[K1] [K2] a large deletion is indistinguishable from deleting each key individually', () => {
  const frozen = filled(1).freeze();
  const content = serialise(frozen, 100_000);
  fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 25, size: 'max' }), (steps) => {
      const run = new Run(content);
      for (const step of steps) run.step(step);
      run.finish();
    }),
    { numRuns: Number(process.env['STORE_PROPERTY_RUNS'] ?? rounds(60)) },
  );
});

test('[K1] lazy deletion does not affect which lease is chosen for a put with a TTL', () => {
  const stores = [1, Number.POSITIVE_INFINITY].map((markedKeysMin) => {
    const store = filled(markedKeysMin);
    const update = { computation: undefined, ttlMs: 5_000 };
    apply(store, put(name(3001), 'x', { lease: 11n, update }));
    apply(store, put('z', 'x', { lease: 11n }));
    apply(store, txn([], [del('k', 'l'), put('z', 'y', { lease: 12n, update })]));
    return store;
  });
  for (const store of stores) assert.deepEqual(store.leaseKeys(11n), ['z']);
  assert.equal(stores[0]?.stateHash(), stores[1]?.stateHash());
});

test('a large range deletion defers most of its work to garbage collection', () => {
  const store = filled(1000);
  const { historyBytes: before } = store;
  assert.deepEqual(apply(store, del('\0', '\0')), {
    kind: 'delete',
    revision: store.revision,
    deleted: KEYS / 2,
    previous: [],
  });
  // The history size has barely grown, because the store deletes large ranges lazily. A deleted key counts as history
  // only after the store next visits the key's tree node.
  assert.ok(store.historyBytes - before < 20_000, `${store.historyBytes - before} bytes`);
  store.checkInvariants();
  apply(store, put(name(8), 'again'));
  assert.equal(store.keyCount, 1);
  assert.deepEqual(store.leaseKeys(1n), []);
  sweepAll(store, 100);
  store.checkInvariants();
  assert.ok(store.historyBytes - before > 80 * (KEYS / 2));
  assert.equal(store.get(name(8))?.version, 1);
  assert.deepEqual(store.get(name(8))?.value, bytes('again'));
});

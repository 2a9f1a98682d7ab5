/** Tests the put that checks a rate limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit/common/rounds';
import { del, load, platform, put, serialise, text, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import {
  type Command,
  costOf,
  decodeCommand,
  encodeCommand,
  type PutOperation,
  StateMachine,
} from '../../src/index.js';
import { comparable } from '../../src/reference/model-format.js';
import { StoreModel } from '../../src/reference/store-model.js';
import { precheckRateLimits } from '../../src/write/limit-check.js';

const LIMIT = 'quorate/limits/a/';
let lastLease = 0n;

function take(slots: number, ttlMs = 1_000, prefix = LIMIT): PutOperation {
  lastLease += 1n;
  return put(prefix, '', { lease: lastLease, update: { computation: undefined, ttlMs, slots } });
}

function newStore(): StateMachine {
  const store = new StateMachine(platform, { markedKeysMin: 3 });
  store.raiseClusterVersion(5);
  return store;
}

function check(store: StateMachine, operation: PutOperation, timeMs = 0): number {
  const { response } = store.apply({ operation, limits: undefined, timeMs });
  assert.ok(response.kind === 'put' && response.value !== undefined);
  return Number(text(response.value));
}

test('a rate limit check returns the number of remaining calls, or the time to wait', () => {
  const store = newStore();
  const answers = [0, 400, 999, 1_000, 1_000].map((timeMs) => check(store, take(2), timeMs));
  assert.deepEqual(answers, [1, 0, -1, 0, -400]);
  assert.deepEqual(
    [store.revision, store.leaseCount, text(store.get(`${LIMIT}1`)?.value ?? new Uint8Array())],
    [4, 2, '1000'],
  );
});

test('repeated rate limit checks scan no keys, even for a limit of thousands of calls', () => {
  const store = newStore();
  for (let name = 0; name < 500; name++) check(store, take(1, 9_000, `${LIMIT}${name}/`));
  check(store, take(2_000));
  const { workBytes } = store.keyspace;
  const answers = Array.from({ length: 2_500 }, () => check(store, take(2_000)));
  assert.deepEqual([answers[0], answers[1_998], answers[1_999]], [1_998, 0, -1_000]);
  assert.equal(store.keyspace.workBytes, workBytes);
});

test('a rate limit frees its memory once all recorded calls have expired', () => {
  const store = newStore();
  const { bytes } = store;
  for (let call = 0; call < 100; call++) check(store, take(100));
  const data = encodeCommand(platform, { operation: take(100), limits: undefined, timeMs: 0 });
  const cost = costOf(platform, data, () => 0);
  assert.equal(data[0], 5);
  assert.ok(store.bytes - bytes <= 100 * cost.bytes && store.heapBytes <= 101 * cost.heapBytes);
  assert.ok(store.keyspace.slots.bytes > 0);
  const leases = store.leasesDue(1_000, 1_000);
  store.apply({ operation: { kind: 'lease-expire', leases, timeMs: 1_000 }, limits: undefined });
  assert.deepEqual([store.keyCount, store.keyspace.slots.bytes], [0, 0]);
});

test('a transaction is rejected if a rate limit check and a put write the same key', () => {
  const add = put(`${LIMIT}0`, '1', { update: { computation: 'increment', ttlMs: 0 } });
  for (const [taken, operations] of [
    [0, [take(1), put(`${LIMIT}0`, 'x')]],
    [0, [take(1), add]],
    [0, [take(1), del(`${LIMIT}0`, '\0'), put(`${LIMIT}0`, 'x')]],
    [10, [txn([], [take(11)]), put(`${LIMIT}10`, 'x')]],
  ] as const) {
    const store = newStore();
    for (let slot = 0; slot < taken; slot++) check(store, take(taken));
    const { response } = store.apply({ operation: txn([], operations), limits: undefined, timeMs: 0 });
    assert.deepEqual(response, { kind: 'error', code: 'duplicate-key' });
    assert.deepEqual([store.keyCount, store.leaseCount], [taken, taken]);
  }
});

type Step = (timeMs: number, model: StoreModel) => Command;

const anySlot = fc.oneof(
  fc.nat(25).map((slot) => `${LIMIT}${slot}`),
  fc.constantFrom(`${LIMIT}07`, `${LIMIT}1/0`, `${LIMIT}x`),
);
const plain = (operation: Command['operation']): Command => ({ operation, limits: undefined });
const anyCheck = fc
  .tuple(
    fc.constantFrom(3, 12, 12, 20),
    fc.constantFrom(300, 2_000),
    fc.constantFrom(LIMIT, LIMIT, LIMIT, `${LIMIT}1/`),
  )
  .map(
    (fields): Step =>
      (timeMs) => ({ ...plain(take(...fields)), timeMs }),
  );
const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 40, arbitrary: anyCheck },
  {
    weight: 3,
    arbitrary: anySlot.map(
      (key): Step =>
        () =>
          plain(put(key, '')),
    ),
  },
  {
    weight: 5,
    arbitrary: anySlot.map(
      (key): Step =>
        () =>
          plain(del(key)),
    ),
  },
  {
    weight: 1,
    arbitrary: fc.tuple(anySlot, anySlot).map(
      (range): Step =>
        () =>
          plain(del(...range)),
    ),
  },
  {
    // The last put may exceed the limit on keys, which undoes the changes before it.
    weight: 2,
    arbitrary: anySlot.map(
      (key): Step =>
        (timeMs, { latest }) => ({
          operation: txn([], [del(key), take(20), put(`other/${timeMs}`, '')]),
          limits: { keyBytesMax: 99, valueBytesMax: 99, keysMax: latest.size },
          timeMs,
        }),
    ),
  },
  {
    weight: 6,
    arbitrary: fc.tuple(anySlot, anySlot, fc.shuffledSubarray([0, 1, 2, 3])).map(
      ([one, other, order]): Step =>
        (timeMs) => {
          const writes = [put(one, ''), del(other), del(`${LIMIT}2`, '\0'), take(20, 300, `${LIMIT}1/`)];
          const success = order.flatMap((at) => writes[at] ?? []).toSpliced(order.length / 2, 0, take(12));
          return { ...plain(txn([], success)), timeMs };
        },
    ),
  },
  {
    weight: 2,
    arbitrary: fc.constantFrom(0, 500).map(
      (skippedMs): Step =>
        (timeMs, { leases }) =>
          plain({ kind: 'lease-expire', leases: [...leases.keys()], timeMs, date: { epochMs: 0, skippedMs } }),
    ),
  },
);

test('[K2] rate limit checks match the reference model, before and after a snapshot is loaded', () => {
  fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 120, size: 'max' }), (steps) => {
      const store = newStore();
      const model = new StoreModel(16);
      model.clusterVersion = 5;
      for (const [at, step] of steps.entries()) {
        const command = decodeCommand(platform, encodeCommand(platform, step(25 * at, model)));
        const expected = model.apply(command).response;
        if (at % 10 === 0) {
          const frozen = store.freeze();
          assert.deepEqual(comparable(load(serialise(frozen)).apply(command).response), expected);
          frozen.release();
        }
        assert.deepEqual(comparable(store.apply(command).response), expected);
      }
      store.checkInvariants();
      for (const [key, { lease }] of model.latest) assert.equal(store.get(key)?.lease, lease, key);
    }),
    { numRuns: rounds(60) },
  );
});

test('the rate limit index cache stays bounded when many long prefixes are checked', () => {
  const store = newStore();
  const path = `${LIMIT}${'1/'.repeat(50_000)}`;
  for (let slot = 0; slot < 9; slot++) store.apply({ operation: put(`${path}${slot}`, ''), limits: undefined });
  const sizes = Array.from({ length: 200 }, (_, cut) => {
    store.keyspace.slots.of(path.slice(0, -2 * (cut + 1)));
    return store.keyspace.slots.bytes;
  });
  assert.ok((sizes[0] ?? 0) > 100_000 && Math.max(...sizes) < 5_000_000, String(Math.max(...sizes)));
});

test("the heap estimate includes a rate limit's index even before the index is built", () => {
  const store = newStore();
  for (let slot = 0; slot < 2_000; slot++) store.apply({ operation: put(`${LIMIT}${slot}`, ''), limits: undefined });
  for (const each of [store, load(serialise(store.freeze()))]) {
    const { heapBytes } = each;
    each.keyspace.slots.of(LIMIT);
    assert.ok(each.keyspace.slots.bytes > 80_000 && each.heapBytes < heapBytes + 1_000);
    each.apply({ operation: del(LIMIT, '\0'), limits: undefined });
    assert.equal(each.keyspace.slots.reservedBytes, 0);
  }
});

test('a rate limit check under a custom prefix is rejected if it would scan too many keys', () => {
  const store = newStore();
  store.raiseClusterVersion(7);
  const apply = (operation: Command['operation']) => store.apply({ operation, limits: undefined, timeMs: 0 }).response;
  const early = () => precheckRateLimits(store, { operation: take(1), limits: undefined }, 0);
  for (let slot = 0; slot < 100; slot++) apply(put(`${LIMIT}${slot}`, ''));
  assert.equal(early(), undefined);
  assert.ok(check(store, take(1)) < 0 && early() !== undefined);
  for (let slot = 0; slot < 16_384; slot++) apply(put(`own/${slot}`, ''));
  assert.equal(check(store, take(20_000, 1_000, 'own/')), 3_615);
  for (const operation of [take(20_000, 1_000, 'own/'), txn([], [take(20_000, 1_000, 'own/')])]) {
    assert.deepEqual(apply(operation), { kind: 'error', code: 'too-many-operations' });
  }
});

test('a rate limit skips keys with an overlong numeric suffix without parsing the number', (t) => {
  const store = newStore();
  const apply = (key: string) => store.apply({ operation: put(key, ''), limits: undefined });
  for (const number of [Number.MAX_SAFE_INTEGER, '1'.repeat(100_000)]) apply(`${LIMIT}${number}`);
  const { mock } = t.mock.method(Number, 'isSafeInteger');
  assert.equal(store.keyspace.slots.of(LIMIT).size, 1);
  assert.equal(mock.callCount(), 1);
  mock.restore();
  for (let slot = 0; slot < 16_384; slot++) apply(`own/${slot}`);
  const { workBytes } = store.keyspace;
  store.keyspace.slots.of('own/');
  assert.ok(store.keyspace.workBytes - workBytes >= 2 ** 18);
});

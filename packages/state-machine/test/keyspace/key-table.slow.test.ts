/**
 * Tests that keys outside the heap keep their bytes and order while their slots are reused and moved, and that their
 * memory is freed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import {
  ALL,
  apply,
  bytes,
  del,
  load,
  platform,
  put,
  range,
  serialise,
  sweepAll,
  text,
  txn,
} from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { type FrozenStore, historyScan, StateMachine } from '../../src/index.js';
import { KeyTable, PACKED_BYTES_MAX } from '../../src/keyspace/key-table.js';

const compact = (revision: number) => ({ kind: 'compact', revision }) as const;

/** Keys with long common prefixes, on both sides of the length at which keys stay strings. */
const anyKey = fc
  .tuple(
    fc.constantFrom(0, 1, 30, PACKED_BYTES_MAX - 2, 300),
    fc.array(fc.constantFrom('\0', 'p', 'q', '\x80', '\xff'), { minLength: 1, maxLength: 4 }),
  )
  .map(([prefix, rest]) => 'p'.repeat(prefix) + rest.join(''));

function keysOf(source: StateMachine | FrozenStore, from = '\0'): string[] {
  const response = source.range(range(from, '\0'));
  assert.equal(response.kind, 'range');
  return response.keyValues.map(({ key }) => key);
}

test('the key table reads, copies and compares stored keys correctly', () => {
  fc.assert(
    fc.property(fc.array(anyKey, { maxLength: 60 }), anyKey, (keys, other) => {
      const table = new KeyTable(platform);
      const handles = keys.map((key, at) =>
        at % 2 ? table.add(key) : table.addBytes(bytes(`.${key}.`), 1, key.length + 1),
      );
      assert.ok(table.holdsExactly(handles));
      for (const [at, handle] of handles.entries()) {
        const key = keys[at] as string;
        const copy = bytes('.'.repeat(key.length + 2));
        assert.equal(table.copy(handle, copy, 1), key.length);
        assert.deepEqual([table.text(handle), table.length(handle), text(copy)], [key, key.length, `.${key}.`]);
        assert.equal(Math.sign(table.compare(handle, other)), Buffer.compare(bytes(key), bytes(other)));
      }
    }),
  );
});

test('keys of any length are found and listed in order, before and after a snapshot is loaded', () => {
  fc.assert(
    fc.property(fc.array(anyKey, { maxLength: 400, size: 'max' }), fc.array(anyKey), (keys, sought) => {
      const store = new StateMachine(platform);
      for (const key of keys) apply(store, put(key, ''));
      const sorted = [...new Set(keys)].toSorted();
      for (const each of [store, load(serialise(store.freeze()))]) {
        each.checkInvariants();
        for (const key of sought) {
          assert.equal(each.get(key)?.key, sorted.includes(key) ? key : undefined);
          assert.deepEqual(
            keysOf(each, key),
            sorted.filter((other) => other >= key),
          );
        }
      }
    }),
    { numRuns: 30 },
  );
});

const numbered = (index: number, length = 12): string => String(index).padStart(length, '0');

/** Deletes all but every 50th key, and leaves compacted tombstones behind. */
function thinOut(store: StateMachine, count: number, length?: number): void {
  for (let index = 0; index < count; index += 50) {
    apply(store, del(numbered(index + 1, length), numbered(index + 50, length)));
  }
  apply(store, put('last', ''));
  apply(store, compact(store.revision));
}

test('the key table releases most of its memory when only a few scattered keys remain', () => {
  const store = new StateMachine(platform, { collectEvents: false });
  for (let index = 0; index < 50_000; index++) apply(store, put(numbered(index), ''));
  const { keys } = store.keyspace.versions;
  const { allocatedBytes } = keys;
  thinOut(store, 50_000);
  sweepAll(store, 1000);
  apply(store, put('last', ''));
  apply(store, compact(store.revision));
  sweepAll(store, 1000);
  store.checkInvariants();
  assert.ok(keys.allocatedBytes < allocatedBytes / 5, `${keys.allocatedBytes} of ${allocatedBytes} bytes`);
  assert.deepEqual(keysOf(store), [...Array.from({ length: 1000 }, (_, index) => numbered(50 * index)), 'last']);
});

for (const length of [12, PACKED_BYTES_MAX + 1]) {
  test(`frozen views keep their ${length}-byte keys intact during garbage collection`, () => {
    const store = new StateMachine(platform, { collectEvents: false });
    for (let index = 0; index < 2000; index++) apply(store, put(numbered(index, length), ''));
    thinOut(store, 2000, length);
    const views: { readonly view: FrozenStore; readonly keys: readonly string[] }[] = [];
    for (let round = 0; round < 12; round++) {
      // The view's newest version of this key is a tombstone, which the sweep cuts off and which keeps its old key
      // handle.
      const revived = numbered(50 * round, length);
      apply(store, del(revived));
      apply(store, put('last', ''));
      apply(store, compact(store.revision));
      views.push({ view: store.freeze(), keys: keysOf(store) });
      apply(store, put(revived, ''));
      sweepAll(store, 7);
      for (let index = 0; index < 40; index++) apply(store, put(numbered(9e6 - 40 * round - index, length), ''));
      store.checkInvariants();
      for (const { view, keys } of views) {
        for (const from of ['\0', revived, numbered(975, length)]) {
          assert.deepEqual(
            keysOf(view, from),
            keys.filter((key) => key >= from),
          );
        }
      }
      if (views.length === 3) views.shift()?.view.release();
    }
    for (const { view } of views) view.release();
    sweepAll(store, 7);
    assert.equal(store.keyspace.versions.keys.count, store.keyCount);
  });
}

test('the history at the compacted revision shows only the put for a key that was deleted and recreated', () => {
  const store = new StateMachine(platform, { markedKeysMin: 1 });
  for (let index = 0; index < 300; index++) apply(store, put(numbered(index), ''));
  const again = Array.from({ length: 100 }, (_, index) => put(numbered(100 + index), 'again'));
  apply(store, txn([], [del('0', '\0'), ...again]));
  const { revision } = store;
  sweepAll(store, 50);
  apply(store, compact(revision));
  sweepAll(store, 50);
  for (let index = 0; index < 500; index++) apply(store, put(`!${index}`, ''));
  const events = historyScan(store, { key: numbered(90), rangeEnd: numbered(210) }, revision, revision).next(1000);
  const expected = (type: string, from: number, count: number): string[] =>
    Array.from({ length: count }, (_, index) => `${type} ${numbered(from + index)}`);
  assert.deepEqual(
    events?.map(({ type, keyValue }) => `${type} ${keyValue.key}`),
    [...expected('delete', 90, 10), ...expected('delete', 200, 10), ...expected('put', 100, 100)],
  );
});

test('reusing freed memory for a tombstone does not corrupt the history', () => {
  const store = new StateMachine(platform);
  for (let index = 0; index < 10_000; index++) apply(store, put(`k${numbered(index)}`, ''));
  apply(store, put('a', ''));
  apply(store, txn([], [del('k', 'l'), del('a', '\0'), put('a', '')]));
  const { revision } = store;
  apply(store, compact(revision));
  sweepAll(store, 2000);
  store.checkInvariants();
  assert.equal(historyScan(store, ALL, revision, revision).next(1)?.length, 10_001);
});

test('deleted keys that a range read still needs are kept outside the JavaScript heap', () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const heapBytes = (): number => {
    collect();
    return getHeapStatistics().used_heap_size;
  };
  const keys = 100_000;
  const store = new StateMachine(platform, { collectEvents: false });
  for (let index = 0; index < keys; index++) apply(store, put(numbered(index, PACKED_BYTES_MAX), ''));
  const slices = store.rangeInSlices(ALL);
  assert.ok(!('kind' in slices));
  const before = heapBytes();
  apply(store, del('0', '1'));
  sweepAll(store, 2000);
  apply(store, compact(store.revision));
  sweepAll(store, 2000);
  assert.ok(store.pinnedBytes > 0);
  const bytesPerKey = (heapBytes() - before) / keys;
  assert.ok(bytesPerKey < 30, `${bytesPerKey} bytes per key`);
  assert.equal(slices.next()[5]?.key, numbered(5, PACKED_BYTES_MAX));
});

function heapBytesOf(key: string, lease = 0n): number {
  const store = new StateMachine(platform);
  apply(store, { kind: 'lease-grant', lease: 1n, ttlSeconds: 10, timeMs: 0 });
  apply(store, put(key, '', { lease }));
  store.checkInvariants();
  return store.heapBytes;
}

test("a key's length affects the heap estimate only if the key is long or has a lease", () => {
  assert.equal(heapBytesOf('k'.repeat(101)), heapBytesOf('k'));
  assert.equal(heapBytesOf('k'.repeat(1000)), heapBytesOf('k') + 1000);
  assert.equal(heapBytesOf('k'.repeat(101), 1n), heapBytesOf('k', 1n) + 100);
});

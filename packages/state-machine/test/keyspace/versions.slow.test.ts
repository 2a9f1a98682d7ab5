/**
 * Tests that the table of key versions reuses and frees its memory, but never while a reader still needs that memory.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ALL,
  apply,
  del,
  hashOf,
  load,
  platform,
  put,
  range,
  serialise,
  sweepAll,
} from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { StateMachine } from '../../src/index.js';
import { type KeyHandle, KeyTable } from '../../src/keyspace/key-table.js';
import { NO_SLAB, Slabs } from '../../src/keyspace/slabs.js';
import { isTombstone, NO_VERSION, ROW_BYTES, type Version, Versions } from '../../src/keyspace/versions.js';

const compact = (revision: number) => ({ kind: 'compact', revision }) as const;

const KEY = 0 as KeyHandle;

function table(): Versions {
  return new Versions(new Slabs(platform, 4096), new KeyTable(platform));
}

test('stored key versions stay intact while other versions are added and freed', () => {
  const anyStep = fc.tuple(fc.constantFrom('add', 'add', 'free'), fc.integer({ min: 1, max: 3000 }), fc.nat());
  fc.assert(
    fc.property(
      fc.constantFrom(1, 2 ** 31 - 500, 2 ** 32 - 500, 2 ** 40 - 500, 2 ** 53 - 100_000),
      fc.array(anyStep, { maxLength: 30 }),
      (first, steps) => {
        const versions = table();
        const model: { readonly version: Version; readonly revision: number; readonly previous: Version }[] = [];
        let revision: number = first;
        for (const [kind, count, pick] of steps) {
          for (let each = 0; each < count; each++) {
            if (kind === 'add') {
              revision++;
              const previous = model.at(-1)?.version ?? NO_VERSION;
              const version =
                revision % 3 === 0
                  ? versions.addTombstone(KEY, revision, revision % 1000, previous)
                  : versions.add(KEY, revision, NO_SLAB, revision % 1000, previous);
              model.push({ version, revision, previous });
            } else if (model.length > 0) {
              const at = (pick + each * 7919) % model.length;
              versions.free((model[at] as { version: Version }).version);
              model[at] = model.at(-1) as (typeof model)[0];
              model.pop();
            }
          }
          versions.check(model.map(({ version }) => version));
        }
        for (const each of model) {
          assert.equal(versions.modRevision(each.version), each.revision);
          assert.equal(versions.offset(each.version), each.revision % 1000);
          assert.equal(versions.previous(each.version), each.previous);
          assert.equal(isTombstone(each.version), each.revision % 3 === 0);
        }
      },
    ),
    { numRuns: 50 },
  );
});

test('empty pages are released, and freeing a version twice throws', () => {
  const versions = table();
  const all = Array.from({ length: 50_000 }, (_, index) => versions.add(KEY, index + 2, NO_SLAB, 0, NO_VERSION));
  const { allocatedBytes } = versions;
  assert.ok(allocatedBytes >= ROW_BYTES * 50_000);
  all.forEach((version, index) => {
    if (index % 2 === 0) versions.free(version);
  });
  assert.equal(versions.allocatedBytes, allocatedBytes, 'half of each page is used');
  const again = Array.from({ length: 20_000 }, (_, index) => versions.add(KEY, index + 2, NO_SLAB, 0, NO_VERSION));
  assert.equal(versions.allocatedBytes, allocatedBytes, 'there is room in the pages');
  const odd = all.filter((_, index) => index % 2 === 1);
  versions.check([...odd, ...again]);
  for (const version of [...odd, ...again]) versions.free(version);
  versions.check([]);
  assert.ok(versions.allocatedBytes <= 100_000, `${versions.allocatedBytes} bytes for nothing`);
  assert.throws(() => versions.free(odd[0] as Version), /cannot free a version that is not allocated/);
  assert.throws(() => versions.free(NO_VERSION), /cannot free a version that is not allocated/);
});

test('deleting and compacting many keys frees the memory of their versions', () => {
  const store = new StateMachine(platform, { collectEvents: false });
  for (let index = 0; index < 50_000; index++) apply(store, put(`key ${index}`, ''));
  const { allocatedBytes } = store.keyspace.versions;
  apply(store, del('k', 'l'));
  apply(store, put('last', ''));
  apply(store, compact(store.revision));
  sweepAll(store, 1000);
  store.checkInvariants();
  assert.ok(store.keyspace.versions.allocatedBytes < allocatedBytes / 5, `${store.keyspace.versions.allocatedBytes}`);
});

test('a frozen view is unaffected when the memory of its tombstones is reused', () => {
  const store = new StateMachine(platform, { slabBytes: 4096 });
  for (const key of ['a', 'b', 'c', 'd']) apply(store, put(key, key));
  apply(store, del('b', 'd'));
  apply(store, put('c', 'again'));
  apply(store, compact(store.revision));
  const view = store.freeze();
  const [hash, stream] = [view.stateHash(), serialise(store.freeze())];
  const chunks = view.chunks();
  const parts = [chunks.next(12)];
  for (let round = 0; round < 50; round++) {
    while (store.sweep(1));
    apply(store, put('a', `${round}`));
    store.checkInvariants();
    assert.equal(view.stateHash(), hash);
    parts.push(chunks.next(12));
  }
  for (let part = chunks.next(12); part !== undefined; part = chunks.next(12)) parts.push(part);
  assert.deepEqual(Uint8Array.from(Buffer.concat(parts.filter((part) => part !== undefined))), stream);
  assert.equal(view.range(range('b', 'd')).kind, 'range');
  assert.equal(view.keyCount, 3);
});

test('a compacted tombstone stays in memory only while a frozen view can still read it', () => {
  const store = new StateMachine(platform);
  apply(store, put('a', ''));
  apply(store, put('b', ''));
  apply(store, del('a'));
  apply(store, put('b', ''));
  apply(store, compact(store.revision));
  const before = store.freeze();
  sweepAll(store, 10);
  assert.ok(store.pinnedBytes > 0);
  const after = store.freeze();
  before.release();
  sweepAll(store, 10);
  assert.equal(store.pinnedBytes, 0, 'it is gone although a later view is held');
  store.checkInvariants();
  assert.equal(hashOf(load(serialise(after))), hashOf(store));
  after.release();
});

test('streaming from a released view throws', () => {
  const store = new StateMachine(platform);
  for (let index = 0; index < 100; index++) apply(store, put(`${index}`, ''));
  const view = store.freeze();
  const chunks = view.chunks();
  const hasher = view.hasher(store.revision);
  chunks.next(100);
  chunks.next(100);
  view.release();
  assert.throws(() => chunks.next(100), /view that has been released/);
  assert.throws(() => hasher.step(), /view that has been released/);
  assert.throws(() => view.range(ALL), /view that has been released/);
});

test('searching a leaf node returns the same result from any starting position', () => {
  const anyKey = fc.string({ unit: fc.constantFrom('a', 'b', 'x'.repeat(70)), minLength: 1, maxLength: 5 });
  fc.assert(
    fc.property(fc.uniqueArray(anyKey, { maxLength: 20 }), anyKey, (keys, wanted) => {
      const versions = table();
      keys.sort();
      const leaf = keys.map((key) => versions.add(versions.keys.add(key), 1, NO_SLAB, 0, NO_VERSION));
      const below = keys.filter((key) => key < wanted).length;
      for (let guess = -1; guess <= keys.length + 1; guess++) {
        assert.equal(versions.search(leaf, wanted, guess), keys.includes(wanted) ? below : ~below);
      }
    }),
    { seed: 1, numRuns: 300 },
  );
});

test('repeated lookups find most keys with a single comparison', (t) => {
  const store = new StateMachine(platform);
  const keys = Array.from({ length: 5000 }, (_, at) => `key/${String((at * 7919) % 5000).padStart(10, '0')}/kkkk`);
  const { tree, keys: keyTable } = store.keyspace;
  for (const key of keys) apply(store, put(key, 'value'));
  for (const key of keys) tree.find(key);
  const compare = t.mock.method(keyTable, 'compare');
  for (const key of keys) assert.notEqual(tree.find(key), NO_VERSION);
  // A binary search takes about five.
  assert.ok(compare.mock.callCount() < 2 * keys.length, `${compare.mock.callCount()} comparisons`);
});

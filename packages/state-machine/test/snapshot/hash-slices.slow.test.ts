/** Tests hashing a large store incrementally while the store keeps changing. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { apply, del, hashOf, platform, put, sweepAll } from '@quorate/testkit/common/store';
import { StateMachine } from '../../src/index.js';
import type { StateHasher } from '../../src/snapshot/snapshot.js';

const KEYS = 400;
const VALUE = 'v'.repeat(2_000);

function filled(): StateMachine {
  const store = new StateMachine(platform, { slabBytes: 64 * 1024 });
  for (let i = 0; i < KEYS; i++) apply(store, put(`key-${i}`, `${VALUE}${i}`));
  return store;
}

function begun(store: StateMachine, revision?: number): StateHasher {
  const hashing = store.hashInSlices(revision);
  assert.ok(!('kind' in hashing));
  return hashing;
}

describe('incremental hashing', () => {
  test('the hash reflects the state at the time hashing started', () => {
    const store = filled();
    const expected = store.hash();
    const hashing = begun(store);
    let slices = 1;
    for (let i = 0; hashing.step(); i++, slices++) {
      apply(store, put(`key-${i}`, 'changed'));
      apply(store, del(`key-${KEYS - 1 - i}`));
      apply(store, { kind: 'compact', revision: store.revision });
      sweepAll(store);
    }
    assert.ok(slices > 2, `${slices} slices`);
    assert.deepEqual(hashing.finish(), expected);
    assert.notDeepEqual(store.hash(), expected);
    store.checkInvariants();
  });

  test('a hash is unaffected by a compaction up to the revision being hashed', () => {
    const store = new StateMachine(platform);
    // Keys are overwritten, deleted and created again, so that a compaction drops something at each revision.
    for (let i = 0; i < 300; i++) apply(store, i % 7 === 3 ? del(`key-${i % 11}`) : put(`key-${i % 11}`, `${i}`));
    const first = store.revision - 100;
    const hashes = Array.from({ length: 101 }, (_, at) => hashOf(store, first + at));
    assert.equal(new Set(hashes).size, hashes.length, 'each revision has its own');
    for (const compacted of [first - 50, first, first + 30, first + 31, store.revision]) {
      apply(store, { kind: 'compact', revision: compacted });
      for (const isSwept of [false, true]) {
        if (isSwept) sweepAll(store);
        for (let revision = Math.max(first, compacted); revision <= store.revision; revision++) {
          assert.equal(hashOf(store, revision), hashes[revision - first], `${revision} after ${compacted}`);
        }
      }
    }
  });

  test('a hash can be computed for a past revision', () => {
    const store = filled();
    const hashing = begun(store, KEYS / 2);
    while (hashing.step());
    const result = hashing.finish();
    assert.equal(result.hash, hashOf(store, KEYS / 2));
    assert.equal(result.revision, KEYS / 2);
  });

  test('hashing skips a large number of compacted keys in several small steps', () => {
    const store = new StateMachine(platform);
    for (let i = 0; i < 30_000; i++) apply(store, put(`key-${i}`, 'v'));
    apply(store, del('key-', 'key.'));
    apply(store, put('last', 'one'));
    apply(store, { kind: 'compact', revision: store.revision });
    const hashing = begun(store);
    let slices = 1;
    while (hashing.step()) slices++;
    assert.ok(slices > 3, `${slices} slices`);
    const frozen = store.freeze();
    const chunks = frozen.chunks();
    const lengths: number[] = [];
    for (let chunk = chunks.next(65_536); chunk !== undefined; chunk = chunks.next(65_536)) lengths.push(chunk.length);
    assert.ok(lengths.filter((length) => length === 0).length > 2, `pieces of ${lengths.join(', ')} bytes`);
    frozen.release();
    sweepAll(store);
    assert.deepEqual(store.hash(), hashing.finish());
  });

  test('memory is released once hashing finishes or is abandoned', () => {
    for (const end of ['finish', 'release'] as const) {
      const store = filled();
      const hashing = begun(store);
      while (hashing.step());
      apply(store, del('key-', 'key.'));
      apply(store, { kind: 'compact', revision: store.revision });
      apply(store, put('last', 'one'));
      apply(store, { kind: 'compact', revision: store.revision });
      sweepAll(store);
      const held = store.pinnedBytes;
      hashing[end]();
      sweepAll(store);
      assert.ok(store.bytes < held / 10, `${store.bytes} after ${held}`);
      assert.equal(store.pinnedBytes, 0);
      store.checkInvariants();
    }
  });

  test('hashing fails for a compacted or future revision, and leaves no view open', () => {
    const store = filled();
    apply(store, { kind: 'compact', revision: 100 });
    assert.deepEqual(store.hashInSlices(99), { kind: 'error', code: 'compacted' });
    assert.deepEqual(store.hashInSlices(store.revision + 1), { kind: 'error', code: 'future-revision' });
    assert.equal(store.viewCount, 0);
  });
});

/** Tests reading a key range in slices while the store changes between the slices. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ALL, apply, del, platform, put, range, sweepAll } from '@quorate/testkit/common/store';
import { type KeyValue, type RangeOperation, StateMachine } from '../../src/index.js';

const KEYS = 2_500;

/** Every third key is deleted, and every fifth is written again. */
function filled(): StateMachine {
  const store = new StateMachine(platform, { slabBytes: 64 * 1024 });
  for (let i = 0; i < KEYS; i++) apply(store, put(`key-${i}`, `${i}`));
  for (let i = 0; i < KEYS; i += 3) apply(store, del(`key-${i}`));
  for (let i = 0; i < KEYS; i += 5) apply(store, put(`key-${i}`, 'again'));
  return store;
}

function plain({ key, value, ...rest }: KeyValue): object {
  return { key, value: Buffer.from(value).toString(), ...rest };
}

describe('incremental range reads', () => {
  const operations: readonly (readonly [name: string, operation: RangeOperation])[] = [
    ['every key', ALL],
    ['a subrange', range('key-1', 'key-3')],
    ['one key', range('key-1')],
    ['no matching keys', range('other', 'others')],
    ['with a limit', range('key-', 'key.', { limit: 1_200 })],
    ['an earlier revision', range('key-', 'key.', { revision: KEYS })],
    ['a limit at an earlier revision', range('key-', 'key.', { revision: KEYS, limit: 10 })],
    ['keys only', range('key-', 'key.', { keysOnly: true })],
    ['count only', range('key-', 'key.', { countOnly: true })],
    ['a custom sort order', range('key-', 'key.', { sortTarget: 'mod', sortOrder: 'descending', limit: 7 })],
  ];
  for (const [name, operation] of operations) {
    test(`an incremental read returns the same result as a single read at the same revision: ${name}`, () => {
      const store = filled();
      const whole = store.range(operation);
      assert.equal(whole.kind, 'range');
      const expected = { keyValues: whole.keyValues.map(plain), more: whole.more, count: whole.count };
      const slices = store.rangeInSlices(operation);
      assert.ok(!('kind' in slices));
      const keyValues: object[] = [];
      while (!slices.isDone) {
        const some = slices.next();
        assert.ok(some.length <= 1_000 || operation.sortTarget !== 'key', `${some.length} keys in a slice`);
        keyValues.push(...some.map(plain));
        apply(store, del('key-', 'key.'));
        apply(store, put('key-1', 'changed'));
        apply(store, { kind: 'compact', revision: store.revision });
        sweepAll(store);
        assert.ok(store.bytes < 1_000, 'a slow reader does not count towards the quota');
      }
      slices.release();
      assert.deepEqual({ keyValues, more: slices.more, count: slices.count }, expected);
      assert.equal(store.viewCount, 0);
      sweepAll(store);
      store.checkInvariants();
    });
  }

  test('an incremental read throws if it is continued after release()', () => {
    const slices = filled().rangeInSlices(ALL);
    assert.ok(!('kind' in slices));
    slices.next();
    slices.release();
    assert.equal(slices.isDone, false);
    assert.throws(() => slices.next(), /released/);
  });

  test('an incremental read fails with the same errors as an ordinary range read, and leaves no view open', () => {
    const store = filled();
    apply(store, { kind: 'compact', revision: 100 });
    for (const operation of [range(''), range('a', 'b', { revision: 99 }), range('a', 'b', { revision: 1e6 })]) {
      assert.deepEqual(store.rangeInSlices(operation), store.range(operation));
    }
    assert.equal(store.viewCount, 0);
  });
});

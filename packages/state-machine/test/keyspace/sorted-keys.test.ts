/** The sorted set of a lease's keys, compared with a Set. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { BLOCK_KEYS_MAX, SortedKeys } from '../../src/keyspace/sorted-keys.js';

const KEYS = 5 * BLOCK_KEYS_MAX;

function name(number: number): string {
  return String(number % KEYS).padStart(4, '0');
}

/** Generates a batch of additions or deletions, which may be large enough to split or empty a block of keys. */
const anyRun = fc.record({
  isAdding: fc.boolean(),
  from: fc.nat(KEYS),
  count: fc.nat(KEYS),
  stride: fc.constantFrom(1, 7, KEYS - 1),
});

test('SortedKeys behaves like an ordered set', () => {
  fc.assert(
    fc.property(fc.array(anyRun, { maxLength: 8 }), (runs) => {
      const keys = new SortedKeys();
      const model = new Set<string>();
      for (const { isAdding, from, count, stride } of runs) {
        for (let index = 0; index < count; index++) {
          const key = name(from + index * stride);
          assert.equal(keys.has(key), model.has(key));
          if (!isAdding) {
            assert.equal(keys.delete(key), model.delete(key));
          } else if (!model.has(key)) {
            keys.add(key);
            model.add(key);
          }
        }
        const sorted = [...model].toSorted();
        assert.deepEqual(keys.toArray(), sorted);
        assert.deepEqual([keys.size, keys.first, keys.last], [sorted.length, sorted[0], sorted.at(-1)]);
      }
    }),
    { numRuns: 100, seed: 18 },
  );
});

test('an iterator skips no keys when keys are deleted during iteration', () => {
  const keys = new SortedKeys();
  for (let number = 0; number < KEYS; number++) keys.add(name(number));
  for (const key of keys) keys.delete(key);
  assert.deepEqual(keys.toArray(), []);
});

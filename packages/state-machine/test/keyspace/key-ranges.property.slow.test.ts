/**
 * Compares the key range set with a linear search. Also tests the validation of a transaction that has very many
 * ranges.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { RoleUnionCache } from '../../src/auth/unions.js';
import { EVERY_KEY_FROM, isInRange } from '../../src/keyspace/cursor.js';
import { KeyRanges } from '../../src/keyspace/key-ranges.js';
import { type KeyRange, type Operation, putOf, type TxnOperation } from '../../src/model/types.js';
import { validateOperation } from '../../src/write/txn.js';

const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\xff'), minLength: 1, maxLength: 3 });
const range: fc.Arbitrary<KeyRange> = fc
  .record({ key, rangeEnd: fc.option(key, { nil: undefined }) })
  .filter(({ rangeEnd }) => rangeEnd !== EVERY_KEY_FROM);

test('lookups stay correct as random ranges are added', () => {
  fc.assert(
    fc.property(fc.array(fc.oneof(range, key), { maxLength: 40 }), fc.array(range, { maxLength: 5 }), (steps, more) => {
      const added: KeyRange[] = [];
      const ranges = new KeyRanges();
      const others = new KeyRanges();
      for (const one of more) others.add(one);
      for (const step of steps) {
        if (typeof step === 'string') {
          assert.equal(
            ranges.has(step),
            added.some((one) => isInRange(step, one)),
            JSON.stringify([step, added]),
          );
        } else if (added.length === 10) {
          ranges.addAll(others);
          added.push(...more);
        } else {
          ranges.add(step);
          added.push(step);
        }
      }
    }),
  );
});

test('a set of ranges covers a given range if it contains every key in that range', () => {
  const anyRange = fc.record({
    key,
    rangeEnd: fc.option(fc.oneof(key, fc.constant(EVERY_KEY_FROM)), { nil: undefined }),
  });
  fc.assert(
    fc.property(fc.array(anyRange, { maxLength: 8 }), anyRange, (added, asked) => {
      // The first key outside the set is the start of the range, or follows the end of an added range.
      const gaps = added.map((one) => one.rangeEnd ?? `${one.key}\0`).filter((end) => isInRange(end, asked));
      const isCovered = [asked.key, ...gaps].every((gap) => added.some((one) => isInRange(gap, one)));
      assert.equal(new KeyRanges(added).covers(asked), isCovered);
      // The first checks search each role, and later ones their union.
      const [unions, roles] = [
        new RoleUnionCache(),
        [added.slice(0, 5), added.slice(5)].map((part) => new KeyRanges(part)),
      ];
      for (let check = 0; check < 6; check++) assert.equal(unions.cover(roles, asked), isCovered);
      const isMet = added.some((one) => [one.key, asked.key].some((at) => isInRange(at, one) && isInRange(at, asked)));
      assert.equal(new KeyRanges(added).overlaps(asked), isMet);
    }),
    { numRuns: 1000 },
  );
});

const leaf = (n: number): TxnOperation => {
  const put = putOf(`put ${n}`, new Uint8Array(0));
  const success: Operation[] = [
    put,
    { kind: 'delete', key: `delete ${n}`, rangeEnd: `delete ${n} `, returnPrevious: false },
  ];
  return { kind: 'txn', compares: [], success, failure: [] };
};

/** Builds nested transactions that contain `count` deletes in total. Each transaction has `width` operations. */
const nest = (from: number, count: number, width: number): TxnOperation => ({
  kind: 'txn',
  compares: [],
  success: Array.from({ length: width }, (_, n) =>
    count === width ? leaf(from + n) : nest(from + (n * count) / width, count / width, width),
  ),
  failure: [],
});

test('duplicate key detection scales to tens of thousands of nested operations', () => {
  const width = 36;
  // This transaction stays within etcd's limit of 128 operations per level, and encodes to 1.4 MB.
  const operation = nest(0, width ** 3, width);
  assert.equal(validateOperation(operation, 128), undefined);
  const last = operation.success.at(-1) as TxnOperation;
  assert.equal(
    validateOperation(
      { ...operation, success: [...operation.success.slice(0, -1), { ...last, success: [...last.success, leaf(0)] }] },
      128,
    ),
    'duplicate-key',
  );
});

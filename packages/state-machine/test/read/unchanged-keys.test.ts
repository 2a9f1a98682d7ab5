/** Tests a query's reads of single keys at a given revision. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apply, del, platform, put, range, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { StateMachine } from '../../src/index.js';
import { anyCommand, anyKey, anyRangeOperation } from '../arbitraries.js';

test('a query reads unchanged keys at an earlier revision without a walk', () => {
  const store = new StateMachine(platform);
  const keys = Array.from({ length: 1_000 }, (_, at) => `k${at}`);
  for (const key of keys) apply(store, put(key, 'v'));
  const { revision } = store;
  apply(store, del('k0'));

  const reads = keys.map((key) => range(key, undefined, { revision }));
  const response = store.longQuery(txn([], reads));
  assert.ok(!('walks' in response), 'the walks have used up the steps of one query');
  assert.deepEqual(response, store.query(txn([], reads)));
});

test('a query of one key returns what a walk returns, at every revision', () => {
  const property = fc.property(
    fc.array(anyCommand, { maxLength: 30 }),
    anyKey,
    anyRangeOperation,
    (commands, key, read) => {
      const store = new StateMachine(platform);
      for (const command of commands) store.apply(command);
      for (let revision = 1; revision <= store.revision + 1; revision++) {
        const query = txn([], [{ ...read, key, rangeEnd: undefined, revision }]);
        assert.deepEqual(store.longQuery(query), store.query(query));
      }
    },
  );
  fc.assert(property, { seed: 1, numRuns: 200 });
});

/** Tests that the work of one command is bounded, however often it names the same keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apply, platform, put, txn } from '@quorate/testkit/common/store';
import { LeaseCheckCache } from '../../src/auth/lease-check-cache.js';
import { everyOwningRange } from '../../src/auth/recipe-keys.js';
import { type Operation, rangeOf, StateMachine } from '../../src/index.js';
import { KeyRanges } from '../../src/keyspace/key-ranges.js';
import { SortedKeys } from '../../src/keyspace/sorted-keys.js';

const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

function isCutShort(store: StateMachine, operations: Operation[], resultsMax = 10_000): boolean {
  return store.apply({ operation: txn([], operations), limits: undefined }, resultsMax).hasTooManyResults === true;
}

test('a command that exceeds the scan limit skips its remaining reads, but still applies its writes', () => {
  const store = new StateMachine(platform);
  const read = rangeOf('a', 'b', { minModRevision: 1e9 });
  const puts = times(2_000, (at) => put(`a${at}`, ''));
  assert.equal(isCutShort(store, [...puts, ...times(600, () => read), put('last', '')]), true);
  assert.equal(store.keyCount, 2_001);
  assert.equal(
    isCutShort(
      store,
      times(400, () => read),
    ),
    false,
  );
});

test("old key versions and long keys count towards a command's read limits", () => {
  const store = new StateMachine(platform);
  for (let count = 0; count < 2_000; count++) apply(store, put('a', ''));
  assert.equal(
    isCutShort(
      store,
      times(600, () => rangeOf('a', undefined, { revision: 2 })),
    ),
    true,
  );
  apply(store, put('k'.repeat(256_000), ''));
  assert.equal(
    isCutShort(
      store,
      times(20, () => rangeOf('k', 'l')),
    ),
    true,
  );
});

test('SortedKeys.except() skips excluded ranges without missing a key between them', () => {
  const keys = new SortedKeys();
  for (let at = 0; at < 10_000; at++) keys.add(`${at % 2 === 0 ? 'a' : 'c'}${at}`);
  keys.add('b');
  let calls = 0;
  const visited = [
    ...keys.except(({ key, rangeEnd = '' }) => {
      calls++;
      return rangeEnd <= 'b' || key >= 'c';
    }),
  ];
  assert.ok(visited.includes('b') && visited.length <= 128 && calls < 20, `${visited.length} keys, ${calls} calls`);
});

test('a transaction fails if its comparisons scan too many keys', () => {
  const store = new StateMachine(platform);
  store.raiseClusterVersion(7);
  apply(
    store,
    txn(
      [],
      times(2_000, (at) => put(`a${at}`, '')),
    ),
  );
  const compare = { key: 'a', rangeEnd: 'b', target: 'version', result: 'equal', operand: 1 } as const;
  const kinds = [100, 200].map((count) =>
    apply(
      store,
      txn(
        times(count, () => compare),
        [put('c', '')],
      ),
    ),
  );
  assert.deepEqual([kinds[0]?.kind, kinds[1]], ['txn', { kind: 'error', code: 'too-many-operations' }]);
  const { workBytes } = store.keyspace;
  isCutShort(
    store,
    times(10, () => rangeOf('a', 'b', { minModRevision: 1e9 })),
  );
  assert.ok(store.keyspace.workBytes - workBytes >= 20_000);
});

test('everyOwningRange() stops at the first key range that the callback rejects', () => {
  const owners: string[] = [];
  const marker = { key: 'quorate/once/a%2c%2|b%,,c,d#1', rangeEnd: undefined };
  assert.equal(
    everyOwningRange(marker, 7, ({ key, rangeEnd }) => owners.push(`${key} ${rangeEnd}`) < 3),
    false,
  );
  assert.deepEqual(owners, ['a,%2 b%', ' undefined', 'c undefined']);
});

test("a cached lease permission check is invalidated when the lease's keys change", () => {
  const [verdicts, keys, ranges] = [new LeaseCheckCache(() => 0), new SortedKeys(), [new KeyRanges()]];
  verdicts.set(keys, 4, ranges, false, 100);
  assert.equal(verdicts.get(keys, 4, ranges), undefined);
  for (const change of [() => keys.add('a'), () => keys.delete('a'), () => keys.clear()]) {
    verdicts.set(keys, 4, ranges, false, 100_000);
    assert.deepEqual([verdicts.get(keys, 4, ranges), verdicts.get(keys, 5, ranges)], [false, undefined]);
    change();
    assert.equal(verdicts.get(keys, 4, ranges), undefined);
  }
});

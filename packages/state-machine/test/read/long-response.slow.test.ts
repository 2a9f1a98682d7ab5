/**
 * Tests that a command's postponed reads return what the command would have read at once, whatever happens to the store
 * meanwhile.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ALL, apply, del, platform, put, range, sweepAll, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import {
  type Command,
  type LongResponse,
  nextSlice,
  putOf,
  type RangeWalk,
  type Response,
  StateMachine,
} from '../../src/index.js';
import { POSTPONING_OPERATIONS_MAX } from '../../src/read/long-response.js';
import { anyCommand, anyDelete, anyKey, anyPut, anyRangeOperation, anyTxn } from '../arbitraries.js';

/** Reads the walks, and returns the response with its key-values. */
function completed({ response, walks }: LongResponse): Response {
  if (response.kind === 'txn') {
    return { ...response, responses: response.responses.map((one) => completed({ response: one, walks })) };
  }
  const walk = walks.get(response);
  if (walk === undefined) return response;
  const found = [];
  while (!walk.isDone) found.push(...nextSlice(walk));
  walk.release();
  if (response.kind === 'delete') return { ...response, previous: found };
  assert.equal(response.kind, 'range');
  return { ...response, keyValues: found, more: walk.more, count: walk.count };
}

function filled(keys: number): StateMachine {
  const store = new StateMachine(platform);
  for (let at = 0; at < keys; at++) apply(store, put(`k${String(at).padStart(5, '0')}`, `${at}`));
  return store;
}

test('a deferred read in a transaction sees the writes before it, but not those after it', () => {
  // Reading this value uses up the work that a transaction may do at once, so all its other ranges are postponed.
  const large = putOf('large', new Uint8Array(300_000));
  const anyOperation = fc.oneof(
    anyKey.map((key) => put(key, 'new')),
    anyDelete.map((one) => ({ ...one, returnPrevious: true })),
    anyRangeOperation.map((one) => ({ ...one, revision: 0 })),
    fc.constant(ALL),
    fc.oneof(anyPut, anyRangeOperation, anyTxn),
  );
  const commands = fc.array(anyCommand, { maxLength: 40, size: 'max' });
  let postponed = 0;
  fc.assert(
    fc.property(commands, fc.array(anyOperation, { maxLength: 5 }), commands, (before, operations, after) => {
      const stores = [
        new StateMachine(platform),
        new StateMachine(platform, { markedKeysMin: 1, slabBytes: 256 }),
      ] as const;
      const [eager, lazy] = stores;
      for (const store of stores) {
        for (const command of before) store.apply(command);
        apply(store, large);
      }
      const command = { operation: txn([], [range('large', 'largf'), ...operations]), limits: undefined };
      const expected = eager.apply(command).response;
      const { response, walks = new Map() } = lazy.apply(command, Number.POSITIVE_INFINITY, true);
      postponed += Math.max(0, walks.size - 1);
      for (const walk of walks.values()) walk.retain(true);
      for (const store of stores) {
        for (const later of after) store.apply(later);
        apply(store, del('\0', '\0'));
        apply(store, put('last', 'value'));
        apply(store, { kind: 'compact', revision: store.revision });
        sweepAll(store);
      }
      assert.deepEqual(completed({ response, walks }), expected);
      assert.equal(lazy.viewCount, 0);
      sweepAll(lazy);
      lazy.checkInvariants();
      assert.equal(lazy.stateHash(), eager.stateHash());
    }),
    { seed: 1, numRuns: 1000 },
  );
  assert.ok(postponed > 500, `only ${postponed} reads were postponed`);
});

test('large reads in a transaction are deferred, while small reads run immediately', () => {
  const store = filled(3000);
  const walksOf = (...operations: Parameters<typeof txn>[1] & object): number | undefined =>
    store.apply({ operation: txn([], operations), limits: undefined }, 10, true).walks?.size;
  assert.equal(walksOf(put('a', 'b'), range('k', 'l', { limit: 5 }), range('k', 'l', { countOnly: true })), undefined);
  assert.equal(walksOf(range('k', 'l', { limit: 1, sortTarget: 'mod', sortOrder: 'descending' })), 1);
  assert.equal(walksOf(del('k00000', 'k00005', true)), undefined);
  assert.equal(walksOf(ALL, del('k', 'l', true)), 2);
});

test("a member skips a transaction's range reads if no client is waiting for the response", (t) => {
  const store = filled(3000);
  const read = t.mock.method(store.keyspace.record, 'read');
  const newest = range('k', 'l', { limit: 1, sortTarget: 'mod', sortOrder: 'descending' });
  const applied = store.apply({ operation: txn([], [newest, put('a', 'b')]), limits: undefined }, 0);
  assert.ok(read.mock.callCount() < 10, `${read.mock.callCount()} records were read`);
  assert.equal(applied.hasTooManyResults, true);
  assert.notEqual(store.get('a'), undefined);
});

test('a transaction with very many operations runs its reads immediately instead of deferring them', () => {
  const store = filled(3000);
  const walksOf = (gets: number): number | undefined => {
    const nested = txn(
      [],
      Array.from({ length: gets }, () => range('k00000')),
    );
    return store.apply({ operation: txn([], [ALL, nested]), limits: undefined }, 10_000, true).walks?.size;
  };
  assert.deepEqual([walksOf(POSTPONING_OPERATIONS_MAX - 3), walksOf(POSTPONING_OPERATIONS_MAX)], [1, undefined]);
});

/** Runs a command with a large response, and leaves the response unread. */
function stall(store: StateMachine, operation: Command['operation']): RangeWalk {
  const [walk] = store.apply({ operation, limits: undefined }, Number.POSITIVE_INFINITY, true).walks?.values() ?? [];
  assert.ok(walk !== undefined);
  walk.retain();
  return walk;
}

function overwrite(store: StateMachine, prefix: string, from: number, keys: number): void {
  for (let at = from; at < from + keys; at++) apply(store, put(`${prefix}${at % 5000}`, 'v'.repeat(100)));
  apply(store, { kind: 'compact', revision: store.revision });
  for (let sweeps = 0; sweeps < 20; sweeps++) store.sweep(1000);
}

test('memory stays bounded when clients do not read their transaction responses', () => {
  const store = new StateMachine(platform, { slowReadersBytesMax: 100_000 });
  overwrite(store, 'k', 0, 5000);
  const { bytes } = store;
  let peakBytes = 0;
  for (let step = 0; step < 300; step++) {
    if (step % 3 === 0) stall(store, txn([], [ALL, put('written', '')]));
    overwrite(store, 'k', 100 * step, 100);
    peakBytes = Math.max(peakBytes, store.bytes + store.pinnedBytes - bytes);
  }
  assert.ok(peakBytes < 400_000, `${peakBytes} bytes`);
});

test('history retained for a snapshot does not cause a range read to be aborted', () => {
  const store = new StateMachine(platform, { slowReadersBytesMax: 100_000 });
  overwrite(store, 'k', 0, 5000);
  const snapshot = store.freeze();
  overwrite(store, 'k', 0, 5000);
  const list = store.walkRange(ALL);
  assert.ok(!('kind' in list));
  list.retain();
  overwrite(store, 'k', 0, 1);
  assert.equal(list.isAborted, false);
  snapshot.release();
});

test('a continuous series of slow range reads does not prevent compacted history from being freed', () => {
  const store = filled(3000);
  const lists: RangeWalk[] = [];
  for (let step = 0; step < 50; step++) {
    const list = store.walkRange(ALL);
    assert.ok(!('kind' in list));
    list.retain();
    if (lists.push(list) > 3) lists.shift()?.release();
    apply(store, put('hot', 'value'));
    apply(store, { kind: 'compact', revision: store.revision });
    store.sweep(1000);
  }
  assert.ok(store.freedVersions > 30, `${store.freedVersions} versions were freed`);
});

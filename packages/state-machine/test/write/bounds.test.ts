/** Tests increments with bounds. store.property.slow.test.ts compares them with the reference model. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { load, platform, put, serialise, text, txn } from '@quorate/testkit/common/store';
import {
  type Command,
  decodeCommand,
  encodeCommand,
  StateMachine,
  stampTime,
  withAuthor,
  withRequestId,
} from '../../src/index.js';

const NOW_MS = 1_800_000_000_000;
const REQUEST_ID = { session: 1, sinceMs: NOW_MS, number: 0, lowest: 0, nonce: 7 };

function take(key: string) {
  return put(key, '-1', { update: { computation: 'increment', ttlMs: 0, bounds: { min: 0, max: 9 } } });
}

function commandOf(operation: Command['operation']): Command {
  return { operation, limits: undefined };
}

test('an out-of-bounds increment rolls back its transaction, and a retry returns the same error', () => {
  let store = new StateMachine(platform);
  store.raiseClusterVersion(9);
  store.dates.record(NOW_MS / 1000, store);
  store.apply(commandOf(put('full', '1')));
  const sale = { ...commandOf(txn([], [put('order', ''), take('full'), take('empty')])), requestId: REQUEST_ID };
  const refusal = { response: { kind: 'error', code: 'out-of-bounds', position: 1, isFinal: true }, events: [] };
  assert.deepEqual(store.apply(sale), refusal);
  assert.deepEqual([store.revision, store.keyCount, text(store.get('full')?.value ?? Uint8Array.of())], [2, 1, '1']);
  store.apply(commandOf(put('empty', '1')));
  store = load(serialise(store.freeze()));
  assert.deepEqual(store.apply(sale), refusal);
});

test('a command with a bounded increment in a nested transaction is encoded as version 9', () => {
  const update = { computation: 'increment', ttlMs: 5, bounds: { min: -1, max: 1 } } as const;
  const operation = txn([], [], [txn([], [put('a', '1', { lease: 5n, update })])]);
  const author = { user: 'anna', revision: 1 };
  const bytes = withAuthor(
    platform,
    withRequestId(platform, encodeCommand(platform, commandOf(operation)), REQUEST_ID),
    author,
  );
  assert.deepEqual([bytes[0], stampTime(bytes, 17)], [9, true]);
  // The entry with a member's addresses begins with this byte.
  assert.equal(stampTime(Uint8Array.of(0xfe, ...bytes.subarray(1)), 17), false);
  assert.deepEqual(decodeCommand(platform, bytes), {
    ...commandOf(operation),
    author,
    requestId: REQUEST_ID,
    timeMs: 17,
  });
});

/** Tests the linearizability checker on known good and bad histories. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkKey, checkRevisions, type Operation } from '../src/index.js';
import { get, operation, put, remove, swap } from './support.js';

function verdict(...history: Operation[]): string {
  return checkKey(history).kind;
}

test('a sequential history is linearizable if every operation sees the effects of earlier operations', () => {
  assert.equal(
    verdict(get(null), put('a'), get('a'), swap('a', 'b'), get('b'), remove({ found: 'b' }), get(null)),
    'linearizable',
  );
});

test('the checker identifies the stale read that makes a history non-linearizable', () => {
  const stale = get('a');
  const history = [put('a'), put('b'), { ...stale, invokedMs: stale.invokedMs + 10, endedMs: stale.endedMs + 10 }];
  const found = checkKey(history);
  assert.equal(found.kind, 'violation');
  assert.equal(found.kind === 'violation' && found.at.found, 'a');
});

function during(found: string | null, ms: number): Operation {
  return get(found, { invokedMs: ms, endedMs: ms + 1 });
}

test('once a read returns the value of an in-flight write, later reads must not return the old value', () => {
  const write = put('a', { invokedMs: 1000, endedMs: 1100 });
  assert.equal(verdict(write, during(null, 1010), during('a', 1020)), 'linearizable');
  assert.equal(verdict(write, during('a', 1010), during(null, 1020)), 'violation');
});

test('losing an acknowledged write is a violation', () => {
  assert.equal(verdict(put('a'), get(null)), 'violation');
});

test('reading a value that was never written is a violation', () => {
  assert.equal(verdict(put('a'), get('b')), 'violation');
});

test('reading the value of a rejected write is a violation', () => {
  assert.equal(verdict(put('a', { outcome: 'rejected' }), get('a')), 'violation');
});

test('a write with an unknown outcome may take effect late, but never twice', () => {
  const unknown = put('a', { outcome: 'unknown', invokedMs: 0, endedMs: 1 });
  assert.equal(verdict(unknown, get(null), get(null)), 'linearizable');
  assert.equal(verdict(unknown, get(null), put('b'), get('a')), 'linearizable');
  assert.equal(verdict(unknown, get('a'), put('b'), get('a')), 'violation');
});

test('two compare-and-swap operations that expect the same value cannot both succeed', () => {
  assert.equal(verdict(put('a'), swap('a', 'b'), swap('a', 'c', { swapped: false, found: 'b' })), 'linearizable');
  assert.equal(verdict(put('a'), swap('a', 'b'), swap('a', 'c')), 'violation');
  assert.equal(verdict(swap(null, 'a'), swap(null, 'b')), 'violation');
});

test('the checker reports a compare-and-swap that fails despite a matching value', () => {
  assert.equal(verdict(put('a'), swap('a', 'b', { swapped: false, found: 'a' })), 'violation');
});

test('the checker reports a violation when two deletes both claim to have removed the same value', () => {
  assert.equal(verdict(put('a'), remove({ found: 'a' }), remove({ found: 'a' })), 'violation');
});

test('the checker handles thousands of operations with many unknown outcomes', () => {
  const history: Operation[] = [];
  let ms = 10_000;
  let last: string | null = null;
  for (let i = 0; i < 3_000; i += 1) {
    ms += 1;
    const value = `v${i}`;
    if (i % 10 === 0) history.push(put(value, { outcome: 'unknown', invokedMs: ms, endedMs: ms + 5 }));
    else if (i % 50 === 1) history.push(remove({ outcome: 'unknown', invokedMs: ms, endedMs: ms + 5 }));
    else {
      history.push(put(value, { invokedMs: ms, endedMs: ms + 0.5, found: last }));
      last = value;
    }
  }
  // The search must finish within its limit, rather than give up with `undecided`.
  assert.equal(checkKey(history).kind, 'linearizable');
});

test('the checker stays within its search limit when many writes have unknown outcomes', () => {
  const history: Operation[] = [];
  for (let i = 0; i < 60; i += 1) {
    const ms = 100_000 + 10 * i;
    const unknown = { outcome: 'unknown', invokedMs: ms, endedMs: ms + 1 } as const;
    history.push(put(`u${i}`, unknown), remove(unknown), swap(`u${i}`, `s${i}`, unknown));
    const found = i % 3 === 0 ? null : i % 3 === 1 ? `u${i}` : `s${i}`;
    // Add four concurrent reads. They last long enough to overlap the reads that the next loop iteration adds.
    for (let reader = 0; reader < 4; reader += 1) history.push(get(found, { invokedMs: ms + 2, endedMs: ms + 15 }));
    history.push(put(`k${i}`, { invokedMs: ms + 3, endedMs: ms + 14, existed: i % 2 === 0 }));
  }
  // The search must finish within its limit, rather than give up with `undecided`.
  assert.equal(checkKey(history).kind, 'linearizable');
});

test('the checker detects a response whose revision is lower than that of an earlier response', () => {
  const newer = put('a', { revision: 5 });
  const older = operation({
    key: 'other',
    found: null,
    revision: 4,
    invokedMs: newer.endedMs + 1,
    endedMs: newer.endedMs + 2,
  });
  assert.equal(checkRevisions([newer, { ...older, revision: 5 }]), undefined);
  assert.deepEqual(checkRevisions([newer, older]), { earlier: newer, later: older });
});

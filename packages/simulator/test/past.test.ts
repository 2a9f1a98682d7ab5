/**
 * Tests the checker for reads of a member's local state. Such reads may be stale, but must never return a wrong value.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { putOf, rangeOf, StateMachine } from '@quorate/state-machine';
import { PastReads } from '../src/checks/past-reads.js';
import { ValueGenerator } from '../src/checks/values.js';
import { operation } from './support.js';

function storeWith(...values: readonly string[]): StateMachine {
  const store = new StateMachine(nodePlatform);
  for (const value of values) {
    store.apply({ operation: putOf('k', new TextEncoder().encode(value)), limits: undefined });
  }
  return store;
}

function look(past: PastReads, store: StateMachine, at: number): void {
  past.recordHistoricalRead('n1', 'k', at, store, store.range(rangeOf('k', undefined, { revision: at })));
}

test('members at different revisions agree on historical reads', () => {
  const past = new PastReads(new ValueGenerator());
  const [ahead, behind] = [storeWith('a', 'b', 'c'), storeWith('a', 'b')];
  past.recordCurrentRead('n1', 'k', ahead, 0);
  past.recordCurrentRead('n2', 'k', behind, 0);
  for (const at of [1, 2, 3]) for (const store of [ahead, behind]) look(past, store, at);
  look(past, behind, 4);
  past.verify(['a', 'b', 'c'].map((value) => operation({ kind: 'put', value })));
});

test('the checker detects reads that return different values for the same revision', () => {
  const past = new PastReads(new ValueGenerator());
  look(past, storeWith('a', 'b', 'c'), 3);
  assert.throws(
    () => look(past, storeWith('a', 'z', 'c'), 3),
    /past read: n1 returned z \(revision 3\) for k at revision 3, but an earlier read returned b \(/,
  );
  assert.throws(() => past.recordCurrentRead('n2', 'k', storeWith('a', 'z'), 0), /past read/);
});

test('the checker detects invalid historical reads, such as a value that was never written', () => {
  const past = new PastReads(new ValueGenerator());
  assert.throws(() => past.recordCurrentRead('n1', 'k', storeWith('a'), 3), /went back to revision 2 from revision 3/);
  past.recordCurrentRead('n1', 'k', storeWith('a'), 2);
  assert.throws(() => past.verify([operation({ kind: 'put', value: 'a', outcome: 'rejected' })]), /never written: a/);
  const store = storeWith('a', 'b');
  const answer = store.range(rangeOf('k', undefined));
  assert.ok(answer.kind === 'range');
  assert.throws(
    () => past.recordHistoricalRead('n1', 'k', 4, store, answer),
    /read k at revision 4: expected an error/,
  );
  const refusal = { kind: 'error', code: 'compacted' } as const;
  assert.throws(() => past.recordHistoricalRead('n1', 'k', 2, store, refusal), /at revision 2: compacted/);
});

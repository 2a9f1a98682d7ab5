/** Two states of one log are compared although they are at different revisions [V7]. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { type Command, putOf, StateMachine } from '@quorate/state-machine';
import { findContradiction } from '../../src/snapshots/contradiction.js';

type Operation = Command['operation'];

const put = (key: string): Operation => putOf(key, Buffer.from('value'));
const user = (passwordHash: string): Operation => ({ kind: 'auth', change: 'add-user', user: 'anna', passwordHash });

class State {
  readonly store = new StateMachine(nodePlatform);
  appliedIndex = 0;

  apply(operation: Operation): void {
    this.store.apply({ operation, limits: undefined });
    this.appliedIndex += 1;
  }
}

function storeOf(operations: readonly Operation[]): State {
  const state = new State();
  for (const operation of operations) state.apply(operation);
  return state;
}

function compared(earlier: State, later: State, between: () => void = () => {}): string | undefined {
  const slices = findContradiction(earlier, later, nodePlatform);
  for (let slice = slices.next(); ; slice = slices.next()) {
    if (slice.done === true) return slice.value;
    between();
  }
}

test('a renamed or missing key in a snapshot is detected as a conflict with the local state', () => {
  const earlier = storeOf([put('a'), put('b')]);
  assert.equal(compared(earlier, storeOf([put('a'), put('c'), put('d')])), 'the write at revision 3 differs');
  assert.equal(compared(earlier, storeOf([put('a'), put('a'), put('d')])), 'the write at revision 3 differs');
  const more = storeOf([{ kind: 'txn', compares: [], success: [put('a'), put('b')], failure: [] } as Operation]);
  assert.equal(
    compared(more, storeOf([put('a'), put('d')])),
    'the snapshot is missing keys that existed at revision 2',
  );
});

test('applying entries during a snapshot comparison does not cause a false conflict', () => {
  const common = Array.from({ length: 5_000 }, (_, n) => put(`key ${n}`));
  const rest = [
    put('key 999'),
    { kind: 'delete', key: 'key 2', rangeEnd: 'key 9', returnPrevious: false } as const,
    put('key 998'),
  ];
  for (const applied of [rest.slice(0, 2), [...rest, put('key 997')]]) {
    const earlier = storeOf(common);
    const between = (): void => {
      for (const operation of applied.splice(0)) earlier.apply(operation);
    };
    assert.equal(compared(earlier, storeOf([...common, ...rest]), between), undefined);
    assert.equal(applied.length, 0);
  }
});

test('a snapshot with a later log index but a lower revision is detected as a conflict', () => {
  const nothing = { kind: 'delete', key: 'none', rangeEnd: undefined, returnPrevious: false } as const;
  const later = storeOf([put('a'), nothing, nothing]);
  assert.equal(compared(storeOf([put('a'), put('b')]), later), 'the snapshot ends at revision 2');
  assert.equal(
    compared(storeOf([put('a'), { kind: 'auth', change: 'add-role', role: 'r' }]), later),
    'the users or roles differ',
  );
  assert.equal(compared(storeOf([put('a'), nothing, nothing, put('b')]), later), undefined);
});

test('a password mismatch in a snapshot is detected even when the snapshot also adds a role', () => {
  const later = storeOf([user('one'), { kind: 'auth', change: 'add-role', role: 'r' }]);
  assert.equal(compared(storeOf([user('one')]), later), undefined);
  assert.equal(compared(storeOf([user('onf')]), later), 'the users or roles differ');
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shareOf } from '../src/common/rounds.js';

function shareWith(variables: NodeJS.ProcessEnv, cases: readonly number[], turn?: number): readonly number[] {
  const { env } = process;
  process.env = variables;
  try {
    return shareOf(cases, turn);
  } finally {
    process.env = env;
  }
}

const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

test('shareOf() returns all cases without FEWER_ROUNDS', () => {
  assert.deepEqual(shareWith({ TEST_SEED: '7' }, upTo(10)), upTo(10));
});

test('shareOf() returns every third case, from where the seed and the turn say', () => {
  assert.deepEqual(shareWith({ FEWER_ROUNDS: 'true', TEST_SEED: '7' }, upTo(10)), [1, 4, 7]);
  assert.deepEqual(shareWith({ FEWER_ROUNDS: 'true', TEST_SEED: '7' }, upTo(10), 2), [0, 3, 6, 9]);
});

test('three consecutive seeds run every case, and each runs at least one', () => {
  for (const length of [1, 2, 3, 4, 13]) {
    const shares = ['7', '8', '9'].map((TEST_SEED) => shareWith({ FEWER_ROUNDS: 'true', TEST_SEED }, upTo(length)));
    assert.ok(shares.every((share) => share.length > 0));
    assert.deepEqual(new Set(shares.flat()), new Set(upTo(length)));
  }
});

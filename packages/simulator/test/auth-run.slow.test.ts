/**
 * Tests that no unauthorized operation is executed while users, roles and permissions change and faults are injected.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runWithUsers } from './runs/swarm/auth-run.js';

const SEEDS = [2, 6, 7, 9, 10];
const FRESH_SEED = Number(process.env['TEST_FRESH_SEED'] ?? Date.now() % 1_000_000_000);

function countsOf(seed: number) {
  const { failure, counts, reads } = runWithUsers(seed);
  assert.equal(failure, undefined, `seed ${seed}: ${failure?.rule}: ${failure?.message}`);
  return { ...counts, ...reads };
}

test('[P1] a request is executed if and only if it is authorized when its log entry is applied', () => {
  const runs = SEEDS.map(countsOf);
  // The runs must include each of these cases, or the test would prove nothing.
  for (const name of ['permitted', 'refused', 'answered', 'early'] as const) {
    assert.ok(runs.reduce((sum, counts) => sum + counts[name], 0) > 50, `${name}: ${JSON.stringify(runs)}`);
  }
});

// This test does not check how many commands were permitted or refused, because a random scenario may complete very few
// commands.
test(`the authorization simulation finds no violation with a new seed (${FRESH_SEED})`, () =>
  void countsOf(FRESH_SEED));

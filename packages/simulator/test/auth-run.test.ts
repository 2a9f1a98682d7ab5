/** Tests that no unauthorized operation is executed while users, roles and permissions change and faults are injected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runWithUsers } from '../src/swarm/auth-run.js';

const SEEDS = [1, 2, 4];
const FRESH_SEED = Number(process.env['QUORATE_FRESH_SEED'] ?? Date.now() % 1_000_000_000);

function countsOf(seed: number) {
  const { failure, counts } = runWithUsers(seed);
  assert.equal(failure, undefined, `seed ${seed}: ${failure?.rule}: ${failure?.message}`);
  return counts;
}

test('members carry out exactly what had a right at its place in the log', () => {
  const total = { permitted: 0, refused: 0 };
  for (const { permitted, refused } of SEEDS.map(countsOf)) {
    total.permitted += permitted;
    total.refused += refused;
  }
  // The runs must include both permitted and refused commands, or the test would prove nothing.
  assert.ok(total.permitted > 100 && total.refused > 100, JSON.stringify(total));
});

// This test does not check how many commands were permitted or refused, because a random scenario may complete very few commands.
test(`fresh seed ${FRESH_SEED} breaks no rule about permissions`, () => void countsOf(FRESH_SEED));

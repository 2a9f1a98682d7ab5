/** Tests that no unauthorized operation is executed while users, roles and permissions change and faults are injected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runWithUsers } from '../src/swarm/auth-run.js';

const SEEDS = 3;
const FRESH_SEED = Number(process.env['QUORATE_FRESH_SEED'] ?? Date.now() % 1_000_000_000);

test('members carry out exactly what had a right at its place in the log', () => {
  const total = { permitted: 0, refused: 0 };
  for (const seed of [...Array.from({ length: SEEDS }, (_, index) => index + 1), FRESH_SEED]) {
    const { failure, counts } = runWithUsers(seed);
    assert.equal(failure, undefined, `seed ${seed}: ${failure?.rule}: ${failure?.message}`);
    total.permitted += counts.permitted;
    total.refused += counts.refused;
  }
  // The runs must include both permitted and refused commands, or the test would prove nothing.
  assert.ok(total.permitted > 100 && total.refused > 100, JSON.stringify(total));
});

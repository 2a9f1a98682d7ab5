/** Tests the recipes on simulated clusters. `quorate simulate --recipe all` runs more seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lockWithoutFence } from '../src/recipes/locks.js';
import { RECIPE_NAMES, runRecipe, runWorkload } from '../src/recipes/run.js';

for (const name of RECIPE_NAMES) {
  test(`${name}: seed 1 runs without a violation`, async () => {
    const { failure, operations } = await runRecipe(name, { seed: 1 });
    assert.equal(failure?.stack, undefined, `quorate simulate --recipe ${name} --seed 1`);
    assert.ok(operations.ok > 20);
  });
}

/**
 * A seed that is known to make the deliberately unfenced lock fail. The test also tries later seeds, in case a change
 * to the simulator makes this seed pass.
 */
const FIRST_UNFENCED_SEED = 10;

test('the simulator detects a lock that is used without fencing', async () => {
  for (let seed = FIRST_UNFENCED_SEED; seed < FIRST_UNFENCED_SEED + 20; seed += 1) {
    const { failure } = await runWorkload(lockWithoutFence, { seed });
    if (failure === undefined) continue;
    assert.equal(failure.rule, 'lock');
    assert.match(
      failure.message,
      /stale lock holder \(revision \d+\) made write .+ after a newer holder \(revision \d+\) had written/,
    );
    return;
  }
  assert.fail('no seed shows it');
});

test('[J1] [J2] [J3] [J4] [J5] [J6] [J7] [J8] [J9] a queue simulation is deterministic and has no violations', async () => {
  const [one, other] = [await runRecipe('queue', { seed: 3 }), await runRecipe('queue', { seed: 3 })];
  assert.equal(one.failure?.stack, undefined, 'quorate simulate --recipe queue --seed 3');
  assert.deepEqual([other.hash, other.events], [one.hash, one.events]);
});

test('[J10] [J11] [J12] parts and repeats have no violations, and their simulation is deterministic', async () => {
  const hashes = [];
  for (const seed of [2, 3, 10, 2]) {
    const { failure, hash } = await runRecipe('flows', { seed });
    assert.equal(failure?.stack, undefined, `quorate simulate --recipe flows --seed ${seed}`);
    hashes.push(hash);
  }
  assert.equal(hashes.at(-1), hashes[0]);
});

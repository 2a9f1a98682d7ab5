/** Runs enough seeds of transact() to find its mutants. `quorate simulate --recipe transact` runs more. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runRecipe } from '../src/recipes/run.js';

test('transactions are serializable', async () => {
  for (const seed of [2, 3, 4, 9, 10]) {
    const { failure } = await runRecipe('transact', { seed });
    assert.equal(failure?.stack, undefined, `quorate simulate --recipe transact --seed ${seed}`);
  }
});

/** Runs enough seeds of the client's routes to find their mutants. `ROUTE_SEEDS=1000` runs more. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runRoutes } from './runs/routes.js';

test('writes stay in order when they are rerouted away from a deposed or partitioned leader', async () => {
  for (let seed = 1; seed <= Number(process.env['ROUTE_SEEDS'] ?? 100); seed++) {
    const { failure } = await runRoutes({ seed });
    assert.equal(failure?.stack, undefined, `seed ${seed}`);
  }
});

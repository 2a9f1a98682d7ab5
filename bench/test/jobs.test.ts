/** Tests the warm-up of the comparison with Redis. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { steadyRate } from '../jobs/rows.js';

test('a row is measured in the run after its rate has stopped rising, or after eight runs', async () => {
  assert.equal(await steadyRate((turn) => Promise.resolve([10, 20, 30, 31, 29, 99][turn] ?? 0)), 29);
  assert.equal(await steadyRate((turn) => Promise.resolve(2 ** turn)), 256);
});

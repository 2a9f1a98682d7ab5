/**
 * Runs backups under an operator who makes mistakes (test/runs/operator). TEST_RUNS=N runs that many seeds, from
 * TEST_SEED on.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runOperator } from './runs/operator/run.js';

const RUNS = process.env['TEST_RUNS'];
const FIRST = Number(process.env['TEST_SEED'] ?? 1);
/**
 * These seeds prune, and find the mutants of mutants/recovery/backups.ts. The totals of fewer seeds would depend on
 * luck.
 */
const USUAL = [...Array.from({ length: 20 }, (_, at) => at + 1), 23, 28];
const SEEDS = RUNS === undefined ? USUAL : Array.from({ length: Number(RUNS) }, (_, at) => FIRST + at);

test('every listed restore point can be restored correctly after random operator actions', async (t) => {
  const sum = { given: 0, refused: 0, kept: 0, pruned: 0 };
  for (const seed of SEEDS) {
    const { failure, counts } = await runOperator(seed);
    if (failure !== undefined) {
      assert.fail(`seed ${seed}:\n${(await runOperator(seed, 200)).lines.join('\n')}\n${failure.stack}`);
    }
    for (const name of ['given', 'refused', 'kept', 'pruned'] as const) sum[name] += counts[name];
  }
  t.diagnostic(JSON.stringify(sum));
  assert.ok(sum.given > sum.refused, 'most restores and undos succeed');
  assert.ok(sum.kept > SEEDS.length && sum.pruned > 0, 'reports are checked, and timelines are pruned');
});

test('the same seed reproduces the same run', async () => {
  assert.equal((await runOperator(1)).hash, (await runOperator(1)).hash);
});

// Most restores of these runs are rightly refused, so they do not count for the totals above.
test('backups remain correct in scenarios with partial encryption or an unmounted backup volume', async () => {
  for (const seed of [51, 425, 1104, 1123, 1810]) {
    assert.equal((await runOperator(seed, 0)).failure?.message, undefined);
  }
});

/** Runs a host that replaces containers (test/runs/handover.ts). TEST_RUNS=N runs that many seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runHandovers } from './runs/handover.js';

const SEEDS = Array.from({ length: Number(process.env['TEST_RUNS'] ?? 60) }, (_, at) => at + 1);

test('a backup has one owner, whatever the host does to its instances', async () => {
  const sum = { owners: 0, lostRaces: 0, replaced: 0 };
  for (const seed of SEEDS) {
    const { failure, counts } = await runHandovers(seed);
    if (failure !== undefined) {
      assert.fail(`seed ${seed}:\n${(await runHandovers(seed, 120)).lines.join('\n')}\n${failure.stack}`);
    }
    for (const name of ['owners', 'lostRaces', 'replaced'] as const) sum[name] += counts[name];
  }
  assert.ok(sum.owners > 2 * SEEDS.length && sum.lostRaces > 0 && sum.replaced > 0, JSON.stringify(sum));
});

test('the runs notice an instance that serves after a freeze without a look at the bucket', async () => {
  for (const seed of SEEDS) {
    const { failure } = await runHandovers(
      seed,
      0,
      (owner) => void Object.defineProperty(owner, 'mustLook', { value: false }),
    );
    if (failure !== undefined) return assert.match(failure.message, /serves after its successor/);
  }
  assert.fail('no run has failed');
});

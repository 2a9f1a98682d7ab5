/** Runs a store that lives in a bucket (test/runs/in-bucket.ts). TEST_RUNS=N runs that many seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type PlantBug, runInBucket } from './runs/in-bucket.js';

const SEEDS = Array.from({ length: Number(process.env['TEST_RUNS'] ?? 24) }, (_, at) => at + 1);

test('a store in a bucket is linearizable across takeovers, whatever the host and the bucket do', async (t) => {
  const sum = { owners: 0, replaced: 0, acknowledged: 0, unknown: 0 };
  for (const seed of SEEDS) {
    const { failure, counts } = await runInBucket(seed);
    if (failure !== undefined) {
      assert.fail(`seed ${seed}:\n${(await runInBucket(seed, 120)).lines.join('\n')}\n${failure.stack}`);
    }
    for (const name of Object.keys(sum) as (keyof typeof sum)[]) sum[name] += counts[name];
  }
  t.diagnostic(JSON.stringify(sum));
  assert.ok(sum.owners > 2 * SEEDS.length && sum.replaced > 0 && sum.unknown > 0, JSON.stringify(sum));
});

const BUGS: Readonly<Record<string, PlantBug>> = {
  'commits before the bucket has the entry': (_, { replica }) => {
    Object.defineProperty(replica.persistence.gate, 'has', { value: () => true });
  },
  'serves without a recent look': (owner) => void Object.defineProperty(owner, 'mustLook', { value: false }),
};

for (const [name, plantBug] of Object.entries(BUGS)) {
  test(`the runs notice an instance that ${name}`, async () => {
    for (const seed of SEEDS) {
      const { failure } = await runInBucket(seed, 0, plantBug);
      if (failure !== undefined) return assert.match(failure.message, /^(?:linearizability|stale revision):/);
    }
    assert.fail('no run has failed');
  });
}

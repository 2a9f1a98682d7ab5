/** Tests that stalled readers and maintenance neither stop writes nor exhaust the memory, while faults are injected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MemoryRunResult, QUOTA_BYTES, runWithQuota } from './runs/swarm/memory-run.js';

const SEEDS = [1, 3, 5];
const FRESH_SEED = Number(process.env['TEST_FRESH_SEED'] ?? Date.now() % 1_000_000_000);

function passed(seed: number, hasBursts = false): MemoryRunResult {
  const result = runWithQuota(seed, hasBursts);
  assert.equal(result.failure, undefined, `seed ${seed}: ${result.failure?.message}`);
  return result;
}

test('[K6] reading a small data set never causes a NOSPACE alarm or unbounded memory use', () => {
  const results = SEEDS.map((seed) => passed(seed));
  // The runs must write the quota many times over and end readers, or the test would prove nothing.
  const isTelling = results.some(
    ({ writtenBytes, endedReaders }) => writtenBytes > 8 * QUOTA_BYTES && endedReaders > 10,
  );
  assert.ok(isTelling, JSON.stringify(results));
});

test('[K6] the quota rejects writes when a burst of small requests generates too much data', () => {
  const results = [2, 3].map((seed) => passed(seed, true));
  assert.ok(
    results.some(({ refusedWrites }) => refusedWrites > 0),
    JSON.stringify(results),
  );
});

test(`a run with a new seed (${FRESH_SEED}) stays within the memory limits`, () => void passed(FRESH_SEED));

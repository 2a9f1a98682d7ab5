/**
 * Tests that pending calls end once a majority is healed. TEST_SEED chooses the first seed, and TEST_RUNS their number.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runLiveness } from './runs/swarm/liveness-run.js';

const FIRST_SEED = Number(process.env['TEST_SEED'] ?? 1);
const RUNS = Number(process.env['TEST_RUNS'] ?? 20);
const TIMELINE_LINES = 400;
/**
 * Seeds with a failed transfer, lost requests, an unreachable leader, a read that awaits entries, and a snapshot beside
 * a frozen member.
 */
const RARE_SEEDS = [44, 86, 94, 211, 560, 594, 1800, 1929];

test('pending calls complete on an otherwise idle cluster once quorum is restored', (t) => {
  let [calls, longest] = [0, 0];
  const seeds = new Set([...Array.from({ length: RUNS }, (_, at) => FIRST_SEED + at), ...RARE_SEEDS]);
  for (const seed of seeds) {
    const { failure, pending, elections } = runLiveness(seed);
    if (failure !== undefined) {
      assert.fail(`seed ${seed}: ${failure.message}\n${runLiveness(seed, TIMELINE_LINES).lines.join('\n')}`);
    }
    calls += pending;
    longest = Math.max(longest, elections);
  }
  t.diagnostic(`${seeds.size} seeds: ${calls} pending calls ended within ${longest.toFixed(1)} election timeouts`);
});

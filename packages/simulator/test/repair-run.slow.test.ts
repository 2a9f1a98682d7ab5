/**
 * Tests that an operator's work beside one damaged member never makes a repair replace a sound state.
 * TEST_REPAIR_SEEDS runs more seeds.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RepairRunResult, runRepairs } from './runs/swarm/repair-run.js';

const SEEDS = Number(process.env['TEST_REPAIR_SEEDS'] ?? 20);
const TIMELINE_LINES = 200;

test('[V5] repair never overwrites healthy data when a single member is corrupted', (t) => {
  const totals: Record<keyof RepairRunResult['counts'], number> = { damagedCopies: 0, repairs: 0, disarms: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure, counts } = runRepairs(seed);
    if (failure !== undefined) {
      assert.fail(`seed ${seed}: ${failure.message}\n${runRepairs(seed, TIMELINE_LINES).lines.join('\n')}`);
    }
    for (const name of ['damagedCopies', 'repairs', 'disarms'] as const) totals[name] += counts[name];
  }
  t.diagnostic(`${SEEDS} seeds: ${JSON.stringify(totals)}`);
  // The runs must spread the damage, repair members and raise alarms, or the test would prove nothing.
  assert.ok(Math.min(...Object.values(totals)) > 0, JSON.stringify(totals));
});

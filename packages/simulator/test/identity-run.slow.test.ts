/** Runs deployments whose members leave, return, are wiped, restored or forced (test/runs/swarm/identity-run.ts). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runIdentities } from './runs/swarm/identity-run.js';

const SEEDS = 25;

test('[M9] membership changes, disk wipes and restores never leave two clusters ready at the same time', () => {
  const split = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { failure, episode, histories } = runIdentities(seed);
    if (failure !== undefined) {
      assert.fail(`seed ${seed}:\n${runIdentities(seed, 60).lines.join('\n')}\n${failure.stack}`);
    }
    if (histories > 1) split.add(episode);
  }
  assert.deepEqual([...split].toSorted(), ['force', 'restore-each', 'restore-twice', 'wipe']);
});

test('the same seed reproduces the same run', () => {
  assert.deepEqual(runIdentities(1, 1000), runIdentities(1, 1000));
});

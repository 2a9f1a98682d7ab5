/** Runs deployments whose members leave, return, are wiped, restored or forced (test/runs/swarm/identity-run.ts). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runIdentities } from './runs/swarm/identity-run.js';

/** Every fifth seed wipes disks. Only a few of those tempt a member to bootstrap, so they get more runs. */
const SEEDS = Array.from({ length: 120 }, (_, at) => at + 1).filter((seed) => seed <= 25 || seed % 5 === 1);

test('[M9] membership changes, disk wipes and restores never leave two clusters ready at the same time', () => {
  const split = new Set<string>();
  for (const seed of SEEDS) {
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

/**
 * Tests progress on slow disks and narrow links. TEST_SEED chooses the first seed, and TEST_RUNS the number of seeds of
 * each kind.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runSlow, SLOW_KINDS, type SlowKind } from './runs/swarm/slow-run.js';

const FIRST_SEED = Number(process.env['TEST_SEED'] ?? 1);
const RUNS = Number(process.env['TEST_RUNS'] ?? 6);
const TIMELINE_LINES = 400;
const TITLES: Readonly<Record<SlowKind, string>> = {
  'equal disks': '[C6] members with equally slow disks serve requests, keep their leader, and replace a dead one',
  'mixed disks': 'members with slow and fast disks elect a stable leader',
  log: 'the log is sent only once over a low-bandwidth link',
  snapshot: 'a snapshot is sent only once over a low-bandwidth link',
  'hung leader': 'the leader is replaced quickly if only its disk hangs',
  'long trouble': 'a leader is elected soon after a minute of lost messages or stalled disks',
};

for (const kind of SLOW_KINDS) {
  test(TITLES[kind], (t) => {
    let worst = 0;
    for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed += 1) {
      const { failure, figure } = runSlow({ seed, kind });
      if (failure !== undefined) {
        const { lines } = runSlow({ seed, kind, linesMax: TIMELINE_LINES });
        assert.fail(`seed ${seed}: ${failure.message}\n${lines.join('\n')}`);
      }
      worst = Math.max(worst, figure);
    }
    t.diagnostic(`the worst figure of ${RUNS} seeds is ${worst.toFixed(2)}`);
  });
}

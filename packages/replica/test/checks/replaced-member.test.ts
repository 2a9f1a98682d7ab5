/** Tests that a check which missed a member does not stay a problem after that member's replacement. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CHECK_INTERVAL_MS, isCheckDue } from '../../src/checks/schedule.js';

test('an incomplete consistency check is repeated as soon as the missing member is replaced', () => {
  const last = { result: 'not-checked', members: [{ id: 1 }], dateMs: 0, clusterVersion: 7, witnesses: 2 };
  const situation = {
    intervalMs: CHECK_INTERVAL_MS,
    dateMs: 1,
    runningMs: 1,
    clusterVersion: 7,
    areAllMembersReady: () => true,
  };
  const due = [true, false].map((isMember) => isCheckDue(last as never, { ...situation, isMember: () => isMember }));
  assert.deepEqual(due, [false, true]);
});

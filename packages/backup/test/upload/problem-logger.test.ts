import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProblemLogger } from '../../src/upload/problem-logger.js';

test('a backup that keeps failing is reported once a day', () => {
  let hour = 0;
  const reportedAt: number[] = [];
  const io = { clock: { nowMs: () => hour * 3_600_000 }, trace: { event: () => void reportedAt.push(hour) } };
  const logger = new ProblemLogger(io, 60_000);
  for (; hour < 72; hour += 1) logger.update({ state: 'failing', problem: 'access denied', warning: undefined });
  assert.deepEqual(reportedAt, [0, 24, 48]);
});

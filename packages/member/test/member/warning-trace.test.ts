/** Tests the warnings of an embedded store that has no trace. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { removedFailure } from '@quorate/replica';
import { warningTrace } from '../../src/member/warning-trace.js';

test('an unreachable member causes a warning after five minutes, and then daily', (t) => {
  let minute = 0;
  const warnedAt: number[] = [];
  t.mock.method(process, 'emitWarning', () => void warnedAt.push(minute));
  const trace = warningTrace({ nowMs: () => minute * 60_000 });
  const link = { peer: 2, channel: 'control', address: 'b:1' } as const;

  for (; minute < 2_000; minute++) {
    if (minute === 4) trace.event('network.connected', link);
    else trace.event('network.dial-failed', { ...link, reason: 'refused', dropped: 0 });
  }
  assert.deepEqual(warnedAt, [10, 10 + 23 * 60]);
});

test('a member emits a warning when it halts, unless it was removed from the cluster', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const trace = warningTrace({ nowMs: () => 0 });
  for (const reason of [removedFailure.message, 'the disk failed']) trace.event('halted', { reason });
  assert.deepEqual(
    mock.calls.map((call) => call.arguments),
    [['the disk failed', { code: 'QUORATE_MEMBER' }]],
  );
});

test('a leader warns of a stall and of a follower that stores nothing', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const trace = warningTrace({ nowMs: () => 0 });
  trace.event('commit-stalled', { waitedMs: 60_000 });
  for (let again = 0; again < 2; again++) trace.event('follower-stuck', { name: 'b' });
  assert.deepEqual(
    mock.calls.map((call) => String(call.arguments[0]).split(':')[0]),
    [
      'no write has committed for a minute, although a majority responds',
      'the member b responds, but stores no writes',
    ],
  );
});

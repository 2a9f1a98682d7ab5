/** etcd's flags for corruption checks set the comparison of the members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readArguments } from '../../src/etcd-command/arguments.js';
import { type EtcdCommandPlan, planServer } from '../../src/etcd-command/plan.js';

const HOUR_MS = 3_600_000;

function plan(line: string, env: Readonly<Record<string, string>> = {}): EtcdCommandPlan {
  const read = readArguments(line.split(' ').filter(Boolean), env);
  assert.ok(read.kind === 'values', JSON.stringify(read));
  return planServer(read.values, () => false, env);
}

for (const [line, intervalMs, isAtStart, env] of [
  ['', HOUR_MS, false],
  ['--corrupt-check-time=0s', HOUR_MS, false],
  ['--corrupt-check-time=10m', 600_000, false, { QUORATE_CHECK_INTERVAL: '2h' }],
  ['--experimental-corrupt-check-time=240m', 4 * HOUR_MS, false],
  ['--experimental-initial-corrupt-check=true', HOUR_MS, true],
  ['--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true', 60_000, true],
  ['--feature-gates=InitialCorruptCheck=false --experimental-initial-corrupt-check', HOUR_MS, false],
  ['--compact-hash-check-time=5m', HOUR_MS, false],
  ['--experimental-compact-hash-check-enabled --experimental-compact-hash-check-time=5m', 300_000, false],
  ['--feature-gates=CompactHashCheck=true --compact-hash-check-time=5m --corrupt-check-time=2m', 120_000, false],
  ['', 0, true, { QUORATE_CHECK_INTERVAL: '0', QUORATE_CHECK_AT_START: 'true' }],
] as const) {
  test(`"${line}" with environment ${JSON.stringify(env ?? {})} sets the corruption check interval to ${intervalMs} ms`, () => {
    const made = plan(line, env);
    assert.ok(made.ok, JSON.stringify(made));
    assert.deepEqual(
      [made.config.checkIntervalMs, made.config.checkAtStart, made.warnings],
      [intervalMs, isAtStart, []],
    );
  });
}

test('an unsupported feature gate causes a warning, and a non-boolean gate value is rejected', () => {
  assert.match(plan('--feature-gates=LeaseCheckpoint=true').warnings.join(), /LeaseCheckpoint=true is ignored/);
  const made = plan('--feature-gates=InitialCorruptCheck=maybe');
  assert.match(made.ok ? '' : made.errors.join(), /InitialCorruptCheck=maybe: expected/);
});

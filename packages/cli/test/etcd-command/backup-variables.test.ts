/** quorate-etcd takes the settings of continuous backup from the environment. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberOptions } from '@quorate/server/config';
import { readArguments } from '../../src/etcd-command/arguments.js';
import { type EtcdCommandPlan, planServer } from '../../src/etcd-command/plan.js';

function plan(env: Readonly<Record<string, string>>): EtcdCommandPlan {
  const read = readArguments([], env);
  assert.ok(read.kind === 'values');
  return planServer(read.values, () => false, env);
}

test('the variables reach the member', () => {
  const planned = plan({ QUORATE_BACKUP_URL: 'file:///backups', QUORATE_BACKUP_KEEP: '2d' });
  assert.ok(planned.ok);
  const expected = { url: 'file:///backups', keepMs: 172_800_000, intervalMs: 1_000, s3: {} };
  assert.deepEqual(memberOptions(planned.config).backup, expected);
});

test('wrong variables are refused, without their values', () => {
  const planned = plan({
    QUORATE_BACKUP_URL: 's3://user:secret@bucket',
    QUORATE_BACKUP_S3_SESSION_TOKEN: 'token',
    QUORATE_BACKUP_S3_SESSION_TOKEN_FILE: 'file',
  });
  assert.deepEqual(planned.ok || planned.errors, [
    'QUORATE_BACKUP_URL: allowed is s3://bucket/prefix or file:///directory, without a password or a query',
    'QUORATE_BACKUP_S3_SESSION_TOKEN_FILE: QUORATE_BACKUP_S3_SESSION_TOKEN is set too; set only one of the two',
  ]);
});

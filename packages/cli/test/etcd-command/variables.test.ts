/** quorate-etcd takes Quorate's own settings from the environment, as their table says. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberOptions, settingKeys, settings } from '@quorate/server/config';
import { readArguments } from '../../src/etcd-command/arguments.js';
import { flagsByName } from '../../src/etcd-command/flags.js';
import { type EtcdCommandPlan, planServer } from '../../src/etcd-command/plan.js';

function plan(env: Readonly<Record<string, string>>): EtcdCommandPlan {
  const read = readArguments([], env);
  assert.ok(read.kind === 'values');
  return planServer(read.values, () => false, env);
}

test('quorate-etcd passes QUORATE_BACKUP_* variables to the member', () => {
  const planned = plan({
    QUORATE_BACKUP_URL: 'file:///backups',
    QUORATE_BACKUP_KEY_FILE: 'key',
    QUORATE_BACKUP_KEEP: '2d',
  });
  assert.ok(planned.ok);
  const expected = { url: 'file:///backups', keyFile: 'key', keepMs: 172_800_000, intervalMs: 1_000, s3: {} };
  assert.deepEqual(memberOptions(planned.config).backup, expected);
});

test('invalid environment variables are rejected without revealing their values', () => {
  const planned = plan({
    QUORATE_BACKUP_URL: 's3://user:secret@bucket',
    QUORATE_BACKUP_S3_SESSION_TOKEN: 'token',
    QUORATE_BACKUP_S3_SESSION_TOKEN_FILE: 'file',
  });
  assert.deepEqual(planned.ok || planned.errors, [
    'QUORATE_BACKUP_URL (environment): invalid value; allowed: s3://bucket/prefix or file:///directory, without a password or a query, or none',
    'QUORATE_BACKUP_S3_SESSION_TOKEN_FILE (environment): QUORATE_BACKUP_S3_SESSION_TOKEN is also set (environment); set only one of the two',
  ]);
});

test('quorate-etcd handles every QUORATE_* variable as declared in the settings table', () => {
  for (const key of settingKeys) {
    const { name, etcd } = settings[key];
    const planned = plan({ [name]: 'no\nvalue' });
    const errors = planned.ok ? '' : planned.errors.join();
    if (etcd === undefined) assert.ok(errors.startsWith(`${name} (environment): invalid value`), name);
    else if (etcd === 'refused') assert.ok(errors.startsWith(`${name} is supported only by`), name);
    else assert.ok(planned.ok && (etcd === 'ignored' || flagsByName.get(etcd.slice(2))?.support === 'supported'), name);
  }
});

test('environment values are used verbatim, and an empty secret is treated as unset', () => {
  const planned = plan({ QUORATE_UI_NAME: 'zone #2', QUORATE_BACKUP_S3_SESSION_TOKEN: '' });
  assert.equal(planned.ok && planned.config.uiName, 'zone #2');
});

test('an invalid --host-whitelist causes a warning', () => {
  const planned = plan({ ETCD_HOST_WHITELIST: 'https://store.example' });
  assert.match(planned.ok ? planned.warnings.join() : '', /host-whitelist.* has an invalid value/);
});

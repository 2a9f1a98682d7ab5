/** Tests the settings of continuous backup, and how the backup's status is shown. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UPLOAD_LIMITS } from '@quorate/backup';
import type { BackupStatus } from '@quorate/member';
import { memberSettings } from '@quorate/member/starting';
import { backupProblems, backupSummary } from '../../src/common/backup-problems.js';
import { type ConfigResult, parseConfig } from '../../src/config/parse.js';
import { configTable } from '../../src/config/print.js';
import { memberOptions } from '../../src/config/settings.js';
import { BACKUP_ROWS } from '../../src/metrics/backup.js';

const MEMBER = {
  SERVER_ADDRESS: 'localhost:8888',
  SERVICE_RAFT_LEADER: 'true',
  SERVICE_RAFT_STORE_DIR: 'data',
  SERVICE_RAFT_ADDR: 'localhost:21001',
  SERVICE_RAFT_NODE_ID: 'one',
  SERVICE_KEY_MAX_LEN: '100',
  SERVICE_VAL_MAX_LEN: '200',
  SERVICE_MAX_MAP_SIZE: '1000',
};
const S3 = { QUORATE_BACKUP_URL: 's3://bucket/prefix', QUORATE_BACKUP_KEY_FILE: 'none' };

function parse(env: Readonly<Record<string, string>>): ConfigResult {
  return parseConfig({
    flags: {},
    env: { ...MEMBER, ...env },
    readFile: (path) => (path === 'secret' ? 'hush\n' : undefined),
  });
}

function problemsOf(env: Readonly<Record<string, string>>): string {
  const result = parse(env);
  return result.ok ? `warned: ${result.warnings.join()}` : result.errors.join();
}

test('backup settings are converted to the `backup` option of open()', () => {
  const result = parse({
    ...S3,
    QUORATE_BACKUP_S3_ACCESS_KEY_ID: 'id',
    QUORATE_BACKUP_S3_SECRET_ACCESS_KEY_FILE: 'secret',
  });
  assert.ok(result.ok);
  const { keepMs, intervalMs } = UPLOAD_LIMITS;
  assert.deepEqual(memberSettings({ dir: 'data', ...memberOptions(result.config) }).backup, {
    url: 's3://bucket/prefix',
    keyFile: 'none',
    keepMs,
    intervalMs,
    s3: { accessKeyId: 'id', secretAccessKey: 'hush' },
  });
  assert.match(configTable(result.entries), /^QUORATE_BACKUP_KEEP +7d /m);
  assert.doesNotMatch(configTable(result.entries), /hush/);
});

test('QUORATE_BACKUP_KEEP accepts days as well as other duration units', () => {
  const keepMs = ['30d', '36h', '0d', '1.5d'].map((QUORATE_BACKUP_KEEP) => {
    const result = parse({ ...S3, QUORATE_BACKUP_KEEP });
    return result.ok && result.config.backupKeepMs;
  });
  assert.deepEqual(keepMs, [30 * 86_400_000, 36 * 3_600_000, false, 36 * 3_600_000]);
});

test('QUORATE_HISTORY_KEEP accepts a duration in days', () => {
  const result = parse({ QUORATE_HISTORY_KEEP: '7d12h' });
  assert.equal(result.ok && result.config.historyRetentionMs, 7.5 * 86_400_000);
});

test('invalid or incomplete backup settings are rejected', () => {
  assert.match(problemsOf({ QUORATE_BACKUP_URL: 's3://bucket' }), /^a backup requires QUORATE_BACKUP_KEY_FILE/);
  assert.match(problemsOf({ QUORATE_BACKUP_URL: '/backups' }), /^QUORATE_BACKUP_URL.*file:\/\/\/directory/);
  assert.match(problemsOf({ ...S3, QUORATE_BACKUP_S3_ACCESS_KEY_ID: 'id' }), /^set both/);
  assert.match(problemsOf({ QUORATE_BACKUP_KEY_FILE: 'key' }), /^the backup settings lack QUORATE_BACKUP_URL/);
  assert.match(
    problemsOf({ QUORATE_BUCKET_KEY: 'ab'.repeat(32) }),
    /^QUORATE_BUCKET_KEY is set, but neither QUORATE_BUCKET/,
  );
  const directory = { QUORATE_BACKUP_URL: 'file:///backups' };
  assert.match(problemsOf(directory), /^a backup requires QUORATE_BACKUP_KEY_FILE/);
  assert.equal(problemsOf({ ...directory, QUORATE_BACKUP_KEY_FILE: 'none' }), 'warned: ');
});

test('QUORATE_BACKUP_URL=none turns the other backup settings off, but contradicts a restore', () => {
  const none = { QUORATE_BACKUP_URL: 'none', QUORATE_BACKUP_KEY_FILE: 'key' };
  const result = parse(none);
  assert.equal(result.ok && memberOptions(result.config).backup, 'none');
  assert.match(problemsOf({ ...none, QUORATE_RESTORE: 'required' }), /requires QUORATE_BACKUP_URL/);
});

test('a secret passed in a URL or path setting is rejected without being echoed', () => {
  for (const [name, value] of [
    ['QUORATE_BACKUP_URL', 's3://id:hush@bucket/prefix'],
    ['QUORATE_BACKUP_URL', 's3://bucket/prefix?secret=hush'],
    ['QUORATE_BACKUP_S3_ENDPOINT', 'https://id:hush@s3.example.org'],
    ['QUORATE_BACKUP_S3_ACCESS_KEY_ID', 'id hush'],
    ['QUORATE_BACKUP_S3_CREDENTIALS_FILE', '[default]\naws_secret_access_key = hush'],
    ['QUORATE_BACKUP_KEY_FILE', 'ab'.repeat(32)],
    ['QUORATE_BACKUP_KEY_FILE', `${'hush'.repeat(10)}abc=`],
  ] as const) {
    const problems = problemsOf({ ...S3, [name]: value });
    assert.ok(problems.startsWith(`${name} (environment): invalid value`), problems);
    assert.doesNotMatch(problems, /hush|abab/);
  }
});

const FAILING: BackupStatus = {
  url: 's3://bucket',
  state: 'failing',
  problem: 'access is denied',
  uploadedIndex: 5,
  pendingMs: 61_500,
  earliestMs: Date.UTC(2030, 0, 1),
  uploads: 3,
  uploadedBytes: 400,
  errors: 9,
  gaps: 0,
};

test('a backup failure is listed only once when several members report it', () => {
  const views = [
    { name: 'a', role: 'follower', backup: { ...FAILING, pendingMs: 1 } },
    { name: 'b', role: 'leader', backup: FAILING },
    { name: 'c', role: 'follower' },
  ] as const;
  assert.deepEqual(
    backupProblems(views).map(({ title }) => title),
    ['backup to s3://bucket is failing', 'no backup settings at c'],
  );
  assert.equal(
    backupSummary(views),
    'backup to s3://bucket: 62 s of writes wait, restorable from 2030-01-01T00:00:00Z, never verified',
  );
  assert.deepEqual([backupProblems(views.slice(2)), backupSummary(views.slice(2))], [[], undefined]);
});

test('the backup summary does not say "all writes are uploaded" while the backup is still starting', () => {
  const { problem: _problem, ...rest } = FAILING;
  assert.equal(
    backupSummary([{ name: 'a', role: 'leader', backup: { ...rest, state: 'starting', pendingMs: 0 } }]),
    'backup to s3://bucket: starting, restorable from 2030-01-01T00:00:00Z, never verified',
  );
});

test('backup metrics use seconds and report an unknown time as 0', () => {
  const values = new Map(BACKUP_ROWS.map(([name, , , read]) => [name, read(FAILING)]));
  const names = ['pending_seconds', 'healthy', 'earliest_timestamp_seconds', 'verified_timestamp_seconds'];
  assert.deepEqual(
    names.map((name) => values.get(`quorate_backup_${name}`)),
    [61.5, 0, 1_893_456_000, 0],
  );
});

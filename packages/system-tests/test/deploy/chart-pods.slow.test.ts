/** Runs the chart's pods and jobs through monitoring, backups and restores, plain or with TLS and users. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { STEADY_ELECTION_MS, shortLived } from '@quorate/testkit';
import { expectStatus } from '../common/support.js';
import { CHOSEN_MODES, callerWith } from './callers.js';
import { type Installed, withRelease } from './installed.js';
import { ON_LINUX } from './places.js';
import type { Pods } from './pods.js';
import { VALUES } from './release.js';
import { CHART, DEPLOY, Tool } from './tools.js';

/**
 * Makes the cluster remove absent members after five seconds. The chart's default, ten minutes, is too long for a test.
 */
const SOONER = ['--set', 'scaleDown.removeAbsentAfter=5s'];
/** Keeps the leader through a stall, because each call is made only once. */
const STEADY = ['--set', `extraEnvVars[0].name=QUORATE_ELECTION_TIMEOUT,extraEnvVars[0].value=${STEADY_ELECTION_MS}ms`];
/** Only a member with an audit log has that log's metric. */
const AUDITED = ['--set', 'extraArgs[0]=--audit-log=stderr'];
const BACKUPS = ['--set', 'backup.enabled=true,backup.keep=2'];
const CONTINUOUS = [
  '--set',
  'continuousBackup.url=file:///archive,continuousBackup.existingClaim=archive,continuousBackup.keySecret=keys',
];
const RESTORE = readFileSync(path.join(DEPLOY, 'restore.yaml'), 'utf8');

async function put(pods: Pods, pod: string, key: string): Promise<void> {
  expectStatus(await pods.cluster.member(pod).call({ method: 'PUT', path: `/key/${key}`, body: { value: 'x' } }), 201);
}

async function expectKey(pods: Pods, pod: string, key: string): Promise<void> {
  expectStatus(await pods.cluster.member(pod).call({ method: 'GET', path: `/key/${key}` }), 200);
}

async function removesAbsentPod({ pods }: Installed): Promise<void> {
  await pods.scale(4);
  await pods.settle();
  // A container that is not running has no preStop hook.
  pods.kill('quorate-3', { losesVolume: false, staysAway: true });
  await pods.cluster.member('quorate-3').exited;
  await pods.scale(3);
  await pods.settle();
}

async function restoresScheduledBackup({ pods, release }: Installed): Promise<void> {
  await put(pods, 'quorate-0', 'saved');
  const folder = pods.claim('quorate-backup');
  mkdirSync(folder);
  for (const day of ['01', '02']) writeFileSync(path.join(folder, `quorate-2026-01-${day}T00-00-00.db`), '');
  await pods.run('backup', release.get('CronJob', 'quorate-backup').spec.jobTemplate.spec.template.spec);
  const [old, saved = ''] = readdirSync(folder).toSorted();
  assert.equal(old, 'quorate-2026-01-02T00-00-00.db');

  await put(pods, 'quorate-0', 'unsaved');
  const before = (await pods.cluster.member('quorate-0').status())?.revision ?? Infinity;

  const claims = pods.names.map((name) => `data-${name}`);
  await pods.scale(0);
  for (const claim of claims) pods.deleteClaim(claim);
  release.apply(RESTORE.replace(/(?<=\/backup\/).*/, saved));
  await pods.run('restore', release.get('Pod', 'quorate-restore').spec);
  await pods.scale(3);
  await pods.settle();
  await expectKey(pods, 'quorate-2', 'saved');
  const after = (await pods.cluster.member('quorate-2').status())?.revision ?? 0;
  assert.ok(after > before, `the revision, and so the fencing tokens, went from ${before} back to ${after}`);
}

/** Runs deploy/restore.yaml on a file that the last pod with data has saved. */
async function restoresFromSurvivor({ pods, release }: Installed): Promise<void> {
  await put(pods, 'quorate-2', 'survived');
  await pods.cluster.waitConverged();
  for (const name of ['quorate-0', 'quorate-1']) pods.kill(name, { losesVolume: true, staysAway: true });
  const survivor = pods.cluster.member('quorate-2');
  await pods.cluster.waitFor(async () => (await survivor.status())?.leaderId === 0, 'the survivor has no leader');
  await pods.exec('quorate-2', 'quorate', 'snapshot', 'save', '--stale', '/data/survivor.db');
  await pods.restart('quorate-2');
  const { startupProbe } = release.get('StatefulSet', 'quorate').spec.template.spec.containers[0];
  await pods.cluster.waitFor(async () => {
    const answer = await callerWith({})({
      address: survivor.address,
      method: 'GET',
      path: startupProbe?.httpGet.path ?? '',
    });
    return answer.kind === 'answer' && answer.status === 200;
  }, 'the survivor passes its startup probe without a majority');
  await pods.scale(0);
  for (const claim of ['data-quorate-0', 'data-quorate-1']) pods.deleteClaim(claim);
  release.apply(RESTORE.replace(/(?<=\/backup\/).*/, 'survivor.db').replace(': quorate-backup', ': data-quorate-2'));
  await pods.run('restore', release.get('Pod', 'quorate-restore').spec);
  pods.deleteClaim('data-quorate-2');
  await pods.scale(3);
  await pods.settle();
  await expectKey(pods, 'quorate-1', 'survived');
}

async function scrape(pods: Pods): Promise<string> {
  // Prometheus has neither a certificate nor a user.
  const { address } = pods.cluster.member('quorate-0');
  const answer = await callerWith({})({ address, method: 'GET', path: '/metrics' });
  return answer.kind === 'answer' ? answer.body : '';
}

/** Checks either the metrics of continuous backup, which only a member with a backup has, or all others. */
async function servesMetrics({ pods }: Installed, isOfBackup: boolean): Promise<void> {
  const served = await scrape(pods);
  const asked = ['alerts.yaml', 'dashboard.json']
    .map((file) => readFileSync(path.join(CHART, 'files', file), 'utf8'))
    .flatMap((text) => text.match(/\b(?:etcd|grpc|nodejs|process|quorate)_\w+(?=\{)/g) ?? [])
    .filter((name) => name.startsWith('quorate_backup_') === isOfBackup);
  assert.ok(asked.length > 3);
  const missing = asked.filter((name) => !served.includes(`# TYPE ${name.replace(/_(?:bucket|sum|count)$/, '')} `));
  assert.deepEqual(missing, []);
}

/** Follows "Issue and revoke a client certificate" of the chart's README. */
async function revokesCertificate({ pods, release, upgrade }: Installed): Promise<void> {
  const dir = path.join(pods.cluster.folder, 'certificates');
  const [node = '', ...words] = shortLived('quorate');
  mkdirSync(dir);
  for (const [file, text] of Object.entries(release.secret('quorate-ca'))) writeFileSync(path.join(dir, file), text);
  await new Tool(node).run(...words, 'certificates', '--dir', dir, '--client', 'alice');
  const [ca, cert, key] = ['ca.crt', 'alice.crt', 'alice.key'].map((file) => readFileSync(path.join(dir, file)));
  const alice = callerWith({ ...pods.credentials, tls: { ca, cert, key } });
  const answers = async (): Promise<boolean[]> => {
    const calls = pods.cluster.addresses().map((address) => alice({ address, method: 'GET', path: '/cluster/status' }));
    return (await Promise.all(calls)).map((result) => result.kind === 'answer' && result.status === 200);
  };
  assert.deepEqual(await answers(), [true, true, true]);
  await new Tool(node).run(...words, 'certificates', '--dir', dir, '--revoke', 'alice');
  await upgrade('--set-file', `tls.clientRevocationList=${path.join(dir, 'ca.crl')}`);
  assert.deepEqual(await answers(), [false, false, false]);
}

async function survivesEverything(installed: Installed): Promise<void> {
  const { pods, release, upgrade } = installed;
  const awaitMetric = (...lines: readonly string[]): Promise<unknown> =>
    pods.cluster.waitFor(async () => {
      const served = (await scrape(pods)).split('\n');
      return lines.every((line) => served.includes(line));
    }, lines.join(' and '));
  const member = pods.cluster.member('quorate-0');
  await upgrade('--set', 'liveSettings.QUORATE_QUOTA=1500000000');
  await awaitMetric('etcd_server_quota_backend_bytes 1500000000');
  assert.ok(member.isRunning);

  await put(pods, 'quorate-0', 'uploaded');
  await awaitMetric('quorate_backup_healthy 1', 'quorate_backup_pending_seconds 0');
  await servesMetrics(installed, true);
  await pods.run('verify', release.get('CronJob', 'quorate-verify').spec.jobTemplate.spec.template.spec);

  pods.kill('quorate-0', { losesVolume: true });
  await member.exited;
  await pods.settle();
  await expectKey(pods, 'quorate-0', 'uploaded');
}

for (const mode of CHOSEN_MODES) {
  test(`${mode}: a Helm release can be monitored, backed up and restored`, ON_LINUX, (t) =>
    withRelease(t, [...VALUES[mode], ...BACKUPS, ...SOONER, ...STEADY, ...AUDITED], async (installed) => {
      await t.test('pods start on the first attempt and log no configuration warnings', () => {
        const lines = installed.pods.cluster.members.flatMap((member) => member.logLines());
        assert.deepEqual(
          lines.filter((line) => /^--- ended|"source":"settings"/.test(line)),
          [],
        );
      });
      await t.test('every metric used by the alerts and the dashboard is exported', () =>
        servesMetrics(installed, false),
      );
      await t.test('scaling down removes a member even if its pod is not running', () => removesAbsentPod(installed));
      await t.test('the backup job writes a restorable backup and keeps only the configured number of files', () =>
        restoresScheduledBackup(installed),
      );
      await t.test('the last surviving member can be backed up and restored', () => restoresFromSurvivor(installed));
      if (mode !== 'plain') {
        await t.test('a client with a revoked certificate is rejected', () => revokesCertificate(installed));
      }
    }),
  );
}

test(
  'a cluster installed with Helm supports settings reloads, backup verification and disaster recovery',
  ON_LINUX,
  (t) => {
    const keys = Buffer.from(randomBytes(32).toString('hex')).toString('base64');
    const secret = JSON.stringify({ kind: 'Secret', metadata: { name: 'keys' }, data: { keys } });
    return withRelease(t, [...VALUES.plain, '--set', 'replicaCount=1', ...CONTINUOUS], survivesEverything, secret);
  },
);

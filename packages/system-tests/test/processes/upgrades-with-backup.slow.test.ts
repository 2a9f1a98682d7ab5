/** A continuous backup that 0.6.0 began goes on through a rolling upgrade of three members, in a real S3 server. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { openArchive, type RestoreTarget, readCatalog, rebuild } from '@quorate/backup';
import { connect } from '@quorate/client';
import { type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { SKIP_WITHOUT_S3, startS3Server } from '@quorate/testkit/servers/s3';
import { VERSIONS } from '@quorate/transport/wire';
import { Programs } from './programs.js';

const FIRST = '0.6.0';

it('a continuous backup started on 0.6.0 can be restored to points before, during and after an upgrade', {
  skip: SKIP_WITHOUT_S3,
}, async (t) => {
  const cleanUps: (() => unknown)[] = [];
  t.after(async () => {
    for (const cleanUp of cleanUps.toReversed()) await cleanUp();
  });
  const programs = new Programs();
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-upgrade-backup-'));
  cleanUps.push(
    () => programs.remove(),
    () => rmSync(dir, { recursive: true }),
  );
  const keyFile = path.join(dir, 'backup.key');
  writeFileSync(keyFile, randomBytes(32).toString('hex'));
  const server = await startS3Server();
  cleanUps.push(() => server.stop());
  const url = server.url('upgrade');
  const settings = { ...server.env, QUORATE_BACKUP_URL: url, QUORATE_BACKUP_KEY_FILE: keyFile };
  const env = { ...STEADY_ENV, ...settings, QUORATE_BACKUP_INTERVAL: '200ms' };
  const cluster = await programs.cluster([FIRST, FIRST, FIRST], env);
  cleanUps.push(() => cluster.stop());
  for (const member of cluster.members) member.start();
  for (const member of cluster.members) await member.waitReady();
  const endpoints = cluster.members.map(({ address }) => `http://${address}`);
  const store = await connect({ endpoints });
  cleanUps.push(() => store.close());

  /** Each write adds one key. `timeMs` is a whole second between that write and the next. */
  const moments: { readonly revision: number; readonly timeMs: number }[] = [];
  const lead = async (member: ProcessMember): Promise<void> => {
    await cluster.waitFor(async () => {
      if ((await member.status())?.role === 'leader') return true;
      await quorate(['transfer-leadership', member.name], { QUORATE_ENDPOINTS: endpoints.join() });
      return false;
    }, `${member.name} leads`);
  };
  const writeUnder = async (leader: ProcessMember): Promise<void> => {
    await lead(leader);
    const { revision } = await store.kv.put(`step/${moments.length}`, leader.name);
    const timeMs = 1_000 * Math.ceil((Date.now() + 1) / 1_000);
    moments.push({ revision, timeMs });
    const index = await cluster.waitFor(async () => {
      const status = await leader.status();
      return status !== undefined && status.revision >= revision && status.appliedIndex;
    }, 'the write is applied');
    await cluster.waitFor(async () => {
      const backup = (await leader.status())?.backup;
      return backup?.state === 'ok' && backup.uploadedIndex >= index && Date.now() > timeMs;
    }, `${leader.name} has uploaded the write`);
  };
  const upgrade = async (member: ProcessMember): Promise<void> => {
    await member.kill('SIGTERM');
    programs.use(member, 'present');
    member.start();
    await member.waitReady();
  };

  const [one, two, three] = cluster.members as [ProcessMember, ProcessMember, ProcessMember];
  // A later leader recognises the log files by a date entry. The first full backup holds that of its own second, so the
  // first write comes later.
  await cluster.waitFor(async () => ((await one.status())?.backup?.uploadedIndex ?? 0) > 0, 'the first upload');
  const firstSecond = Math.floor(Date.now() / 1_000);
  await cluster.waitFor(async () => Math.floor(Date.now() / 1_000) > firstSecond, 'the next second');
  await writeUnder(one);
  await upgrade(one);
  // Each release continues the other's files.
  await writeUnder(one);
  await writeUnder(two);
  await upgrade(two);
  await writeUnder(three);
  await upgrade(three);
  await cluster.waitFor(async () => (await one.status())?.clusterVersion === VERSIONS.highest, 'the new version');
  await writeUnder(one);

  const archive = await openArchive({ url, keyFile, s3: server.s3 }, { env: {} });
  const { timelines } = await readCatalog(archive);
  assert.deepEqual(
    timelines.map(({ gaps, forks, problems }) => [gaps, forks, problems]),
    [[[], [], []]],
  );
  for (const [at, { revision, timeMs }] of moments.entries()) {
    const targets: RestoreTarget[] = [
      { kind: 'revision', revision },
      { kind: 'time', timeMs },
    ];
    for (const target of targets) {
      const { state } = await rebuild(archive, target);
      assert.deepEqual([state.store.revision, state.store.keyCount], [revision, at + 1], `${target.kind} ${at}`);
    }
  }
  const verified = await quorate(['backup', 'verify', '--all'], settings);
  assert.deepEqual([verified.code, verified.err], [0, '']);
  const latest = await quorate(['backup', 'restore', '--latest', '--dry-run', '--json'], settings);
  assert.equal((JSON.parse(latest.out) as { keys: number }).keys, moments.length);
});

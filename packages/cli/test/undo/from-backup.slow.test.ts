/** Tests an undo that goes further back than the history, with members that back up into directories. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Archive, ContinuousBackup, openArchive, recordAutoBranch, recordUnprovenOrigin } from '@quorate/backup';
import { systemWallClock } from '@quorate/io/node';
import { open } from '@quorate/member';
import { createLog, parseConfig } from '@quorate/server';
import { startServer } from '@quorate/server/running';
import { openWith } from '@quorate/server/startup/defaults';
import { RevisionDates } from '@quorate/state-machine/write/revision-dates';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { type CliResult, quorate } from '@quorate/testkit/servers/command-line';

/** Starts a cluster of one, from the backup `restored` if that is given, and waits for its first full backup. */
async function backedUp(t: TestContext, restored?: { QUORATE_BACKUP_URL: string }) {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-undo-'));
  mkdirSync(path.join(dir, 'bucket'));
  const backup = restored ?? { QUORATE_BACKUP_URL: pathToFileURL(path.join(dir, 'bucket')).href };
  const env = {
    ...backup,
    QUORATE_BACKUP_KEY_FILE: 'none',
    ...(restored && { QUORATE_RESTORE: 'required' }),
    SERVER_ADDRESS: '127.0.0.1:0',
    SERVICE_RAFT_ADDR: `127.0.0.1:${(await freePorts(1))[0]}`,
    SERVICE_RAFT_NODE_ID: 'one',
    SERVICE_RAFT_LEADER: 'true',
    SERVICE_RAFT_STORE_DIR: path.join(dir, 'data'),
  };
  const parsed = parseConfig({ flags: {}, readFile: () => undefined, env });
  assert.ok(parsed.ok, JSON.stringify(parsed));
  const server = await startServer(parsed.config, {
    log: createLog({ level: 'silent', format: 'json' }),
    openMember: openWith(open),
    openStandalone: () => assert.fail('SERVICE_DEBUG is not set'),
  });
  t.after(async () => {
    await server.close();
    rmSync(dir, { recursive: true, force: true });
  });
  const { cluster } = server.member;
  await waitUntil(() => cluster.status().backup?.lastFullMs !== undefined);
  return { address: server.address, backup, cluster, server };
}

/** Waits for the next second to begin, and returns its start. */
async function nextSecond(): Promise<number> {
  const nextMs = 1000 * (Math.floor(Date.now() / 1000) + 1);
  await waitUntil(() => Date.now() >= nextMs);
  return nextMs;
}

test("undo reads from the cluster's backup when the history has been compacted", async (t) => {
  const [{ address, backup, cluster }, other] = await Promise.all([backedUp(t), backedUp(t)]);
  const run = (env: Record<string, string>, ...argv: readonly string[]): Promise<CliResult> =>
    quorate([...argv, '-e', address], env);
  for (const key of ['a/1', 'b']) await run({}, 'put', key, 'old');
  await fetch(`http://${address}/v3/kv/put`, {
    method: 'POST',
    body: JSON.stringify({ key: btoa('a/\xff'), value: btoa('old') }),
  });
  const before = (await run({}, 'export', 'a/')).out;
  const bucket = fileURLToPath(backup['QUORATE_BACKUP_URL'] ?? '');
  const at = (suffix: string): Record<string, string> => ({
    ...backup,
    QUORATE_BACKUP_URL: pathToFileURL(bucket + suffix).href,
  });
  cpSync(bucket, `${bucket}-copy`, { recursive: true, filter: (file) => !file.includes('.incoming/') });
  symlinkSync(bucket, `${bucket}-link`);
  const nextMs = await nextSecond();
  await run({}, 'del', '--prefix', 'a/');
  await run({}, 'put', 'b', 'new');
  await run({}, 'compact');
  const { appliedIndex } = cluster.status();
  await waitUntil(() => (cluster.status().backup?.uploadedIndex ?? 0) >= appliedIndex);
  const undo = ['undo', '--prefix', 'a/', '--at', new Date(nextMs).toISOString(), '--yes'];
  assert.match(
    (await run({}, ...undo)).err,
    /the history does not go back to .*; to read the backup, pass a member's --env-file/,
  );
  assert.match((await run(other.backup, ...undo)).err, /is not the backup of this cluster/);
  assert.match((await run(at('-copy'), ...undo)).err, /is not this cluster's current backup/);
  // A copy of the disks may have come just as far, but under another writer.
  const real = cluster.status();
  const twin = t.mock.method(ContinuousBackup.prototype, 'status', () => ({ ...real.backup, writer: '0'.repeat(16) }));
  assert.match((await run(backup, ...undo)).err, /is not this cluster's current backup/);
  twin.mock.restore();
  const linked = await run(at('-link'), ...undo.slice(0, -1), '--dry-run');
  assert.deepEqual([linked.code, linked.err.includes('is the same location')], [0, true]);
  const note = path.join(bucket, real.backup?.timeline ?? '', '_notes', 'unproven-999');
  mkdirSync(path.dirname(note), { recursive: true });
  writeFileSync(note, '\n');
  assert.match((await run(backup, ...undo)).err, /from the other copy.*nothing was changed: .* may be unreliable/s);
  assert.match((await quorate(['backup', 'list'], backup)).err, /may come from the other copy/);
  rmSync(note);
  assert.equal((await run({}, 'ls')).out, 'b\n');
  const { code, out, err } = await run(backup, ...undo);
  assert.equal(code, 0, err);
  assert.match(out, /from revision 6 back to 4, read from the backup: 2 to bring back/);
  assert.deepEqual([(await run({}, 'export', 'a/')).out, (await run({}, 'get', 'b')).out], [before, 'new\n']);
  const whole = await run(backup, 'undo', '--prefix', '', '--revision', '2', '--dry-run');
  assert.deepEqual(whole.out.match(/^. \S+/gm), ['- a/\\xff', '- b']);
});

for (const lastIndex of [2, 1]) {
  const evidence = lastIndex === 2 ? 'the timeline record' : 'a marker in the backup';
  test(`undo treats the history as unreliable if ${evidence} shows that the cluster lost writes`, async (t) => {
    const { address, backup, cluster } = await backedUp(t);
    const run = (...argv: readonly string[]): Promise<CliResult> => quorate([...argv, '-e', address], backup);
    await run('put', 'a/1', 'old');
    const at = new Date(await nextSecond()).toISOString();
    await run('put', 'a/1', 'good');
    const { backup: status, clusterId, appliedIndex } = cluster.status();
    await waitUntil(() => (cluster.status().backup?.uploadedIndex ?? 0) >= appliedIndex);
    const id = status?.timeline ?? '';
    const parent = { timeline: '1'.repeat(16), index: 1, lastIndex };
    if (lastIndex === 1) {
      await recordAutoBranch(await openArchive({ url: backup.QUORATE_BACKUP_URL }), parent.timeline, id);
    }
    const forced = { id, clusterId, parent, timeMs: Date.now() + 1_000, revision: 2 };
    t.mock.method(Archive.prototype, 'readTimeline', async () => forced);
    const { err } = await run('undo', '--prefix', 'a/', '--at', at, '--dry-run');
    assert.match(
      err,
      /^the history is missing writes from before .* forcibly recreated or rolled back; reading the backup/m,
    );
    for (const source of ['history', 'backup']) {
      const byRevision = await run('undo', '--prefix', 'a/', '--revision', '2', '--yes');
      assert.match(byRevision.out, new RegExp(`read from the ${source}`));
      assert.match(byRevision.err, /revision 2 may have referred to a different state.*nothing was changed/s);
      await run('compact');
    }
  });
}

test("undo --yes changes nothing if the cluster's history cannot be verified against the backup", async (t) => {
  const { address, backup, cluster } = await backedUp(t);
  await quorate(['put', 'a/1', 'old', '-e', address], {});
  const atMs = await nextSecond();
  await quorate(['put', 'a/1', 'good', '-e', address], {});
  const undo = async (env: Record<string, string>): Promise<string> =>
    (await quorate(['undo', '--prefix', 'a/', '--at', new Date(atMs).toISOString(), '--yes', '-e', address], env)).err;
  const bare = new URL('../bare', `${backup.QUORATE_BACKUP_URL}/`);
  mkdirSync(bare);
  assert.match(
    await undo({ QUORATE_BACKUP_URL: bare.href }),
    /does not contain this cluster's timeline.*nothing was changed/s,
  );
  const status = cluster.status().backup;
  const failing = t.mock.method(ContinuousBackup.prototype, 'status', () => ({
    ...status,
    state: 'failing',
    uploadedIndex: 0,
  }));
  assert.match(await undo(backup), /has not yet compared .*\n.*nothing was changed/);
  failing.mock.mockImplementation(() => ({ ...status, state: 'ok', uploadedIndex: 1, writer: '0'.repeat(16) }));
  assert.match(await undo(backup), /has not yet compared .*\n.*nothing was changed/);
  failing.mock.restore();
  const archive = await openArchive({ url: backup.QUORATE_BACKUP_URL });
  await recordUnprovenOrigin(archive, status?.timeline ?? '', cluster.status().appliedIndex);
  assert.match(await undo(backup), /a later leader could not compare .*nothing was changed/s);
  const parent = { timeline: status?.timeline ?? '', index: 1, lastIndex: 1 };
  const child = { id: '2'.repeat(16), clusterId: 1, parent, timeMs: atMs, revision: 1 };
  await archive.ensureTimeline(child);
  assert.match(await undo(backup), /timeline 2{16} has a different state for that time.*\n.*nothing was changed/);
  rmSync(new URL(`${backup.QUORATE_BACKUP_URL}/${status?.timeline}/_notes`), { recursive: true });
  await quorate(['compact', '-e', address], {});
  const { appliedIndex } = cluster.status();
  await waitUntil(() => (cluster.status().backup?.uploadedIndex ?? 0) >= appliedIndex);
  assert.match(await undo(backup), /reading the backup.*has a different state for that time.*nothing was changed/s);
});

test("undo --at rejects a backup that was written while the member's clock was wrong", async (t) => {
  const { address, backup, cluster } = await backedUp(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => quorate([...argv, '-e', address], backup);
  const ahead = t.mock.method(systemWallClock, 'dateMs', () => Date.now() + 3_600_000);
  await run('put', 'a/1', 'good');
  ahead.mock.restore();
  const nextMs = await nextSecond();
  await run('put', 'a/1', 'bad');
  await run('compact');
  // After a compaction, the history takes its dates from the corrected clock.
  await nextSecond();
  await run('put', 'b', '');
  const { appliedIndex } = cluster.status();
  await waitUntil(() => (cluster.status().backup?.uploadedIndex ?? 0) >= appliedIndex);
  const { code, err } = await run('undo', '--prefix', 'a/', '--at', new Date(nextMs).toISOString(), '--yes');
  assert.deepEqual([code, (await run('get', 'a/1')).out], [1, 'bad\n']);
  // The leader's note of the wrong clock gives the second message, once it has reached the bucket.
  const refusal =
    /^the history .* reading the backup\n.*clock (?:is or was wrong; use --revision with 1 or later|was wrong, .*\(revision 1\).*choose a revision)/;
  assert.match(err, refusal);
});

test("undo --at rejects a time at which a member's clock is known to have been wrong", async (t) => {
  const { address, backup } = await backedUp(t);
  const run = (env: Record<string, string>, ...argv: readonly string[]): Promise<CliResult> =>
    quorate([...argv, '-e', address], env);
  const undoAt = (dateMs: number, env: Record<string, string>): Promise<CliResult> =>
    run(env, 'undo', '--prefix', 'a/', '--at', new Date(dateMs).toISOString(), '--dry-run');
  const soundMs = await nextSecond();
  await run({}, 'put', 'a/first', '');
  const ahead = t.mock.method(systemWallClock, 'dateMs', () => Date.now() + 3_600_000);
  await run({}, 'put', 'a/good', '');
  ahead.mock.restore();
  const checks = t.mock.method(RevisionDates.prototype, 'clockShows');
  const files = (): string => readdirSync(fileURLToPath(backup.QUORATE_BACKUP_URL), { recursive: true }).join();
  await waitUntil(() => checks.mock.callCount() > 0 && files().includes('clock-'));
  const spoiltMs = await nextSecond();
  // The wrong date has passed, and nothing has been written meanwhile.
  const { now } = Date;
  t.mock.method(Date, 'now', () => now() + 7_200_000);
  const refusal = /clock is or was wrong: it showed .*; use --revision/;
  assert.match((await undoAt(spoiltMs, {})).err, refusal);
  assert.equal((await undoAt(soundMs, backup)).code, 0);
  // A member that has loaded a snapshot has no doubts.
  t.mock.method(RevisionDates.prototype, 'doubtOf', () => undefined);
  assert.match((await undoAt(spoiltMs, backup)).err, refusal);
  const missing = await undoAt(soundMs, { QUORATE_BACKUP_URL: `${backup.QUORATE_BACKUP_URL}-missing` });
  assert.match(missing.err, /warning: cannot read the backup's records of clock errors and lost writes/);
  for (const { code, out } of [missing, await undoAt(soundMs, backup)]) {
    assert.deepEqual([code, out.includes('2 to delete')], [0, true]);
  }
});

test('undo suggests --at when the requested revision predates a cluster restore', async (t) => {
  const old = await backedUp(t);
  // A transaction names this key twice, and is then too large.
  const body = JSON.stringify({ key: btoa(`a/${'k'.repeat(400_000)}`), value: btoa('v'.repeat(1_000_000)) });
  assert.ok((await fetch(`http://${old.address}/v3/kv/put`, { method: 'POST', body })).ok);
  const at = new Date(await nextSecond()).toISOString();
  await quorate(['del', '--prefix', 'a/', '-e', old.address]);
  await old.server.close();
  const { address, backup, server } = await backedUp(t, old.backup);
  const { err } = await quorate(['undo', '--prefix', 'a/', '--at', at, '--yes', '-e', address], backup);
  await server.close();
  assert.ok(err.includes(`--at ${at} --dry-run --json lists their values`), err.slice(-300));
});

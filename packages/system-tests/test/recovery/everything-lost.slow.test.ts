/**
 * Members lose all their disks under load, and new ones with the same settings come back from a real S3 server.
 *
 * A stalled machine can delay any upload, so these tests do not measure the 2 s of the promise. They demand every write
 * that a member has reported as uploaded. The uploader's own tests check its pace under virtual time, and
 * bench/restore.ts measures the true loss.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { connect } from '@quorate/client';
import { type MemberStatus, open } from '@quorate/member';
import {
  EtcdServers,
  ProcessCluster,
  ProcessMember,
  QUORATE_ETCD,
  SHORT_LIVED_NODE,
  STEADY_ENV,
  STEADY_FLAGS,
  waitUntil,
} from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { type S3Server, SKIP_WITHOUT_S3, startS3Server } from '@quorate/testkit/servers/s3';
import { SteadyWriter } from '../common/steady-writer.js';
import { expectStatus, shortLivedCommand } from '../common/support.js';

const REVISION_GAP = 1_000_000_000;
const HOUR_MS = 3_600_000;

/** Writes keys for ever, and prints the number of those that are uploaded. */
const EMBEDDED_PROGRAM = `
const { open } = await import(process.argv[1]);
const store = await open(JSON.parse(process.argv[2]));
await store.auth.addUser('anna');
await store.queue('mail').add('hello');
await store.kv.put('held', 'x', { lease: (await store.leases.grant({ ttlMs: ${HOUR_MS} })).id });
const indexes = [];
for (let uploaded = 0; ; await new Promise((resolve) => setTimeout(resolve, 20))) {
  await store.kv.put('load/' + indexes.length, 'x');
  const { appliedIndex, backup } = store.cluster.status();
  indexes.push(appliedIndex);
  const count = indexes.filter((index) => index <= backup.uploadedIndex).length;
  if (count > uploaded) console.log('uploaded', (uploaded = count));
}`;

describe('recovery after losing every disk', { skip: SKIP_WITHOUT_S3 }, () => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-everything-lost-'));
  const keyFile = path.join(root, 'backup.key');
  let server: S3Server;
  before(async () => {
    writeFileSync(keyFile, randomBytes(32).toString('hex'));
    server = await startS3Server();
  });
  after(async () => {
    await server.stop();
    rmSync(root, { recursive: true });
  });

  const settingsFor = (prefix: string): Record<string, string> => ({
    ...server.env,
    QUORATE_BACKUP_URL: server.url(prefix),
    QUORATE_BACKUP_KEY_FILE: keyFile,
    QUORATE_BACKUP_INTERVAL: '200ms',
    QUORATE_RESTORE: 'if-empty',
  });

  it('a cluster with TLS and authentication restores its data and resumes backups', async (t) => {
    const tlsDir = path.join(root, 'tls');
    await quorate(['certificates', 'node1', 'node2', 'node3', '--client', 'anna', '--dir', tlsDir]);
    const security = { QUORATE_TLS_DIR: tlsDir, QUORATE_ROOT_CERTIFICATE: 'true' };
    const founding = { QUORATE_BOOTSTRAP_EXPECT: '3', SERVICE_RAFT_LEADER: 'false' };
    const env = { ...STEADY_ENV, ...security, ...founding, ...settingsFor('three') };
    const cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, env });
    t.after(() => cluster.stop());
    const endpoints = cluster.members.map(({ address }) => address);
    const asRoot = { QUORATE_TLS_DIR: tlsDir, QUORATE_ENDPOINTS: endpoints.join() };
    const startAll = async (): Promise<void> => {
      for (const member of cluster.members) member.start();
      // Each step has its own time limit, because a start with TLS and a restore is long on a busy machine.
      for (const step of [/ listening /, / recovered /, / role /, / ready /]) {
        for (const member of cluster.members) await member.waitLog(step);
      }
    };
    const statuses = async (): Promise<MemberStatus[]> => {
      const { out } = await quorate(['status', '--json'], asRoot);
      return out === '' ? [] : (JSON.parse(out) as { members: MemberStatus[] }).members;
    };
    const uploadAll = async (): Promise<void> => {
      const index = await cluster.waitFor(
        async () => (await statuses()).find(({ role }) => role === 'leader')?.appliedIndex,
        'a leader',
      );
      await cluster.waitFor(
        async () => (await statuses()).some(({ backup }) => (backup?.uploadedIndex ?? 0) >= index),
        'the upload',
      );
    };
    const asAnna = async (): ReturnType<typeof connect> => {
      const store = await connect({
        endpoints: endpoints.map((address) => `https://${address}`),
        tls: {
          caFile: path.join(tlsDir, 'ca.crt'),
          certFile: path.join(tlsDir, 'anna.crt'),
          keyFile: path.join(tlsDir, 'anna.key'),
        },
      });
      t.after(() => store.close());
      return store;
    };

    await startAll();
    for (const command of ['role add app', 'role grant-permission app readwrite --prefix app/']) {
      assert.equal((await quorate(command.split(' '), asRoot)).err, '');
    }
    assert.equal((await quorate(['user', 'add', 'anna', '--no-password'], asRoot)).err, '');
    assert.equal((await quorate(['user', 'grant-role', 'anna', 'app'], asRoot)).err, '');
    const old = await asAnna();
    const lease = await old.leases.grant({ ttlMs: HOUR_MS });
    await old.kv.put('app/held', 'x', { lease: lease.id });
    await old.queue('app/mail').add('hello');
    const writer = new SteadyWriter(old, 'app/load/');
    await writer.goesOn();
    const uploaded = [...writer.acknowledged];
    await uploadAll();
    await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
    await Promise.all([writer.stop(), old.close()]);
    for (const member of cluster.members) member.wipe();

    await startAll();
    const restorers = cluster.members.filter((member) =>
      member.logLines().some((line) => / restored member=/.test(line)),
    );
    assert.deepEqual(
      restorers.map(({ name }) => name),
      ['node1'],
    );
    const store = await asAnna();
    assert.deepEqual(await writer.missingAt(store.client, uploaded), []);
    assert.equal((await store.kv.get('app/held'))?.lease, lease.id);
    assert.equal((await store.queue('app/mail').counts()).waiting, 1);
    await assert.rejects(store.kv.put('elsewhere', 'x'), { kind: 'denied' });
    const { revision } = await store.kv.put('app/after', 'the restore');
    assert.ok(revision > REVISION_GAP + uploaded.length);
    await uploadAll();
    const verified = await quorate([
      'backup',
      'verify',
      '--json',
      '--env-file',
      path.join(cluster.folder, 'node2.env'),
    ]);
    assert.ok((JSON.parse(verified.out) as { to: { revision: number } }).to.revision >= revision, verified.err);
  });

  it('an embedded member restores its data and resumes backups', async (t) => {
    const backup = { url: server.url('embedded'), keyFile, intervalMs: 200, s3: server.s3 };
    const options = { dir: path.join(root, 'embedded'), backup, restore: 'if-empty' } as const;
    const library = import.meta.resolve('@quorate/member');
    const command = [
      ...SHORT_LIVED_NODE,
      '--input-type=module',
      '--eval',
      EMBEDDED_PROGRAM,
      library,
      JSON.stringify(options),
    ];
    const places = { address: '', peerAddress: '', dataDirectory: options.dir, workingFolder: root };
    const application = new ProcessMember({ name: 'application', ...places, command });
    t.after(() => application.kill('SIGKILL'));
    application.start();
    const uploaded = Number((await application.waitLog(/^uploaded \d\d/)).split(' ')[1]);
    await application.kill('SIGKILL');
    application.wipe();

    const store = await open(options);
    t.after(() => store.close());
    for (let number = 0; number < uploaded; number++) {
      assert.ok(await store.kv.get(`load/${number}`), `write ${number}`);
    }
    assert.deepEqual(await store.auth.users(), ['anna']);
    assert.ok((await store.kv.get('held'))?.lease);
    assert.equal((await store.queue('mail').counts()).waiting, 1);
    assert.ok((await store.kv.put('after', 'the restore')).revision > REVISION_GAP + uploaded);
    await waitUntil(() => store.cluster.status().backup?.state === 'ok', 'the new timeline has a full');
    await store.close();

    // quorate-etcd restores from the second timeline, and bootstraps from a static list.
    const servers = await EtcdServers.create({ command: QUORATE_ETCD, members: 1, flags: STEADY_FLAGS });
    t.after(() => servers.stop());
    const { name, address, peerAddress, dataDirectory } = servers.member(0);
    const flags = Object.entries(servers.flagsOf(0)).map(([flag, value]) => `--${flag}=${value}`);
    const seat = { name, address, peerAddress, dataDirectory, workingFolder: root };
    const member = new ProcessMember({ ...seat, command: [...QUORATE_ETCD, ...flags], env: settingsFor('embedded') });
    t.after(() => member.kill('SIGKILL'));
    member.start();
    await member.waitReady();
    expectStatus(await member.call({ method: 'GET', path: '/key/after' }), 200);
    assert.ok(((await member.status())?.revision ?? 0) > 2 * REVISION_GAP);
  });
});

/** Tests empty members in this process, with and without `restore`, beside a backup in a directory. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type OpenOptions, open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { Link } from '@quorate/testkit/servers/link';
import { REVISION_GAP } from '../../src/common/options.js';
import { BackupOwner } from '../../src/owner/owner.js';
import { CLUSTER_ID, put } from './history.js';
import { Site, saved } from './site.js';

/**
 * Returns an address that leads to `port`. It drops its first connection, as a member does whose handshake has stalled.
 */
async function droppingProxy(t: TestContext, port: number): Promise<string> {
  let count = 0;
  const link = await Link.to(() => (count++ === 0 ? undefined : `127.0.0.1:${port}`));
  t.after(() => link.close());
  return link.endpoint;
}

it('a member restores the backup into an empty data directory, but never over existing data', async (t) => {
  const site = new Site(t);
  await site.save();
  const first = await site.open('a');
  assert.equal(await saved(first), 'yes');
  const { clusterId, revision } = first.cluster.status();
  assert.deepEqual([clusterId === CLUSTER_ID, revision > REVISION_GAP], [false, true]);
  await first.kv.put('saved', 'later');
  await first.close();
  rmSync(site.bucket, { recursive: true });
  assert.equal(await saved(await site.open('a')), 'later');
  assert.deepEqual(site.restorers, ['a']);
});

it('a member starts empty and warns if the bucket contains no backup', async (t) => {
  const site = new Site(t);
  writeFileSync(path.join(site.bucket, 'README'), 'no part of a backup');
  const { revision, backup } = (await site.open('a')).cluster.status();
  assert.equal(revision, 1);
  assert.match(backup?.warning ?? '', /^nothing was restored/);
  await site.saw(/a backup-warning/);
});

it('a member postpones its restore while a running cluster is trying to connect to it', async (t) => {
  const site = new Site(t);
  await site.save();
  const peer = { listen: `127.0.0.1:${(await freePorts(1))[0]}` };
  const first = await open({ dir: path.join(site.root, 'lost'), name: 'a', peer });
  const join: OpenOptions['join'] = (request) => first.cluster.join(request);
  const second = await open({ dir: path.join(site.root, 'b'), name: 'b', peer: { listen: '127.0.0.1:0' }, join });
  t.after(() => second.close({ timeoutMs: 200 }));
  await second.ready();
  await first.close();
  const restored = site.open('a', { peer });
  await site.saw(/a waiting-to-restore a running cluster dials/);
  await second.close({ timeoutMs: 200 });
  assert.equal(await saved(await restored), 'yes');
});

it("a member opened with restore: 'required' waits until the backup directory is mounted", async (t) => {
  const site = new Site(t);
  await site.save();
  renameSync(site.bucket, `${site.bucket}.unmounted`);
  mkdirSync(site.bucket);
  const opening = site.open('a', { restore: 'required' });
  await site.saw(/a waiting-to-restore .* holds no backup, but one is required/);
  assert.deepEqual(readdirSync(site.bucket), []);
  rmSync(site.bucket, { recursive: true });
  renameSync(`${site.bucket}.unmounted`, site.bucket);
  const store = await opening;
  assert.deepEqual([await saved(store), store.cluster.status().backup?.warning], ['yes', undefined]);
});

it('a member does not start with an empty store while the backup bucket is unreadable', async (t) => {
  const site = new Site(t);
  await site.save();
  renameSync(site.bucket, `${site.bucket}.unmounted`);
  const opening = site.open('a');
  await site.saw(/a waiting-to-restore the bucket cannot be read.*does not exist/);
  renameSync(`${site.bucket}.unmounted`, site.bucket);
  assert.equal(await saved(await opening), 'yes');
});

it('open() fails if a backup file is missing, and succeeds once the file is put back', async (t) => {
  const site = new Site(t);
  const history = await site.save();
  const name = await history.log(put('saved', 'twice'));
  await history.log(put('other', 'key'));
  renameSync(path.join(site.bucket, name), path.join(site.root, 'away'));
  await assert.rejects(site.open('a'), { message: new RegExp(`${name} is missing.*last good moment.*revision 2`) });
  renameSync(path.join(site.root, 'away'), path.join(site.bucket, name));
  assert.equal(await saved(await site.open('a')), 'twice');
});

it('open() fails if the bucket contains two unrelated timelines', async (t) => {
  const site = new Site(t);
  await site.save();
  await site.save({ id: '00000000000000b2' });
  await assert.rejects(site.open('a'), /2 timelines that could each be the latest/);
});

for (const restore of ['if-empty', 'never'] as const) {
  it(`open() with restore: '${restore}' discards the files left by an interrupted restore`, async (t) => {
    const site = new Site(t);
    const history = await site.save();
    const copy = path.join(site.root, 'copy');
    cpSync(site.bucket, copy, { recursive: true });
    await (await site.open('a', { backup: { url: pathToFileURL(copy).href, keyFile: 'none' } })).close();
    // The identity of a member that belongs to no cluster yet, as before the restore's last write.
    await assert.rejects(site.open('b', { name: 'a', join: () => Promise.reject(new Error('no cluster')) }));
    cpSync(path.join(site.root, 'b', 'identity.json'), path.join(site.root, 'a', 'identity.json'));
    const snapshots = path.join(site.root, 'a', 'snapshots');
    writeFileSync(path.join(snapshots, `${readdirSync(snapshots)[0]}.0.tmp`), 'half a snapshot');
    await history.log(put('saved', 'meanwhile'));
    assert.equal(await saved(await site.open('a', { restore })), restore === 'never' ? undefined : 'meanwhile');
  });
}

it('a member postpones its restore while the cluster that wrote the backup is still running', async (t) => {
  const site = new Site(t);
  const [port] = await freePorts(1);
  const advertise = await droppingProxy(t, port as number);
  // A member of a release that writes no notes shows only at its peer port.
  const look = t.mock.method(BackupOwner.prototype, 'look', () => Promise.resolve());
  t.mock.getter(BackupOwner.prototype, 'mustLook', () => false);
  const old = await site.open('old', { peer: { listen: `127.0.0.1:${port}`, advertise } });
  const upload = async (value: string): Promise<void> => {
    await old.kv.put('saved', value);
    const { appliedIndex } = old.cluster.status();
    await waitUntil(() => {
      const { backup } = old.cluster.status();
      return backup?.state === 'ok' && backup.uploadedIndex >= appliedIndex;
    }, 'the upload');
  };
  await upload('yes');
  rmSync(path.join(site.bucket, 'owner'), { recursive: true });
  look.mock.restore();
  const opening = site.open('new');
  await site.saw(new RegExp(`new waiting-to-restore member .* still runs at ${advertise}`));
  await upload('at the last moment');
  await old.close({ timeoutMs: 30_000 });
  assert.equal(await saved(await opening), 'at the last moment');
});

it('a member postpones its restore while new files are still appearing in the backup', async (t) => {
  const site = new Site(t);
  const history = await site.save();
  const last = path.join(site.bucket, await history.log(put('saved', 'at the last moment')));
  const away = path.join(site.root, 'away');
  renameSync(last, away);
  const reasons: string[] = [];
  const event = (name: string, { reason }: Readonly<Record<string, unknown>>): void => {
    // The member has chosen its files when it first reports progress.
    if (name === 'restoring' && existsSync(away)) renameSync(away, last);
    if (name === 'waiting-to-restore') reasons.push(String(reason));
  };
  assert.equal(await saved(await site.open('a', { trace: { event } })), 'at the last moment');
  assert.match(reasons.join(), /^the backup is still growing/);
});

it('a static cluster waits for all its members, and then restores the backup on only one of them', async (t) => {
  const site = new Site(t);
  await site.save();
  const start = await site.list({}, true);
  const two = [start('a'), start('b')];
  await site.saw(/a waiting-for-members a restore from the backup needs all listed members: waiting for c/);
  const stores = await Promise.all([...two, start('c')]);
  assert.deepEqual(await Promise.all(stores.map(saved)), ['yes', 'yes', 'yes']);
  assert.deepEqual(site.restorers, ['a']);
  assert.equal(new Set(stores.map((store) => store.cluster.status().clusterId)).size, 1);
  // The restored member is no second chance for a lost disk.
  await stores[0]?.kv.put('saved', 'later');
  await waitUntil(
    () => stores.every((store) => store.cluster.status().members.every(({ clientAddress }) => clientAddress !== '')),
    'all have published',
  );
  await stores[0]?.close();
  rmSync(path.join(site.root, 'a'), { recursive: true });
  await assert.rejects(start('a'), /has already been bootstrapped/);
});

it("under etcd's rules, a majority can bootstrap a static cluster if there is no backup to restore", async (t) => {
  const site = new Site(t);
  const start = await site.list({}, true);
  const [b] = await Promise.all([start('b'), start('c')]);
  await b.kv.put('saved', 'live');
  await waitUntil(() => b.cluster.status().backup?.state === 'ok', 'the first full');
  assert.equal(await saved(await start('a')), 'live');
  assert.deepEqual(site.restorers, []);
});

const UNSET = { restore: undefined } as const;
const HOLDS_BACKUP = /holds a backup, so this member will not create an empty store.*restore: 'required'/;

it('a member without `restore` waits for an unreadable bucket, and refuses to start beside a backup', async (t) => {
  const site = new Site(t);
  await site.save();
  renameSync(site.bucket, `${site.bucket}.unmounted`);
  const opening = site.open('a', UNSET);
  await site.saw(/a waiting-to-restore the bucket cannot be read.*does not exist/);
  renameSync(`${site.bucket}.unmounted`, site.bucket);
  await assert.rejects(opening, HOLDS_BACKUP);
  assert.equal(await saved(await site.open('a', { restore: 'required' })), 'yes');
});

it('a listed member without `restore` refuses beside a backup, without waiting for all others', async (t) => {
  const site = new Site(t);
  await site.save();
  const start = await site.list(UNSET, true);
  await assert.rejects(Promise.race([start('b'), start('c')]), HOLDS_BACKUP);
});

it('a late member without `restore` joins the cluster whose backup it finds', async (t) => {
  const site = new Site(t);
  const start = await site.list(UNSET, true);
  const [b] = await Promise.all([start('b'), start('c')]);
  await b.kv.put('saved', 'live');
  await waitUntil(() => b.cluster.status().backup?.state === 'ok', 'the first full');
  assert.equal(b.cluster.status().backup?.warning, undefined);
  assert.equal(await saved(await start('a')), 'live');
});

it('a member does not restore a backup that lacks a change of users in its rescued file', async (t) => {
  const site = new Site(t);
  const first = await site.open('a', {
    auth: { rootPassword: 'a good password', users: [{ name: 'anna', password: 'her password' }] },
  });
  await waitUntil(() => first.cluster.status().backup?.state === 'ok', 'the first full');
  await first.close({ timeoutMs: 30_000 });

  const second = await site.open('a', { backup: 'none', restore: undefined });
  await second.auth.deleteUser('anna');
  rmSync(path.join(site.root, 'a'), { recursive: true });
  await second.stopped;
  await assert.rejects(site.open('a'), /a\.rescued-.* may lack the last changes of users/);
});

it('a member restores a backup that lacks only the bookkeeping in its rescued file', async (t) => {
  const site = new Site(t);
  const first = await site.open('a');
  await first.kv.put('saved', 'yes', { ttlMs: 3_600_000 });
  await first.close({ timeoutMs: 30_000 });

  // Each start adds entries without a revision.
  const second = await site.open('a', { backup: 'none', restore: undefined });
  await second.ready();
  rmSync(path.join(site.root, 'a'), { recursive: true });
  await second.stopped;
  assert.ok(readdirSync(site.root).some((name) => name.startsWith('a.rescued-')));
  assert.equal(await saved(await site.open('a')), 'yes');
});

it("open() rejects restore: 'if-empty' without the `backup` option", async () => {
  await assert.rejects(
    open({ dir: tmpdir(), restore: 'if-empty' }),
    /restore is "if-empty", which requires the "backup" option/,
  );
});

/** Tests that a backup has one owner, with members in this process. The simulator's handovers test the races. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import type { MemberStore } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Link } from '@quorate/testkit/servers/link';
import { BucketError, DirectoryBucket } from '../../src/index.js';
import { Site } from './site.js';

const OUTDATED = /this data directory is outdated.*restore: 'required'.*new backup URL/;
const WAITS = 'waiting-to-restore another store still uses the backup';
const CLOSE = { timeoutMs: 30_000 };

async function sell(store: MemberStore, count: number): Promise<MemberStore> {
  for (let at = 0; at < count; at += 1) await store.kv.increment('invoices');
  const { appliedIndex } = store.cluster.status();
  await waitUntil(() => {
    const { backup } = store.cluster.status();
    return backup?.state === 'ok' && backup.uploadedIndex >= appliedIndex;
  }, 'the upload');
  return store;
}

const isLasting = (file: string): boolean => !/^lock-|\.tmp$/.test(path.basename(file));

/** Copies a data directory as an archive would. With `isDeclared`, the copy may start. */
function copy(site: Site, from: string, to: string, isDeclared: boolean): { name: string } {
  cpSync(path.join(site.root, from), path.join(site.root, to), { recursive: true, filter: isLasting });
  if (isDeclared) rmSync(path.join(site.root, to, 'last-start'));
  return { name: from };
}

function runsOf({ bucket }: Site): string[] {
  const folder = path.join(bucket, 'owner', 'runs');
  return existsSync(folder) ? readdirSync(folder).filter((name) => !name.includes('.')) : [];
}

it('a restore waits for an idle store, and goes on with its last number once that has closed', async (t) => {
  const site = new Site(t);
  const old = await sell(await site.open('old'), 25);
  const asked = runsOf(site);
  const opening = site.open('new');
  await waitUntil(() => runsOf(site).some((run) => !asked.includes(run)), 'the old store has answered');
  await site.saw(new RegExp(`new ${WAITS}`));
  assert.equal(await old.kv.increment('invoices'), 26);
  assert.deepEqual(site.restorers, []);

  await old.close(CLOSE);
  assert.equal(await (await opening).kv.increment('invoices'), 27);
  await assert.rejects(site.open('old'), OUTDATED);
  assert.equal(runsOf(site).length, 1);
});

it('of two very first starts, one serves, and the other restores it later', async (t) => {
  const site = new Site(t);
  const opening = [site.open('a'), site.open('b')];
  const first = await sell(await Promise.race(opening), 3);
  await site.saw(new RegExp(WAITS));
  await first.close(CLOSE);
  const second = (await Promise.all(opening)).find((store) => store !== first);
  assert.equal(await second?.kv.increment('invoices'), 4);
});

it('a running store stops when it finds that its cluster was replaced', async (t) => {
  const site = new Site(t);
  const old = await sell(await site.open('old'), 1);
  const marks = path.join(site.bucket, 'owner', 'replaced', String(old.cluster.status().clusterId));
  mkdirSync(marks, { recursive: true });
  writeFileSync(path.join(marks, '7'), '\n');
  writeFileSync(path.join(site.bucket, 'owner', 'runs', `${runsOf(site)[0]}.asked`), '\n');
  assert.match(String(await old.stopped), OUTDATED);
  assert.deepEqual(runsOf(site), []);
});

it('a lone member refuses an old directory, and starts on it with a new backup URL', async (t) => {
  const site = new Site(t);
  await (await sell(await site.open('a'), 10)).close(CLOSE);
  const last = copy(site, 'a', 'night', true);
  await (await sell(await site.open('a'), 15)).close(CLOSE);

  await assert.rejects(site.open('night', { ...last, restore: 'required' }), OUTDATED);
  const rolledBack = await site.open('night', { ...last, backup: { url: `${site.url}-2`, keyFile: 'none' } });
  assert.equal(await rolledBack.kv.increment('invoices'), 11);
  assert.equal(await (await site.open('empty')).kv.increment('invoices'), 26);
});

it("a copy for tests cannot take over the original's backup, even after it has run without one", async (t) => {
  const site = new Site(t);
  await sell(await site.open('production'), 5);
  const original = copy(site, 'production', 'copy', false);
  const refusal = /is a copy of the one with which member production last ran.*backup: 'none'/;
  await assert.rejects(site.open('copy', original), refusal);

  const tests = await site.open('copy', { ...original, backup: 'none', restore: undefined });
  assert.equal(await tests.kv.increment('invoices'), 6);
  await tests.close();
  await assert.rejects(site.open('copy', original), refusal);
  const staging = await site.open('copy', { ...original, backup: { url: `${site.url}-staging`, keyFile: 'none' } });
  assert.equal(await staging.kv.increment('invoices'), 7);
});

it('a directory that a command has restored starts with the backup only once the original has stopped', async (t) => {
  const site = new Site(t);
  const original = await sell(await site.open('a'), 5);
  const flags = ['--latest', '--data-dir', path.join(site.root, 'b'), '--name', 'b'];
  const env = { QUORATE_BACKUP_URL: site.url, QUORATE_BACKUP_KEY_FILE: 'none', QUORATE_BACKUP_INTERVAL: '100ms' };
  assert.equal((await quorate(['backup', 'restore', ...flags], env)).code, 0);
  await assert.rejects(site.open('b'), /another store still uses the backup.*backup: 'none'/);

  await original.close(CLOSE);
  await (await sell(await site.open('b'), 1)).close(CLOSE);
  await assert.rejects(site.open('a'), OUTDATED);
});

it('a store at the wrong URL holds up no restore of the store whose backup that is', async (t) => {
  const site = new Site(t);
  await (await sell(await site.open('production'), 5)).close(CLOSE);
  const stranger = await site.open('stranger', { restore: 'never' });
  await waitUntil(() => stranger.cluster.status().backup?.state === 'refused', 'the backup is refused');
  assert.equal(await (await site.open('new')).kv.increment('invoices'), 6);
  assert.equal(await stranger.kv.increment('invoices'), 1);
});

it('a store restarts and serves while its bucket is gone, or never responds', async (t) => {
  const site = new Site(t);
  await (await sell(await site.open('a'), 1)).close(CLOSE);
  renameSync(site.bucket, `${site.bucket}.unmounted`);
  const unmounted = await site.open('a');
  assert.equal(await unmounted.kv.increment('invoices'), 2);
  await unmounted.close({ timeoutMs: 200 });

  const link = await Link.to(() => undefined);
  const silent = await Link.to(link.endpoint);
  silent.isSilent = true;
  t.after(() => Promise.all([link.close(), silent.close()]));
  const s3 = { endpoint: `http://${silent.endpoint}`, accessKeyId: 'a', secretAccessKey: 'b' };
  const store = await site.open('a', { backup: { url: 's3://bucket/prefix', keyFile: 'none', s3 } });
  // These writes span several looks that fail.
  const endMs = performance.now() + 12_000;
  await waitUntil(async () => (await store.kv.increment('invoices')) > 2 && performance.now() > endMs);
});

it('a new member without backup settings is refused by a cluster that has a backup', async (t) => {
  const site = new Site(t);
  const peer = { listen: '127.0.0.1:0' };
  const first = await sell(await site.open('a', { peer }), 1);
  const joining = { peer, join: first.cluster.join.bind(first.cluster), restore: undefined };
  await assert.rejects(site.open('b', { ...joining, backup: undefined }), /no backup settings.*backup: 'none'/);
  const second = await site.open('b', joining);
  await second.ready();
  assert.equal((await second.cluster.members()).length, 2);
});

it('a listed member returns from a lost disk to a cluster that was restored', async (t) => {
  const site = new Site(t);
  await (await sell(await site.open('old'), 5)).close(CLOSE);
  const start = await site.list();
  const [a, b] = await Promise.all([start('a'), start('b'), start('c')]);
  await waitUntil(() => b.cluster.status().members.every(({ clientAddress }) => clientAddress !== ''));
  await a.close();
  await b.kv.increment('invoices');
  rmSync(path.join(site.root, 'a'), { recursive: true });
  assert.equal(await (await start('a')).kv.increment('invoices'), 7);
  assert.deepEqual(site.restorers, ['a']);
});

it('a directory from before the backup began is outdated, and its start leaves the running store its note', async (t) => {
  const site = new Site(t);
  await (await site.open('a', { backup: undefined, restore: undefined })).close();
  const early = copy(site, 'a', 'early', true);
  await sell(await site.open('a'), 25);
  const runs = runsOf(site);
  await assert.rejects(site.open('early', early), OUTDATED);
  assert.deepEqual(runsOf(site), runs);
});

it('a store writes its note again if somebody has deleted it', async (t) => {
  const site = new Site(t);
  await sell(await site.open('a'), 1);
  rmSync(path.join(site.bucket, 'owner'), { recursive: true });
  await waitUntil(() => runsOf(site).length === 1, 'the note is back');
});

it('a store that leaves its directory to another process does not hand its backup over', async (t) => {
  const site = new Site(t);
  const callbacks = { hasSuccessor: () => true } as object;
  const host = await sell(await site.open('a', callbacks), 1);
  const runs = runsOf(site);
  await host.close(CLOSE);
  assert.deepEqual(runsOf(site), runs);
  await (await site.open('a')).close(CLOSE);
  assert.deepEqual(runsOf(site), []);
});

it('a start with the wrong key fails while the old store still serves', async (t) => {
  const site = new Site(t);
  const withKey = (digit: string) => {
    const keyFile = path.join(site.root, `key-${digit}`);
    writeFileSync(keyFile, digit.repeat(64));
    return { backup: { url: site.url, keyFile } };
  };
  const old = await sell(await site.open('old', withKey('1')), 1);
  await assert.rejects(site.open('new', withKey('2')), /with the given key: .* is encrypted with the key/);
  assert.equal(await old.kv.increment('invoices'), 2);
});

it('a restore waits while it cannot mark the former cluster, whose member may have no note either', async (t) => {
  const site = new Site(t);
  await (await sell(await site.open('old'), 5)).close(CLOSE);
  const put = t.mock.method(DirectoryBucket.prototype, 'put', () => Promise.reject(new BucketError('denied', 'full')));
  const opening = site.open('new');
  await site.saw(/new waiting-to-restore the bucket refuses the notes.*quorate backup restore.*: full/);
  assert.deepEqual(site.restorers, []);
  put.mock.restore();
  assert.equal(await (await opening).kv.increment('invoices'), 6);
});

it('a removed member leaves no note that a restore would wait for', async (t) => {
  const site = new Site(t);
  const start = await site.list();
  const [a, , c] = await Promise.all([start('a'), start('b'), start('c')]);
  await waitUntil(() => runsOf(site).length === 3, 'all members have a note');
  await waitUntil(() => a.cluster.remove(c.cluster.status().id).then(() => true));
  await c.stopped;
  assert.equal(runsOf(site).length, 2);
});

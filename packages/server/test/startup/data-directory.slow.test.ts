/**
 * Tests the data directories in which no cluster may begin: those of etcd, and those of a removed member that has set
 * its data aside.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { type JoinRequest, open } from '@quorate/member';
import { createLog } from '../../src/startup/log.js';
import { completeSettingAside, setAside } from '../../src/startup/rejoin.js';

const log = createLog({ level: 'silent', format: 'json' });

function newDirectory(t: TestContext): string {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-directory-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const dir = path.join(root, 'data');
  mkdirSync(dir);
  return dir;
}

/** Runs a member that writes one key, and resolves with the member's id. */
async function fill(dir: string): Promise<number> {
  const member = await open({ dir, name: 'a' });
  await member.kv.put('k', 'kept');
  const { id } = member.cluster.status();
  await member.close();
  return id;
}

async function expectSetAside(dir: string, id: number): Promise<void> {
  await assert.rejects(open({ dir, name: 'a' }), /has belonged to a cluster, so it only joins/);
  let asked: JoinRequest | undefined;
  const join = (request: JoinRequest): Promise<{ found: 'alone' }> => {
    asked = request;
    return Promise.resolve({ found: 'alone' });
  };
  await assert.rejects(open({ dir, name: 'a', join }), /has belonged to a cluster/);
  assert.equal(asked?.formerId, id);
  const kept = await open({ dir: `${dir}.removed`, name: 'a' });
  const value = (await kept.kv.get('k'))?.value.toString();
  await kept.close();
  assert.equal(value, 'kept');
}

for (const file of ['member/snap/db', 'snap/db', 'member/wal/0000000000000000-0000000000000000.wal']) {
  test(`a member refuses to create an empty store next to etcd's ${file}`, async (t) => {
    const dir = newDirectory(t);
    mkdirSync(path.dirname(path.join(dir, file)), { recursive: true });
    writeFileSync(path.join(dir, file), 'of etcd');
    await assert.rejects(open({ dir, name: 'a' }), { code: 'data-folder', message: /etcd's data.*quorate migrate/ });
    assert.equal(existsSync(path.join(dir, 'identity.json')), false);
  });
}

test('a regular file named "member" is not mistaken for etcd data', async (t) => {
  const dir = newDirectory(t);
  writeFileSync(path.join(dir, 'member'), '');
  assert.ok((await fill(dir)) > 0);
});

test('setAside() accepts a path with a trailing slash and leaves unrelated files in place', async (t) => {
  const dir = newDirectory(t);
  const id = await fill(dir);
  writeFileSync(path.join(dir, 'server.pem'), '');
  setAside(`${dir}/`, log);
  assert.ok(existsSync(path.join(dir, 'server.pem')));
  await expectSetAside(dir, id);
});

test('setAside() preserves the symlink when the data directory is a symbolic link', async (t) => {
  const dir = newDirectory(t);
  const link = `${dir}-link`;
  symlinkSync(dir, link);
  const id = await fill(link);
  setAside(link, log);
  assert.ok(lstatSync(link).isSymbolicLink());
  await expectSetAside(dir, id);
});

test('startup finishes moving data aside if a crash interrupted the move', async (t) => {
  const dir = newDirectory(t);
  const id = await fill(dir);
  completeSettingAside(dir, log);
  renameSync(path.join(dir, 'identity.json'), path.join(dir, 'identity.leaving'));
  mkdirSync(`${dir}.removed`);
  renameSync(path.join(dir, 'wal'), path.join(`${dir}.removed`, 'wal'));
  completeSettingAside(dir, log);
  await expectSetAside(dir, id);
});

for (const parent of ['rw', 'ro']) {
  test(`old data is moved aside when the data directory is a mount point (parent directory: ${parent})`, async (t) => {
    const dir = newDirectory(t);
    const id = await fill(dir);
    const root = `${dir}-root`;
    mkdirSync(root);
    const mounts = `mount -t tmpfs none "$1" && mkdir "$1/data" && mount --bind "$0" "$1/data" && mount -o remount,bind,${parent} "$1"`;
    const mounted = (...command: string[]): ReturnType<typeof spawnSync> =>
      spawnSync('unshare', ['-rm', 'sh', '-c', `${mounts} && shift && "$@"`, dir, root, ...command]);
    if (mounted('true').status !== 0) return t.skip('needs a mount namespace');
    const module = JSON.stringify(new URL('../../src/startup/rejoin.js', import.meta.url));
    const script = `import(${module}).then(({ setAside }) => setAside(process.argv[1], { warn() {} }))`;
    const { status, stderr } = mounted(process.execPath, '-e', script, path.join(root, 'data'));
    assert.equal(status, 0, String(stderr));
    renameSync(path.join(dir, 'former-data'), `${dir}.removed`);
    await expectSetAside(dir, id);
  });
}

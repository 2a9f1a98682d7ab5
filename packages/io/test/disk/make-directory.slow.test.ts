/**
 * Tests the creation of data directories. Missing parents are created. A failure is reported immediately, with the path
 * and the cause.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { open, restore } from '@quorate/member';
import { makeFolder } from '../../src/disk/make-directory.js';

const procSkip = existsSync('/proc/self') ? false : 'there is no /proc';
/** Command prefix that lets a user other than root mount a file system. Not all systems permit this. */
const UNSHARE = ['unshare', '-rm', 'sh', '-c'] as const;
const mountSkip =
  spawnSync(UNSHARE[0], [...UNSHARE.slice(1), `mount -t tmpfs -o ro none ${tmpdir()}`]).status === 0
    ? false
    : 'nothing can be mounted';

describe('makeFolder()', () => {
  let root: string;
  before(() => {
    root = mkdtempSync(path.join(tmpdir(), 'quorate-make-folder-'));
  });
  after(() => rmSync(root, { recursive: true, force: true }));

  test('creates missing parents and leaves an existing directory unchanged', async () => {
    const deep = path.join(root, 'a', 'b', 'c');
    for (const folder of [deep, deep, `${root}/d/e/`, `${root}/f/../g`]) await makeFolder(folder);
    await Promise.all([makeFolder(`${root}/h/i`), makeFolder(`${root}/h/i`), makeFolder(`${root}/h/j`)]);
    for (const folder of [deep, `${root}/d/e`, `${root}/g`, `${root}/h/i`, `${root}/h/j`]) {
      assert.ok(statSync(folder).isDirectory(), folder);
    }
  });

  test('fails if the path contains a regular file or a broken symlink', async () => {
    const file = path.join(root, 'file');
    writeFileSync(file, '');
    for (const folder of [file, path.join(file, 'x'), path.join(file, 'x', 'y')]) {
      await assert.rejects(makeFolder(folder), { message: `${file} is not a directory` });
    }
    const link = path.join(root, 'link');
    symlinkSync(path.join(root, 'nowhere'), link);
    await assert.rejects(makeFolder(link), { code: 'EEXIST', path: link });
  });

  test('fails immediately for a path under /proc, where directories cannot be created', {
    skip: procSkip,
  }, async () => {
    for (const folder of ['/proc/nothing', '/proc/nothing/below', '/proc/self/nothing/../..']) {
      const message = /mkdir '\/proc\/(?:self\/)?nothing'/;
      await assert.rejects(makeFolder(folder), { code: 'ENOENT', message });
      await assert.rejects(open({ dir: folder }), { name: 'StoreError', code: 'data-folder', message });
    }
    const member = await open({ dir: path.join(root, 'saved') });
    const snapshot = member.executor.snapshot();
    const pieces: Uint8Array[] = [];
    for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) pieces.push(piece.slice());
    snapshot.release();
    await member.close();
    await assert.rejects(restore({ source: pieces, dir: '/proc/nothing', name: 'default' }), {
      name: 'StoreError',
      code: 'data-folder',
      message: /mkdir '\/proc\/nothing'/,
    });
  });

  test('fails immediately if the working directory has been deleted', async () => {
    const gone = path.join(root, 'gone');
    const before = process.cwd();
    mkdirSync(gone);
    process.chdir(gone);
    rmSync(gone, { recursive: true });
    try {
      await assert.rejects(makeFolder('data/below'), { code: 'ENOENT', message: /mkdir 'data'/ });
    } finally {
      process.chdir(before);
    }
  });

  test('reports the cause when the file system is read-only', { skip: mountSkip }, () => {
    const module = new URL('../../src/disk/make-directory.js', import.meta.url).href;
    const script = `const { makeFolder } = await import('${module}'); await makeFolder('${root}/data/below').catch(({ message }) => console.log(message))`;
    const command = `mount -t tmpfs -o ro none '${root}' && exec '${process.execPath}' --input-type=module -e "$0"`;
    const { stdout } = spawnSync(UNSHARE[0], [...UNSHARE.slice(1), command, script], { encoding: 'utf8' });
    assert.equal(stdout, `EROFS: read-only file system, mkdir '${root}/data'\n`);
  });
});

/**
 * Moves a store of the previous release from a directory with a backup into a bucket, and back, as the changelog says.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { connect } from '@quorate/client';
import { freePorts, waitUntil } from '@quorate/testkit';
import { previousRelease } from '@quorate/testkit/releases/frozen';
import { NodeProcess } from '../common/node-process.js';
import { Programs, type Release } from '../common/programs.js';

const PREVIOUS = previousRelease();

function siteOf(t: TestContext) {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-move-'));
  const programs = new Programs();
  t.after(() => {
    programs.remove();
    rmSync(root, { recursive: true, force: true, maxRetries: 5 });
  });
  mkdirSync(path.join(root, 'bucket'));
  const url = pathToFileURL(path.join(root, 'bucket')).href;
  const run = (release: Release, args: readonly string[], settings: object): NodeProcess => {
    const env = { ...process.env, TMPDIR: root, QUORATE_BACKUP_KEY_FILE: 'none', ...settings };
    return new NodeProcess(t, [programs.programOf(release), ...args], { env, cwd: root });
  };

  const start = async (release: Release, kind: 'bucket' | 'backup') => {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const backup = { QUORATE_BACKUP_URL: url, QUORATE_RESTORE: 'if-empty', QUORATE_NAME: 'default' };
    const settings =
      kind === 'bucket'
        ? { QUORATE_BUCKET: url }
        : { ...backup, QUORATE_DATA_DIR: mkdtempSync(path.join(root, 'data-')) };
    return { server: run(release, ['serve', '--listen', address], settings), address };
  };

  /** Runs a server that gives out one number, and stops it. */
  const deploy = async (release: Release, kind: 'bucket' | 'backup'): Promise<number> => {
    const { server, address } = await start(release, kind);
    await waitUntil(() => /"msg":"ready"/.test(server.output), 'the server is ready', {
      evidence: () => server.output,
    });
    const store = await connect(address);
    const number = await store.kv.increment('invoices');
    await store.close();
    server.child.kill('SIGTERM');
    assert.equal(await server.ended, 0, server.output);
    return number;
  };

  const verify = async (release: Release, ...flags: string[]): Promise<void> => {
    const command = run(release, ['backup', 'verify', '--url', url, ...flags], {});
    assert.equal(await command.ended, 0, command.output);
  };
  return { start, deploy, verify };
}

test('a store moves into a bucket and back, and its ordinary backups stay readable by the previous release', async (t) => {
  const { start, deploy, verify } = siteOf(t);
  assert.equal(await deploy(PREVIOUS, 'backup'), 1);
  assert.equal(await deploy('present', 'backup'), 2);
  await verify(PREVIOUS, '--all');
  assert.equal(await deploy(PREVIOUS, 'backup'), 3);

  assert.deepEqual([await deploy('present', 'bucket'), await deploy('present', 'bucket')], [4, 5]);
  await verify('present', '--all');
  if (PREVIOUS === '0.17.0') {
    // That release cannot read the log files of a store in a bucket, and must not start without them.
    const { server } = await start(PREVIOUS, 'backup');
    assert.equal(await server.ended, 1);
    assert.match(server.output, /has format 2, but this release reads format 1: use a newer release/);
  }

  assert.equal(await deploy('present', 'backup'), 6);
  assert.equal(await deploy(PREVIOUS, 'backup'), 7);
  await verify(PREVIOUS);
  assert.equal(await deploy('present', 'bucket'), 8);
});

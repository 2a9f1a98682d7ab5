/** Tests a member that starts while the disk of its backup is not mounted. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { open } from '../../../src/index.js';

test('a member writes nothing into a bare mount point at which it has seen its backup', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-mount-'));
  const [dir, point, disk] = ['data', 'point', 'disk'].map((name) => path.join(root, name)) as [string, string, string];
  const start = () => open({ dir, backup: { url: pathToFileURL(point).href }, trace: { event: () => {} } });
  let member = await start();
  t.after(() => member.close().then(() => rmSync(root, { recursive: true })));
  const stateIs = (state: string) => waitUntil(() => member.cluster.status().backup?.state === state, state);
  await stateIs('ok');
  await waitUntil(() => existsSync(path.join(dir, 'backup-url')));
  await member.close();
  renameSync(point, disk);
  mkdirSync(point);
  member = await start();
  await stateIs('failing');
  assert.match(member.cluster.status().backup?.problem ?? '', /mount its disk, or create the folder \.incoming/);
  assert.deepEqual(readdirSync(point), []);
  rmdirSync(point);
  rmSync(path.join(disk, '.incoming'), { recursive: true });
  renameSync(disk, point);
  await stateIs('ok');
});

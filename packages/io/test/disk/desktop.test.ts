/** Tests a data directory on a laptop, where file managers leave files, and the host name changes with the network. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { open, restore } from '@quorate/member';
import { lockDirectory } from '../../src/disk/directory-lock.js';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-desktop-'));
after(() => rmSync(root, { recursive: true }));

/** Makes a directory that looks empty in Finder and in Explorer. */
function emptied(...names: readonly string[]): string {
  const dir = path.join(root, ...names);
  mkdirSync(dir, { recursive: true });
  for (const name of ['.DS_Store', '._.DS_Store', 'desktop.ini']) writeFileSync(path.join(dir, name), 'icons');
  return dir;
}

test('a data directory counts as empty if it contains only files left by a desktop file manager', async (t) => {
  for (const folder of ['wal', 'snapshots']) emptied('first', folder);
  const first = await open({ dir: emptied('first') });
  t.after(() => first.close());
  await first.kv.put('a', 'b');
  emptied('second', 'snapshots');
  const dir = emptied('second');
  const snapshot = first.door.snapshot();
  const source: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) source.push(piece.slice());
  snapshot.release();
  await restore({ source, dir, name: 'default' });
  const second = await open({ dir });
  t.after(() => second.close());
  assert.equal(String((await second.kv.get('a'))?.value), 'b');
});

test('a process warns only once while it waits for a lock held by another host', async (t) => {
  const dir = emptied('renamed');
  const claim = { pid: 7, startTime: '', boot: '', host: 'at-the-office', isLocal: false, isHeld: true };
  writeFileSync(path.join(dir, 'lock-7-1'), JSON.stringify(claim));
  const warn = t.mock.method(process, 'emitWarning', () => {});
  (await lockDirectory(dir, { takeoverTimeoutMs: 3000 })).release();
  const warnings = warn.mock.calls.map((call) => String(call.arguments[0])).join('\n');
  assert.match(warnings, /^waiting 3 s for .*renamed: the process with pid 7 on at-the-office did not close it.*$/);
});

/** Tests a data directory on a laptop, where file managers leave files. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { open, restore } from '@quorate/member';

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
  const snapshot = first.executor.snapshot();
  const source: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) source.push(piece.slice());
  snapshot.release();
  await restore({ source, dir, name: 'default' });
  const second = await open({ dir });
  t.after(() => second.close());
  assert.equal(String((await second.kv.get('a'))?.value), 'b');
});

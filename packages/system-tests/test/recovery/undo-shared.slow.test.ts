/** Tests `quorate undo --from` at the directory of an embedded store. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '@quorate/library';
import { quorate } from '@quorate/testkit/servers/command-line';

test('a shared directory gets its keys back from its backup, or from its own history', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-undo-'));
  const [dir, file] = [path.join(root, 'data'), path.join(root, 'night.db')];
  const earlier = await open({ dir });
  await earlier.kv.put('app/colour', 'blue');
  await earlier.saveSnapshot(file);
  await earlier.close();

  const store = await open({ dir, shared: true });
  t.after(async () => {
    await store.close();
    rmSync(root, { recursive: true });
  });
  const undo = (...flags: string[]) => quorate(['undo', '--prefix', 'app/', ...flags, '--yes', '-e', dir]);

  const { revision } = await store.kv.put('app/colour', 'red');
  const fromFile = await undo('--from', file);
  assert.equal(fromFile.code, 0, fromFile.err);
  assert.doesNotMatch(fromFile.err, /warning/);
  assert.equal(String((await store.kv.get('app/colour'))?.value), 'blue');

  assert.equal((await undo('--from', dir, '--revision', String(revision))).code, 0);
  assert.equal(String((await store.kv.get('app/colour'))?.value), 'red');
  assert.match((await undo('--revision', String(revision))).err, /this command requires a server, or --from/);
});

/** Tests that a closed disk holds no file open, because Windows cannot remove the directory of an open file. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { FileDisk } from '../../src/disk/file-disk.js';

test('close() waits until the descriptor of a renamed file is closed', async (t) => {
  const dir = fs.mkdtempSync(path.join(tmpdir(), 'quorate-closing-'));
  const disk = new FileDisk(dir);
  assert.ifError(await new Promise((resolve) => disk.create('a', 0, resolve)));
  const { close } = fs;
  const { mock } = t.mock.method(fs, 'close', () => {});
  syncBuiltinESMExports();
  const renamed = new Promise((resolve) => disk.rename('a', 'b', resolve));
  const [delayed] = mock.calls;
  mock.restore();
  syncBuiltinESMExports();
  assert.ok(delayed !== undefined);

  let isClosed = false;
  const closed = new Promise((resolve) => disk.close(() => resolve((isClosed = true))));
  assert.ifError(await renamed);
  assert.equal(isClosed, false);
  close(...(delayed.arguments as Parameters<typeof close>));
  await closed;
  fs.rmSync(dir, { recursive: true });
});

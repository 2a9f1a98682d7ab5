/** Tests that a closed member holds no file open, because Windows cannot remove the directory of an open file. */
import assert from 'node:assert/strict';
import fs, { type FileHandle } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitUntil } from '@quorate/testkit';
import { open } from '../../src/index.js';

test('close() waits for a running background check of the log files and leaves no file open', async (t) => {
  const dir = await fs.realpath(await fs.mkdtemp(path.join(tmpdir(), 'quorate-closing-')));
  const member = await open({ dir });
  await member.kv.put('key', 'value');
  const { open: openFile } = fs;
  const files: FileHandle[] = [];
  const { mock } = t.mock.method(fs, 'open', async (...args: Parameters<typeof openFile>) => {
    const file = await openFile(...args);
    // The pause imitates a slow disk, so that close() begins while the file is open.
    if (String(args[0]).startsWith(`${dir}/wal/`) && files.push(file) === 1) await sleep(1000);
    return file;
  });
  syncBuiltinESMExports();
  t.after(async () => {
    mock.restore();
    syncBuiltinESMExports();
    await member.close();
    await fs.rm(dir, { recursive: true });
  });

  await waitUntil(() => files.length > 0, 'a probe has opened the log');
  await member.close({ timeoutMs: 60_000 });
  assert.deepEqual(new Set(files.map(({ fd }) => fd)), new Set([-1]));
  const opened = files.length;
  // No event shows that the probe has stopped, so the probe gets time to open another file.
  await sleep(100);
  assert.equal(files.length, opened);
});

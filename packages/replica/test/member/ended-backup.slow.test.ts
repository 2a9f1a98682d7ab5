/** Tests a start without the backup settings of the last start. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { waitUntil } from '@quorate/testkit';
import { type ClusterOptions, open } from '../../src/index.js';

test('a store that has lost its backup settings warns, until the end of the backup is confirmed', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-ended-'));
  t.after(() => rmSync(root, { recursive: true }));
  const [dir, bucket] = [path.join(root, 'data'), path.join(root, 'bucket')];
  mkdirSync(bucket);
  const backup = { url: pathToFileURL(bucket).href, keyFile: 'none' };
  const { mock } = t.mock.method(process, 'emitWarning', () => {});

  /** Resolves with the status's flag and the number of warnings. */
  const start = async (options: Pick<ClusterOptions, 'backup'>): Promise<unknown> => {
    mock.resetCalls();
    await using store = await open({ dir, ...options });
    await store.kv.put('a', '1');
    if (options.backup) await waitUntil(() => (store.cluster.status().backup?.uploadedIndex ?? 0) > 0);
    const warnings = mock.calls.filter((call) => String(call.arguments[0]).includes(`delete ${dir}/backup-place`));
    return [store.cluster.status().hasBackupEnded, warnings.length];
  };

  assert.deepEqual(await start({}), [undefined, 0]);
  assert.deepEqual(await start({ backup }), [undefined, 0]);
  assert.deepEqual(await start({}), [true, 1]);
  assert.deepEqual(await start({ backup }), [undefined, 0]);
  rmSync(path.join(dir, 'backup-place'));
  assert.deepEqual(await start({}), [undefined, 0]);
});

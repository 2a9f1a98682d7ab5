/** Tests a start without the backup settings of the last start. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { waitUntil } from '@quorate/testkit';
import { type ClusterOptions, open } from '../../src/index.js';

test('a store that has had a backup opens only with backup settings, or with `none`', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-ended-'));
  t.after(() => rmSync(root, { recursive: true }));
  const [dir, bucket] = [path.join(root, 'data'), path.join(root, 'bucket')];
  mkdirSync(bucket);
  const backup = { url: pathToFileURL(bucket).href, keyFile: 'none' };

  /** Resolves with the status's flag. */
  const start = async (options: Pick<ClusterOptions, 'backup'>): Promise<unknown> => {
    await using store = await open({ dir, ...options });
    await store.kv.put('a', '1');
    if (options.backup === backup) await waitUntil(() => (store.cluster.status().backup?.uploadedIndex ?? 0) > 0);
    return store.cluster.status().hasBackupEnded;
  };
  const refusal = { code: 'data-folder', message: /has had a continuous backup.*QUORATE_BACKUP_URL=none/ };

  assert.equal(await start({}), undefined);
  assert.equal(await start({ backup }), undefined);
  await assert.rejects(start({}), refusal);
  assert.equal(await start({ backup: 'none' }), true);
  await assert.rejects(start({}), refusal);
  assert.equal(await start({ backup }), undefined);
});

/** Tests continuous backup of a shared data directory. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { waitUntil } from '@quorate/testkit';
import { Scene } from './support.js';

test('the host uploads, the next host continues its timeline, and a store without the option is warned', async (t) => {
  const scene = new Scene(t);
  const backup = { url: pathToFileURL(path.join(scene.root, 'bucket')).href, intervalMs: 100 };
  const [host, guest] = [await scene.open({ backup }), await scene.open({ backup })];
  await guest.kv.put('a', 'b');
  await waitUntil(() => host.backupStatus()?.state === 'ok', 'the first full');
  const { timeline, uploadedIndex = 0 } = host.backupStatus() ?? {};
  assert.equal(guest.backupStatus(), undefined);
  await host.close();
  await waitUntil(() => (guest.backupStatus()?.uploadedIndex ?? 0) > uploadedIndex, 'an upload of the next host');
  assert.equal(guest.backupStatus()?.timeline, timeline);
  await scene.open();
  await waitUntil(
    () => scene.warnings.some((text) => /backupUrl is file:.* there and not set here/.test(text)),
    'a warning',
  );
});

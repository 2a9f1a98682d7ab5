/** Tests continuous backup of a shared data directory. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { ContinuousBackup } from '@quorate/backup';
import type { BackupOptions } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';
import { Scene } from './support.js';

function backupIn(scene: Scene, intervalMs?: number): BackupOptions {
  const bucket = path.join(scene.root, 'bucket');
  mkdirSync(bucket);
  return { url: pathToFileURL(bucket).href, keyFile: 'none', intervalMs };
}

test("a process that takes over as host continues the previous host's backup", async (t) => {
  const scene = new Scene(t);
  const backup = backupIn(scene, 100);
  const [host, guest] = [await scene.open({ backup }), await scene.open({ backup })];
  await guest.kv.put('a', 'b');
  await waitUntil(() => host.backupStatus()?.state === 'ok', 'the first full');
  const { timeline, uploadedIndex = 0 } = host.backupStatus() ?? {};
  assert.equal(guest.backupStatus(), undefined);
  await host.close();
  await waitUntil(() => (guest.backupStatus()?.uploadedIndex ?? 0) > uploadedIndex, 'an upload of the next host');
  assert.equal(guest.backupStatus()?.timeline, timeline);

  // A process without the option would end the backup when it becomes the host.
  assert.ok(existsSync(path.join(scene.dir, 'backup-place')));
  await assert.rejects(scene.open(), /has had a continuous backup.*backup: 'none'/);
  await scene.open({ backup: 'none' });
  await waitUntil(
    () => scene.warnings.some((text) => /backupUrl is file:.* in the host but not set in this process/.test(text)),
    'a warning',
  );
});

test('a process that asks for a backup is refused while the host has none', async (t) => {
  const scene = new Scene(t);
  const backup = backupIn(scene, 100);
  const host = await scene.open();
  for (const more of [{}, { host: false }]) {
    await assert.rejects(
      scene.open({ backup, ...more }),
      /has no backup, so nothing would be backed up: .* stop them all/,
    );
  }

  const unexpanded = { ...backup, url: `${backup.url}/$STAGE` };
  await assert.rejects(scene.open({ backup: unexpanded }), /the backup URL has the variable/);

  await host.close();
  const next = await scene.open({ backup });
  await waitUntil(() => next.backupStatus()?.state === 'ok', 'the first full');
});

test('open() can be aborted while it is waiting for the backup bucket to become available', async (t) => {
  const scene = new Scene(t);
  const bucket = path.join(scene.root, 'bucket');
  const backup = backupIn(scene, 100);
  const first = await scene.open({ backup });
  await first.kv.put('a', 'b');
  await waitUntil(() => first.backupStatus()?.state === 'ok' && first.backupStatus()?.pendingMs === 0, 'the upload');
  await first.close();
  rmSync(scene.dir, { recursive: true });
  renameSync(bucket, `${bucket}.unmounted`);
  const stop = new AbortController();
  let waits = 0;
  const event = (name: string): void => {
    if (name !== 'waiting-to-restore') return;
    stop.abort();
    // A host that ignores the signal gets its bucket back, so that the test fails and does not hang.
    if (++waits === 2) renameSync(`${bucket}.unmounted`, bucket);
  };
  const options = { backup, restore: 'if-empty' } as const;
  await assert.rejects(scene.open({ ...options, signal: stop.signal, trace: { event } }), { code: 'stopped' });
  renameSync(`${bucket}.unmounted`, bucket);
  const later = new AbortController();
  const restored = await scene.open({ ...options, signal: later.signal });
  later.abort();
  assert.equal(String((await restored.kv.get('a'))?.value), 'b');
});

test('only the last process to close a shared store waits for the backup to catch up', async (t) => {
  const { mock } = t.mock.method(ContinuousBackup.prototype, 'catchUp');
  const scene = new Scene(t);
  const backup = backupIn(scene);
  const [host, guest] = [await scene.open({ backup }), await scene.open({ backup })];
  await host.close();
  assert.equal(mock.callCount(), 0);

  await guest.kv.put('a', 'b');
  await guest.close({ timeoutMs: 60_000 });
  assert.equal(mock.callCount(), 1);
});

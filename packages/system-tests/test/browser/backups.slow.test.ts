/** Tests what the pages Backups and Overview say about a continuous backup, and to whom. */
import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { connect } from '@quorate/client';
import { STEADY_ENV, waitUntil } from '@quorate/testkit';
import { optionalTool } from '@quorate/testkit/common/tools';
import { quorate } from '@quorate/testkit/servers/command-line';
import { startS3Server } from '@quorate/testkit/servers/s3';
import { startCluster } from '../common/support.js';
import { goTo, press, sees } from './actions.js';
import { backupSettings } from './backup-settings.js';
import { type Page, screenshot, tabTest } from './harness.js';
import { Site } from './site.js';

function untilState(page: Page, state: RegExp): Promise<unknown> {
  const shown = page.locator('.figure').first();
  return waitUntil(async () => state.test(await shown.innerText()), `the state ${state}`, { timeoutMs: 90_000 });
}

tabTest(
  'a bucket that fails is reported to all users, and named only to those who may monitor',
  async ({ t, openUrl }) => {
    if (!optionalTool(t, 'weed')) return;
    const bucket = await startS3Server();
    t.after(() => bucket.stop());
    const backup = { QUORATE_BACKUP_URL: bucket.url('hidden-prefix'), QUORATE_BACKUP_KEY_FILE: 'none' };
    const site = await Site.start('secure', { ...bucket.env, ...backup, QUORATE_RESTORE: 'if-empty' });
    t.after(() => site.stop());
    await site.addUser('reader', { 'app/': 'read' });
    const openAs = async (user: string): Promise<Page> =>
      openUrl(`${site.origin()}/ui/`, { token: await site.token(user) });
    const [root, reader] = [await openAs('root'), await openAs('reader')];

    // A first start finds no backup to restore, which is no problem.
    await sees(root, 'The cluster has started empty');
    for (const page of [root, reader]) await sees(page, /^Healthy\./);
    await screenshot(root, 'first-start');
    for (const page of [root, reader]) await goTo(page, 'backups');
    await untilState(root, /Working/);

    bucket.process.pause();
    await site.store.kv.put('app/a', '');
    await untilState(root, /Uploading|Failing/);
    bucket.process.resume();
    await untilState(root, /Working/);

    await bucket.process.kill();
    await site.store.kv.put('app/b', '');
    for (const page of [root, reader]) await untilState(page, /Failing/);
    await sees(root, 'Backup to s3://backups/hidden-prefix is failing');
    await sees(reader, 'Backup to (hidden) is failing');
    await screenshot(root, 'bucket-fails');
    for (const view of ['backups', 'overview']) {
      await goTo(reader, view);
      await sees(reader, 'The reason is shown only to users with the monitor permission');
      assert.doesNotMatch(await reader.content(), new RegExp(`hidden-prefix|${bucket.process.address}`));
    }
  },
);

tabTest('a backup is shown as stopped under a leader without settings, and then as ended', async ({ t, openUrl }) => {
  const cluster = await startCluster({ size: 2, env: { ...STEADY_ENV, ...backupSettings().env } });
  t.after(() => cluster.stop());
  const page = await openUrl(`http://${cluster.member('node1').address}/ui/#/backups`);
  await untilState(page, /Working/);
  const endBackup = async (name: string): Promise<void> => {
    const file = path.join(cluster.folder, `${name}.env`);
    await cluster.member(name).kill('SIGTERM');
    writeFileSync(
      file,
      `${readFileSync(file, 'utf8').replaceAll(/^QUORATE_BACKUP.*$/gm, '')}QUORATE_BACKUP_URL=none\n`,
    );
    cluster.member(name).start();
    await cluster.waitReady();
  };

  await endBackup('node2');
  if ((await cluster.leader()).name !== 'node2') {
    await goTo(page, 'members');
    await press(page, 'Make leader');
    await press(page, 'Make node2 the leader');
    await sees(page, 'node2 is the leader');
    await goTo(page, 'backups');
  }
  await untilState(page, /Stopped/);
  assert.doesNotMatch(await page.innerText('main'), /Working/);
  await screenshot(page, 'backup-stopped');

  await endBackup('node1');
  await sees(page, 'The continuous backup has ended.');
  assert.doesNotMatch(await page.innerText('main'), /if-empty/);
  await screenshot(page, 'backup-ended');
});

tabTest(
  "a young backup's Restore command works, and a restart does not make old writes young",
  async ({ t, openUrl }) => {
    const { url, env } = backupSettings();
    const cluster = await startCluster({ size: 1, env: { ...STEADY_ENV, ...env } });
    t.after(() => cluster.stop());
    const member = cluster.member('node1');
    const page = await openUrl(`http://${member.address}/ui/#/backups`);
    await untilState(page, /Working/);
    await page.getByRole('tab', { name: 'Restore' }).click();
    // The command's time is rounded up to a second, which must have passed.
    await sleep(1_000);
    const pasted = await quorate((await page.locator('pre').innerText()).split(' ').slice(1), env);
    assert.equal(pasted.code, 0, pasted.err);

    renameSync(fileURLToPath(url), path.join(cluster.folder, 'unmounted'));
    await using store = await connect(member.address);
    await store.kv.put('a', '');
    await sees(page, /s of writes not yet uploaded/);
    await member.kill();
    member.start();
    await sees(page, 'writes of unknown age not yet uploaded');
  },
);

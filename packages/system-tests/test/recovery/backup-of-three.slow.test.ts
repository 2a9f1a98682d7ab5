/**
 * The continuous backup of real processes, in a directory. everything-lost.slow.test.ts does more, and needs an S3
 * server.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { ProcessCluster, STEADY_ENV } from '@quorate/testkit';
import { expectStatus, shortLivedCommand } from '../common/support.js';

it('a three-member cluster recovers its data from a backup after losing every disk', async (t) => {
  const bucket = mkdtempSync(path.join(tmpdir(), 'quorate-bucket-'));
  const env = {
    ...STEADY_ENV,
    QUORATE_BOOTSTRAP_EXPECT: '3',
    SERVICE_RAFT_LEADER: 'false',
    QUORATE_BACKUP_URL: pathToFileURL(bucket).href,
    QUORATE_BACKUP_KEY_FILE: 'none',
    QUORATE_BACKUP_INTERVAL: '200ms',
    QUORATE_RESTORE: 'if-empty',
  };
  const cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, env });
  t.after(async () => {
    await cluster.stop();
    rmSync(bucket, { recursive: true });
  });
  const startAll = async (): Promise<void> => {
    for (const member of cluster.members) member.start();
    for (const member of cluster.members) await member.waitReady();
  };
  const statuses = () => Promise.all(cluster.members.map((member) => member.status()));

  await startAll();
  const body = { key: 'colour', value: 'blue' };
  expectStatus(await cluster.member('node2').call({ method: 'POST', path: '/key', body }), 201);
  const written = Math.max(...(await statuses()).map((status) => status?.appliedIndex ?? 0));
  await cluster.waitFor(
    async () => (await statuses()).some((status) => (status?.backup?.uploadedIndex ?? 0) >= written),
    'the upload',
  );
  await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
  for (const member of cluster.members) member.wipe();

  await startAll();
  for (const member of cluster.members) {
    const read = await member.call({ method: 'GET', path: '/key/colour' });
    expectStatus(read, 200);
    assert.match(JSON.stringify(read), /blue/);
  }
});

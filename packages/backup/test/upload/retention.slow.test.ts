/** Tests which old files the leader deletes, and which it keeps. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SnapshotFramer } from '@quorate/wal';
import { BucketError } from '../../src/common/errors.js';
import type { UploadLimits } from '../../src/upload/limits.js';
import { BackedUpCluster, restored } from './support.js';

const BRIEF: Partial<UploadLimits> = { keepMs: 1_000, fullBackupIntervalMs: 2_000, bucketCheckMs: 3_000 };

test('pruning deletes old files and keeps the whole retention window restorable', async () => {
  const keepMs = 10_000;
  const backed = await BackedUpCluster.started({
    limits: { keepMs, fullBackupIntervalMs: 4_000, bucketCheckMs: 3_000 },
  });
  const [oldest = ''] = backed.names('/done');
  for (const lease of [1n, 2n]) backed.leader.grant(lease, 600);
  backed.leader.put('leased', '', 2n);
  const dateMs = (): number => backed.leader.seams?.wallClock.dateMs() ?? 0;
  const moments: { readonly timeMs: number; readonly revision: number }[] = [];
  for (let at = 0; at < 15; at += 1) {
    await backed.write(1, 2_100);
    moments.push({ timeMs: dateMs(), revision: backed.leader.store.revision });
  }
  assert.ok(!backed.bucket.files.has(oldest) && backed.logs.length < 10 && backed.fulls <= 5);
  const { earliestMs = Infinity } = backed.status();
  assert.ok(earliestMs <= dateMs() - keepMs);
  const kept = moments.filter(({ timeMs }) => timeMs >= earliestMs);
  assert.ok(kept.length >= 5 && kept.length < 10);
  for (const { timeMs, revision } of kept) {
    assert.equal((await restored(backed.archive, { kind: 'time', timeMs })).store.revision, revision);
  }
});

test('a forward clock jump does not cause files within the retention window to be deleted', async () => {
  const backed = await BackedUpCluster.started({
    limits: { keepMs: 60_000, fullBackupIntervalMs: 4_000, bucketCheckMs: 3_000 },
  });
  await backed.write(8, 2_100);
  const files = backed.names('');
  backed.leader.dateErrorMs = 365 * 86_400_000;
  await backed.write(4, 2_100);
  assert.deepEqual(
    files.filter((name) => !backed.bucket.files.has(name)),
    [],
  );
  assert.equal(backed.status().warning, undefined);
  backed.leader.dateErrorMs = 0;
  await backed.write(2, 2_100);
  assert.match(backed.status().warning ?? '', /^the backup's latest timestamp is in the future.*restore by revision/);
});

test('a bucket that refuses deletions causes only a warning', async () => {
  const backed = await BackedUpCluster.started({
    limits: { keepMs: 1_000, fullBackupIntervalMs: 2_000, bucketCheckMs: 3_000 },
  });
  backed.bucket.intercept = async (operation, _name, perform) => {
    if (operation === 'delete') throw new BucketError('denied', 'the file is locked');
    return perform();
  };
  await backed.write(10, 1_000);
  const { state, warning } = backed.status();
  assert.deepEqual([state, warning], ['ok', 'old files were not deleted: the file is locked']);
});

test('a one-minute retention period deletes old files within minutes', async () => {
  const backed = await BackedUpCluster.started({ limits: { keepMs: 60_000, fullBackupIntervalMs: 30_000 } });
  const first = backed.names('/full/');
  await backed.write(20, 10_000);
  assert.ok(first.length > 0 && first.every((name) => !backed.bucket.files.has(name)));
});

test('retention keeps the last intact full backup while the later ones are damaged', async () => {
  const backed = await BackedUpCluster.started({ limits: BRIEF });
  const sound = backed.names('/full/');
  backed.bucket.intercept = async (operation, name, perform) => {
    const result = perform();
    if (operation === 'put' && name.endsWith('/000000')) backed.bucket.files.get(name)?.fill(0, 70);
    return result;
  };
  await backed.write(12, 1_000);
  assert.match(backed.status().warning ?? '', /old files were not deleted: .* is damaged/);
  assert.ok(sound.every((name) => backed.bucket.files.has(name)));
});

test('retention keeps the last intact full backup if the later ones were corrupted in memory', async (t) => {
  const backed = await BackedUpCluster.started({ limits: BRIEF });
  const sound = backed.names('/full/');
  const fill = Buffer.from('marker');
  const blocks = Reflect.get(SnapshotFramer.prototype, 'blocks');
  t.mock.method(SnapshotFramer.prototype, 'blocks', function (this: SnapshotFramer, slice: Uint8Array) {
    const bytes = Buffer.from(slice);
    if (bytes.includes(fill)) bytes[bytes.indexOf(fill)] = 0;
    return blocks.call(this, bytes);
  });
  await backed.write(12, 1_000, 'marker');
  assert.match(backed.status().warning ?? '', /old files were not deleted: .* cannot be loaded/);
  assert.ok(sound.every((name) => backed.bucket.files.has(name)));
});

test('the cluster uses the longest retention period of any member, even while that member is down', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { ...BRIEF, keepMs: 60_000, progressMs: 1_000 } });
  const [oldest = ''] = backed.names('/done');
  const { leader, cluster } = backed;
  await backed.write(1, 1_500);
  const { followers } = cluster;
  leader.kill();
  for (const member of followers) {
    backed.configure(member, { limits: BRIEF });
    member.kill();
    member.start();
  }
  await backed.write(8, 1_000);
  leader.start();
  await backed.write(4, 1_000);
  assert.ok(backed.bucket.files.has(oldest));
  backed.configure(leader, { limits: BRIEF });
  await backed.until(() => !backed.bucket.files.has(oldest));
});

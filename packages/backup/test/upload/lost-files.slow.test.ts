/** Tests what a cluster does about files that are lost or damaged, and about the rehearsals that find them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryBucket } from '../../src/bucket/memory-bucket.js';
import { BucketError } from '../../src/common/errors.js';
import { Archive } from '../../src/format/archive.js';
import { flagDamagedFile } from '../../src/format/notes.js';
import { rebuild } from '../../src/rebuild/rebuild.js';
import { verify } from '../../src/rebuild/verify.js';
import { BackedUpCluster, restored } from './support.js';

test('every member reports the time of the last verification', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { bucketCheckMs: 2_000 } });
  await backed.archive.writeVerification(backed.status().timeline ?? '', { timeMs: 1_234, index: 1, revision: 1 });
  await backed.until(() => backed.cluster.members.every((member) => backed.status(member).verifiedMs === 1_234));
});

test('[U2] the leader recreates the backup after the bucket is emptied, even if the cluster is idle', async () => {
  const backed = await BackedUpCluster.started({ limits: { slowPeriodMs: 5_000 } });
  await backed.write(2, 1_500);
  backed.bucket.files.clear();
  await backed.write(1);
  await backed.uploaded();
  await backed.assertRestores();
  await backed.run(12_000);
  const { earliestMs = Infinity } = backed.status();
  backed.bucket.files.clear();
  await backed.until(() => backed.fulls === 1, 6_000);
  await backed.assertRestores();
  await backed.until(() => (backed.status().earliestMs ?? 0) >= earliestMs + 12_000, 1_000);
  assert.deepEqual([backed.status().gaps, backed.names('timelines/').length], [2, 1]);
});

test('a busy leader repairs the backup after all but the newest files are deleted', async () => {
  const backed = await BackedUpCluster.started({ limits: { slowPeriodMs: 5_000 } });
  const listed = backed.names('');
  await backed.write(3, 1_500);
  for (const name of listed) backed.bucket.files.delete(name);
  await backed.write(6, 1_500);
  await backed.uploaded();
  await backed.assertRestores();
});

test('the leader repairs the backup again if more files are deleted after the first repair', async () => {
  const backed = await BackedUpCluster.started({ limits: { slowPeriodMs: 5_000 } });
  await backed.write(3, 1_500);
  for (const folder of ['/full/', '/log/']) {
    const spared = folder === '/log/' ? backed.names(folder).at(-1) : undefined;
    for (const name of backed.names(folder)) if (name !== spared) backed.bucket.files.delete(name);
    await backed.write(6, 1_500);
  }
  await backed.uploaded();
  await backed.assertRestores();
});

test('[U2] a full backup is retaken if the bucket is emptied during its upload', async () => {
  const backed = new BackedUpCluster();
  const { bucket } = backed;
  const working = bucket.intercept;
  bucket.intercept = async (operation, name, perform) => {
    if (operation === 'put' && name.endsWith('/done')) {
      bucket.files.clear();
      bucket.intercept = working;
    }
    return perform();
  };
  await backed.uploaded();
  await backed.assertRestores();
});

test('an unreadable verification record causes only a warning', async () => {
  const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 2_000 } });
  backed.bucket.intercept = async (_operation, name, perform) => {
    if (name.includes('/verified/')) throw new BucketError('denied', 'EACCES');
    return perform();
  };
  await backed.until(() => backed.status().warning !== undefined, 5_000);
  assert.match(
    `${backed.status().state} ${backed.status().warning}`,
    /^ok cannot read the recorded result of .*: EACCES$/,
  );
});

test('a member that starts with the backup disk unmounted warns until the disk is back', async () => {
  const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 3_000 } });
  const { leader, bucket } = backed;
  await backed.write(1, 1_500);
  leader.kill();
  const disk = new Map(bucket.files);
  bucket.files.clear();
  leader.start();
  await backed.write(3, 1_500);
  assert.match(backed.status().warning ?? '', /mount the backup's disk/);
  bucket.files.clear();
  for (const [name, bytes] of disk) bucket.files.set(name, bytes);
  await backed.write(4, 1_500);
  assert.equal(backed.status().warning, undefined);
  await backed.assertRestores();
  // Retention deletes the older full some day.
  for (const name of disk.keys()) if (name.includes('/full/')) bucket.files.delete(name);
  await backed.write(4, 1_500);
  assert.equal(backed.status().warning, undefined);
});

test('the earliest restorable time is updated if the bucket is emptied while retention runs', async () => {
  const backed = await BackedUpCluster.started({
    limits: { keepMs: 1_000, fullBackupIntervalMs: 2_000, bucketCheckMs: 60_000 },
  });
  const deleting: string[] = [];
  backed.bucket.intercept = async (operation, name, perform) => {
    if (operation !== 'delete' || name.includes('_notes')) return perform();
    deleting.push(name);
    return new Promise(() => {});
  };
  while (deleting.length === 0) await backed.write(1, 2_100);
  const emptiedMs = backed.leader.seams?.wallClock.dateMs() ?? Infinity;
  backed.bucket.files.clear();
  await backed.write(2, 1_500);
  assert.ok((backed.status().earliestMs ?? 0) >= emptiedMs);
});

for (const [folder, writes] of [
  ['/000000', 0],
  ['/log/', 2],
] as const) {
  test(`the leader takes a new full backup after verify() finds damage in a file matching "${folder}"`, async () => {
    const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 3_000 } });
    await backed.write(writes, 1_500);
    backed.bucket.files.get(backed.names(folder)[0] ?? '')?.fill(0, 62);
    await assert.rejects(verify(backed.archive), { kind: 'damaged' });
    await backed.run(10_000);
    assert.equal(backed.fulls, 2);
    await backed.assertRestores();
  });
}

test('a copy of the bucket can be restored even if it lacks the newest log files', async () => {
  const backed = await BackedUpCluster.started({ limits: { slowPeriodMs: 5_000 } });
  await backed.write(6, 1_000);
  const noted = backed.names('/end-').join();
  while (backed.names('/end-').join() === noted) await backed.write(1, 500);
  for (const name of backed.names('/log/').slice(-3)) backed.bucket.files.delete(name);
  assert.ok((await restored(backed.archive, { kind: 'latest' })).store.revision > 6);
});

test('the backup status ignores a verification record that is dated in the future', async () => {
  const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 2_000 } });
  const { timeline = '' } = backed.status();
  for (const [timeMs, expected] of [
    [8e12, undefined],
    [1_234, 1_234],
  ] as const) {
    await backed.archive.writeVerification(timeline, { timeMs, index: 1, revision: 1 });
    await backed.run(2_500);
    assert.equal(backed.status().verifiedMs, expected);
  }
});

test('rebuild() and verify() reject a full backup that does not match its recorded hash', async (t) => {
  const { archive: plain } = new BackedUpCluster();
  const seal = plain.sealManifest.bind(plain);
  t.mock.method(Archive.prototype, 'sealManifest', (done: Parameters<typeof seal>[0]) =>
    seal({ ...done, stateHash: '0' }),
  );
  const { archive } = await BackedUpCluster.started();
  await assert.rejects(rebuild(archive, { kind: 'latest' }), /does not match its recorded hash/);
  t.mock.method(archive.bucket, 'put', () => Promise.reject(new BucketError('denied', 'read only')));
  await assert.rejects(verify(archive), /its recorded hash; this result could not be recorded in the bucket/);
});

test('a file stays flagged as damaged until verify() has read it successfully', async () => {
  const backed = await BackedUpCluster.started({ limits: { fullBackupIntervalMs: 2_000, bucketCheckMs: 3_000 } });
  await backed.write(8, 1_000);
  for (const folder of ['/done', '/log/']) await flagDamagedFile(backed.archive, backed.names(folder)[0] ?? '');
  assert.equal((await verify(backed.archive)).warnings.length, 2);
  await backed.run(4_000);
  assert.match(backed.status().warning ?? '', /it failed `quorate backup verify`/);
  await verify(backed.archive, { isWhole: true });
  assert.deepEqual(backed.names('/bad-'), []);
});

test('the leader replaces a damaged latest full backup even if verify() fails on an older backup first', async () => {
  const backed = await BackedUpCluster.started({ limits: { fullBackupIntervalMs: 12_000, bucketCheckMs: 3_000 } });
  await backed.write(1);
  await backed.until(() => backed.fulls === 2);
  for (const name of backed.names('/000000').filter((one) => one.endsWith('/000000'))) {
    backed.bucket.files.get(name)?.fill(0, 62);
  }
  await assert.rejects(verify(backed.archive), { kind: 'damaged' });
  await backed.run(4_000);
  await backed.assertRestores();
});

test('a member configured with the wrong bucket warns again when it regains leadership', async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  const [right, wrong] = [backed.leader, backed.cluster.followers[0]];
  assert.ok(wrong !== undefined);
  backed.configure(wrong, { bucket: new MemoryBucket() });
  const lead = async (member: typeof right): Promise<void> => {
    await backed.write(2, 1_500);
    backed.leader.replica?.administer({ kind: 'transfer', target: member.id }, () => {});
    await backed.until(() => backed.cluster.leader === member && backed.status().state === 'ok');
  };
  for (const member of [wrong, right, wrong]) await lead(member);
  await backed.write(2, 1_500);
  assert.match(backed.status().warning ?? '', /started a new one/);
});

/** Tests when log files and fulls are uploaded, and what that costs in requests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketError } from '../../src/common/errors.js';
import { BackupKey } from '../../src/format/keys.js';
import { listFullBackups } from '../../src/read/full-backups.js';
import { rebuild } from '../../src/rebuild/rebuild.js';
import { BackedUpCluster, restored } from './support.js';

test('writes reach the bucket within 1.5 seconds, in one file per second', async () => {
  const backed = await BackedUpCluster.started();
  for (const idleMs of [10, 400, 990, 3_020]) {
    await backed.run(idleMs);
    await backed.write(1);
    assert.ok((await backed.uploaded()) <= 1_500);
  }
  const before = backed.logs.length;
  const begunMs = backed.cluster.nowMs;
  await backed.write(100, 50);
  const seconds = (backed.cluster.nowMs - begunMs) / 1000;
  assert.ok(Math.abs(backed.logs.length - before - seconds) <= 1.5, `${backed.logs.length - before} in ${seconds} s`);
  await backed.uploaded();
  await backed.assertRestores();
});

test('a large backlog is uploaded without waiting for the upload interval', async () => {
  const backed = await BackedUpCluster.started({ limits: { intervalMs: 3_600_000, fileBytes: 10_000 } });
  await backed.write(1, 2_000);
  const before = backed.logs.length;
  await backed.write(5, 1_000, 'v'.repeat(1_000));
  assert.equal(backed.logs.length, before);
  await backed.write(6, 1_000, 'v'.repeat(1_000));
  assert.equal(backed.logs.length, before + 1);
});

test('lease renewals are uploaded less often than writes and are not reported as pending', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { slowPeriodMs: 12_000 } });
  backed.leader.grant(7n, 20);
  await backed.uploaded();
  const before = backed.logs.length;
  for (let second = 2; second <= 14; second += 2) {
    backed.leader.ask({ kind: 'lease-renew', lease: 7n, timeMs: 0 });
    await backed.run(2_000);
    for (const member of backed.cluster.members) assert.equal(backed.status(member).pendingMs, 0);
    if (second <= 10) assert.equal(backed.logs.length, before);
  }
  assert.equal(backed.logs.length, before + 1);
});

test('a leader lists the bucket only at startup and during periodic checks, not on every upload', async () => {
  const backed = await BackedUpCluster.started({ limits: { bucketCheckMs: 12_000 } });
  await backed.run(1_000);
  const { list } = backed.bucket.requests;
  assert.ok(list <= 12, `${list} listings at the first start`);
  await backed.write(8, 1_000);
  assert.equal(backed.bucket.requests.list, list);
  await backed.write(5, 1_000);
  assert.equal(backed.bucket.requests.list, list + 6);
});

test('a new leader skips old, already checked log files when it lists the bucket', async () => {
  const backed = await BackedUpCluster.started({ limits: { fullBackupIntervalMs: 5_000, bucketCheckMs: 4_000 } });
  await backed.write(12, 1_000);
  await backed.uploaded();
  // Three pages of old files.
  const [first = ''] = backed.names('/log/');
  for (let at = 0; at < 3_000; at += 1) {
    backed.bucket.files.set(`${first.slice(0, -16)}${String(at).padStart(16, '0')}`, new Uint8Array(1));
  }
  await backed.write(300);
  await backed.uploaded();
  const { leader, bucket } = backed;
  const { list } = bucket.requests;
  leader.kill();
  leader.start();
  await backed.uploaded();
  await backed.run(1_000);
  assert.equal(bucket.requests.list - list, 9);
});

test('full backups are taken periodically, unless there are no new entries', async () => {
  const backed = await BackedUpCluster.started({ limits: { fullBackupIntervalMs: 5_000 } });
  await backed.run(12_000);
  const { fulls } = backed;
  await backed.run(12_000);
  assert.equal(backed.fulls, fulls);
  await backed.write(1, 2_000);
  assert.equal(backed.fulls, fulls + 1);
});

test('a multi-part full backup is taken when the log grows larger than the state', async () => {
  const settings = { historyMode: 'revision', historyRetentionRevisions: 1, historyBytesMax: 1 } as const;
  const backed = await BackedUpCluster.started({ settings, limits: { fullLogBytesMin: 20_000, partBytes: 512 } });
  const overwrite = async (times: number): Promise<void> => {
    for (let at = 0; at < times; at += 1) backed.leader.put('key', 'v'.repeat(1_000));
    await backed.run(3_000);
  };
  await overwrite(15);
  assert.equal(backed.fulls, 1);
  await overwrite(15);
  assert.equal(backed.fulls, 2);
  assert.notEqual(backed.names('/000002').length, 0);
  assert.equal((await restored(backed.archive, { kind: 'latest' })).store.revision, backed.leader.store.revision);
});

test('a new cluster version triggers a full backup', async () => {
  const backed = await BackedUpCluster.started();
  const { archive, bucket, leader } = backed;
  // Backups began with the latest version, so the full is made to look older.
  const [full] = await listFullBackups(archive, backed.status().timeline ?? '');
  const record = full?.record ?? assert.fail('a full exists');
  const { name, bytes } = await archive.sealManifest({ ...record, clusterVersion: record.clusterVersion - 1 });
  bucket.files.set(name, bytes);
  backed.configure(leader, {});
  await backed.write(3, 2_000);
  assert.equal(backed.fulls, 2);
});

test('rotating the encryption key triggers a full backup and leaves no gap in the log', async () => {
  const [old, fresh] = [1, 2].map((byte) => new BackupKey(new Uint8Array(32).fill(byte))) as [BackupKey, BackupKey];
  const backed = new BackedUpCluster();
  backed.configure(backed.leader, { keys: [old] });
  await backed.write(2, 1_500);
  backed.leader.kill();
  const [member] = backed.cluster.members;
  assert.ok(member);
  member.start();
  backed.cluster.until(() => member.replica !== undefined);
  backed.configure(member, { keys: [fresh, old] });
  await backed.until(() => backed.fulls === 2);
  assert.equal(backed.status().gaps, 0);
});

test("timestamps in the backup never decrease, even if the leader's clock jumps backwards", async () => {
  const backed = await BackedUpCluster.started({ size: 3 });
  const first = backed.leader;
  first.dateErrorMs = 3_600_000;
  await backed.write(2, 1_200);
  first.dateErrorMs = -3_600_000;
  await backed.write(2, 1_200);
  first.kill();
  await backed.write(2, 1_200);
  await backed.uploaded();
  const files = await Promise.all(backed.logs.map((ref) => backed.archive.readLog(ref)));
  const times = files.flatMap(({ marks }) => marks.map(({ timeMs }) => timeMs));
  assert.equal(new Set(files.map(({ writer }) => writer)).size, 2);
  assert.deepEqual(
    times,
    times.toSorted((a, b) => a - b),
  );
});

test('after a leader change, the backup and the live store map a timestamp to the same revision', async () => {
  const backed = await BackedUpCluster.started({ size: 3, limits: { intervalMs: 60_000 } });
  await backed.write(1, 1_000);
  const [follower] = backed.cluster.followers;
  follower?.pause();
  const firstMs = 1_000 * Math.ceil((backed.leader.seams?.wallClock.dateMs() ?? 0) / 1_000);
  await backed.write(12, 330);
  follower?.release();
  backed.cluster.catchUp();
  backed.leader.replica?.administer({ kind: 'transfer', target: follower?.id ?? 0 }, () => {});
  await backed.until(() => backed.cluster.leader === follower);
  await backed.uploaded();
  const { dates, revision } = backed.leader.store;
  for (let timeMs = firstMs; timeMs <= firstMs + 3_000; timeMs += 1_000) {
    const { store } = await restored(backed.archive, { kind: 'time', timeMs });
    assert.equal(store.revision, dates.revisionAt(timeMs, revision));
  }
});

test('writes awaiting upload keep their timestamps across a restart', async () => {
  const backed = await BackedUpCluster.started();
  const { bucket, leader } = backed;
  const working = bucket.intercept;
  bucket.intercept = () => Promise.reject(new BucketError('unavailable', 'the bucket is down'));
  const firstMs = 1_000 * Math.ceil((leader.seams?.wallClock.dateMs() ?? 0) / 1_000);
  await backed.write(8, 700);
  leader.kill();
  bucket.intercept = working;
  leader.start();
  await backed.uploaded();
  const { dates, revision } = backed.leader.store;
  for (let timeMs = firstMs; timeMs <= firstMs + 5_000; timeMs += 1_000) {
    const { state, moment } = await rebuild(backed.archive, { kind: 'time', timeMs });
    const expected = dates.revisionAt(timeMs, revision);
    assert.deepEqual([state.store.revision, moment.revision, moment.timeMs <= timeMs], [expected, expected, true]);
  }
});

test('an upload that gets no response is retried promptly and is not counted as an error', async () => {
  const backed = await BackedUpCluster.started();
  await backed.run(2_000);
  const { bucket } = backed;
  const working = bucket.intercept;
  bucket.intercept = () => {
    bucket.intercept = working;
    return new Promise(() => {});
  };
  await backed.write(1);
  assert.ok((await backed.uploaded()) <= 3_500);
  assert.equal(backed.status().errors, 0);
});

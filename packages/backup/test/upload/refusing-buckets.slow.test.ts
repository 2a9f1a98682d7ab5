/** Tests buckets that refuse some writes: one that locks its files, and one that is full. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketError } from '../../src/common/errors.js';
import { BackedUpCluster } from './support.js';

test('all uploads succeed with a bucket that loses every response and refuses overwrites', async () => {
  const backed = new BackedUpCluster();
  const { bucket } = backed;
  bucket.intercept = async (operation, name, perform) => {
    if (operation !== 'put') return perform();
    if (bucket.files.has(name)) throw new BucketError('denied', 'locked');
    perform();
    throw new BucketError('unavailable', 'no response');
  };
  await backed.uploaded();
  const { leader } = backed;
  leader.kill();
  leader.start();
  await backed.until(() => backed.names('/unproven-').length === 1);
  await backed.write(3, 1_000);
  await backed.uploaded();
  await backed.assertRestores();
});

test('a "denied" upload error is reported unless the bucket already contains an identical file', async () => {
  const { archive, bucket } = new BackedUpCluster();
  archive.bucket.put = () => Promise.reject(new BucketError('denied', 'locked'));
  const file = await archive.sealPart(
    { timeline: archive.newId(), writer: archive.newId(), index: 1 },
    0,
    Buffer.of(1),
  );
  await assert.rejects(archive.put(file), /locked/);
  for (const other of [file.bytes.toReversed(), Buffer.concat([file.bytes, file.bytes])]) {
    bucket.files.set(file.name, other);
    await assert.rejects(archive.put(file), /locked/);
  }
});

for (const [size, kind] of [
  [1, 'unavailable'],
  [3, 'denied'],
] as const) {
  test(`[U5] shortening the retention period frees space in a full bucket ("${kind}" errors, ${size}-member cluster)`, async () => {
    // The small log leaves the restarted members nothing to compare, so the new leader owes the bucket a note.
    const settings = { limits: { logMemoryStepBytes: 64 }, snapshotLogBytesMin: 1_024 };
    const backed = await BackedUpCluster.started({
      size,
      settings,
      limits: { fullBackupIntervalMs: 2_000, slowPeriodMs: 5_000 },
    });
    const { bucket, cluster } = backed;
    const [oldest = ''] = backed.names('/done');
    await backed.write(8, 1_000);
    bucket.intercept = async (operation, _name, perform) => {
      if (operation === 'put' && bucket.files.has(oldest)) throw new BucketError(kind, 'no space');
      return perform();
    };
    await backed.write(100, 20, 'v'.repeat(200));
    for (const member of cluster.members) backed.configure(member, { limits: { keepMs: 1_000 } });
    for (const member of cluster.members) member.kill();
    for (const member of cluster.members) member.start();
    await backed.uploaded();
    assert.equal(backed.names('/unproven-').length, 1);
    await backed.assertRestores();
  });
}

/** Tests buckets that refuse some writes: one that locks its files, and one that is full. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketError } from '@quorate/archive';
import { BackedUpCluster } from './support.js';

test('every kind of file arrives in a bucket that loses each response and refuses overwrites', async () => {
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

test('a refused upload stays an error unless the bucket has the same bytes', async () => {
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

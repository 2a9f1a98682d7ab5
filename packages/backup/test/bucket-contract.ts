/** The behaviour that every bucket must have. */
import assert from 'node:assert/strict';
import type { Bucket } from '../src/bucket/bucket.js';

export async function namesIn(bucket: Bucket, folder = '', after = ''): Promise<string[]> {
  const names: string[] = [];
  for await (const page of bucket.list(folder, after)) names.push(...page.map(({ name }) => name));
  return names;
}

export async function checkBucket(bucket: Bucket): Promise<void> {
  assert.deepEqual(await namesIn(bucket), []);
  assert.equal(await bucket.get('a/log/1', 10), undefined);
  await bucket.delete('a/log/1');

  const names = ['a/full/1-x/0', 'a/full/1-x/done', 'a/log/1', 'a/log/2', 'a/log/3', 'b/log/1', 'timelines/a.json'];
  for (const name of names.toReversed()) await bucket.put(name, Buffer.from(name));
  await bucket.put('a/log/1', Buffer.from('a/log/1'));
  assert.equal(Buffer.from((await bucket.get('a/log/1', 7)) ?? []).toString(), 'a/log/1');
  await assert.rejects(bucket.get('a/log/1', 6), { name: 'BucketError', kind: 'too-large' });
  assert.deepEqual([await bucket.has('a/log/1'), await bucket.has('a/log/4')], [true, false]);

  assert.deepEqual(await namesIn(bucket), names);
  assert.deepEqual(await namesIn(bucket, 'a/log/', 'a/log/1'), ['a/log/2', 'a/log/3']);
  assert.deepEqual(await namesIn(bucket, 'a/log/', 'a/log/20'), ['a/log/3']);
  assert.deepEqual(await namesIn(bucket, '', 'a0'), ['b/log/1', 'timelines/a.json']);
  assert.deepEqual(await namesIn(bucket, 'c/'), []);
  for await (const page of bucket.list('b/', '')) assert.deepEqual(page, [{ name: 'b/log/1', bytes: 7 }]);

  await bucket.delete('b/log/1');
  assert.deepEqual(await namesIn(bucket, '', 'a0'), ['timelines/a.json']);
  const reason = new Error('stopped');
  await assert.rejects(bucket.put('late', Uint8Array.of(1), AbortSignal.abort(reason)), reason);
  assert.equal(await bucket.get('late', 1), undefined);
}

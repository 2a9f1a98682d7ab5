import assert from 'node:assert/strict';
import {
  chownSync,
  existsSync,
  lchownSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Bucket } from '../src/bucket/bucket.js';
import { DiskQueue } from '../src/bucket/disk-queue.js';
import { MemoryBucket } from '../src/bucket/memory-bucket.js';
import { sortedNames } from '../src/bucket/sorted-names.js';
import { openArchive } from '../src/open.js';
import { checkBucket, namesIn } from './bucket-contract.js';
import { range } from './history.js';

async function directory(t: TestContext, mustExist = false): Promise<{ root: string; bucket: Bucket }> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-archive-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const root = path.join(folder, 'my backups', 'one');
  return { root, bucket: (await openArchive({ url: pathToFileURL(root).href }, { mustExist })).bucket };
}

test('directory and in-memory buckets meet the bucket contract and never overwrite a file', async (t) => {
  for (const bucket of [(await directory(t)).bucket, new MemoryBucket()]) {
    await checkBucket(bucket);
    const results = await Promise.allSettled([1, 2].map((byte) => bucket.put('a/race', Uint8Array.of(byte))));
    const winner = results.findIndex(({ status }) => status === 'fulfilled');
    assert.equal((results[1 - winner] as PromiseRejectedResult).reason.kind, 'exists');
    assert.deepEqual([...((await bucket.get('a/race', 1)) ?? [])], [winner + 1]);
  }
});

test('a directory bucket leaves no temporary files or empty folders behind', async (t) => {
  const { root, bucket } = await directory(t);
  mkdirSync(path.join(root, '.incoming'), { recursive: true });
  for (const name of ['old', 'new']) writeFileSync(path.join(root, '.incoming', name), '');
  utimesSync(path.join(root, '.incoming', 'old'), 1, 1);
  await bucket.put('a/b/c', Uint8Array.of(1));
  assert.deepEqual(await namesIn(bucket), ['a/b/c']);
  await bucket.delete('a/b/c');
  assert.deepEqual([readdirSync(root), readdirSync(path.join(root, '.incoming'))], [['.incoming'], ['new']]);
});

test('requests fail if the backup directory has vanished, or is required but does not exist', async (t) => {
  const vanished = await directory(t);
  await vanished.bucket.put('a', Uint8Array.of(1));
  rmSync(vanished.root, { recursive: true });
  for (const { root, bucket } of [vanished, await directory(t, true)]) {
    const expected = { kind: 'no-bucket', message: /does not exist: mount its disk, or create it/ };
    await assert.rejects(namesIn(bucket, 'timelines/'), expected);
    await assert.rejects(bucket.get('a', 1), expected);
    await assert.rejects(bucket.put('a', Uint8Array.of(1)), expected);
    assert.ok(!existsSync(root));
  }
});

test('requests to a directory bucket fail while its disk is unmounted', async (t) => {
  const { root, bucket } = await directory(t);
  await bucket.put('a', Uint8Array.of(1));
  renameSync(root, `${root}-disk`);
  mkdirSync(root);
  const expected = { kind: 'no-bucket', message: /no longer contains the current backup: mount its disk/ };
  for (const request of [() => bucket.put('b', Uint8Array.of(1)), () => bucket.has('a'), () => namesIn(bucket)]) {
    await assert.rejects(request, expected);
  }
  assert.deepEqual(readdirSync(root), []);
  renameSync(root, `${root}-bare`);
  renameSync(`${root}-disk`, root);
  assert.deepEqual(await namesIn(bucket), ['a']);
  renameSync(root, `${root}-disk`);
  renameSync(`${root}-bare`, root);
  mkdirSync(path.join(root, '.incoming'));
  assert.deepEqual(await namesIn(bucket), []);
});

test("files written as root belong to the directory's owner", {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async (t) => {
  const { root, bucket } = await directory(t);
  mkdirSync(root, { recursive: true });
  chownSync(root, 65_534, 65_533);
  await bucket.put('a/verified/1', Uint8Array.of(1));
  for (const name of ['.incoming', 'a', 'a/verified', 'a/verified/1']) {
    const { uid, gid } = statSync(path.join(root, name));
    assert.deepEqual([uid, gid], [65_534, 65_533], name);
  }
});

test("another user's symlink is not followed when running as root", {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async (t) => {
  for (const link of ['.incoming', 'a']) {
    const { root, bucket } = await directory(t);
    const outside = `${root}-outside`;
    for (const folder of [root, outside]) mkdirSync(folder, { recursive: true });
    writeFileSync(path.join(outside, 'old'), '');
    utimesSync(path.join(outside, 'old'), 1, 1);
    symlinkSync(outside, path.join(root, link));
    lchownSync(path.join(root, link), 65_534, 65_533);
    const refusal = { kind: 'denied', message: /is a symlink owned by user 65534/ };
    await assert.rejects(bucket.put('a/verified/1', Uint8Array.of(1)), refusal);
    await assert.rejects(bucket.delete(`${link}/old`), refusal);
    assert.deepEqual(readdirSync(outside), ['old']);
  }
});

test('a large directory is listed in order and without gaps while it grows', async (t) => {
  const { root } = await directory(t);
  mkdirSync(root, { recursive: true });
  const names = range(10_000, 14_150).map(String);
  const create = (name: string): void => linkSync(path.join(root, '..', 'empty'), path.join(root, name));
  writeFileSync(path.join(root, '..', 'empty'), '');
  for (const name of names.slice(0, -50)) create(name);
  utimesSync(root, 1, 1);
  let seen = 0;
  const listed = await sortedNames(root, () => {
    if (++seen === 2000) for (const name of names.slice(-50)) create(name);
    return true;
  });
  assert.deepEqual(listed, names.slice(0, Math.max(listed.length, names.length - 50)));
});

test('hung file operations never occupy more than two threads', async () => {
  const queue = new DiskQueue();
  const releases: (() => void)[] = [];
  const hang = (): Promise<void> => new Promise((resolve) => void releases.push(resolve));
  for (let attempt = 0; attempt < 5; attempt++) {
    const timeout = new AbortController();
    const result = queue.run(hang, timeout.signal);
    timeout.abort();
    await assert.rejects(result, { name: 'AbortError' });
  }
  const later = queue.run(async () => 'done', undefined);
  releases[0]?.();
  assert.deepEqual([await later, releases.length], ['done', 2]);
});

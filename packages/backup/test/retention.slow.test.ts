import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { BucketError } from '../src/common/errors.js';
import type { Archive } from '../src/format/archive.js';
import { listFullBackups } from '../src/read/full-backups.js';
import { applyRetention, planRetention, type RetentionResult } from '../src/retention.js';
import { at, id, inMemory, range, restore, Writer } from './history.js';

async function clean(archive: Archive, nowSecond: number, keepSeconds: number): Promise<RetentionResult> {
  const window = { nowMs: nowSecond * 1000, keepMs: keepSeconds * 1000, writer: id('a') };
  return applyRetention(archive, id('1'), planRetention(await listFullBackups(archive, id('1')), window));
}

test('retention keeps every file needed for the retention window, and at least two full backups', async () => {
  const { archive, bucket } = inMemory();
  const writer = new Writer(archive);
  for (const index of [10, 20, 30, 40]) {
    await writer.log(index - 9, index);
    await writer.full(index);
  }
  await writer.full(35, false);
  await writer.full(45, false);
  await new Writer(archive, 'b').full(25, false);
  const indexes = async (): Promise<number[]> => (await listFullBackups(archive, id('1'))).map(({ index }) => index);
  assert.deepEqual(await clean(archive, 50, 21), { deleted: 6, refused: undefined });
  assert.deepEqual(await indexes(), [20, 25, 30, 40, 45]);
  await clean(archive, 1000, 1);
  assert.deepEqual(await indexes(), [30, 40, 45]);
  assert.equal([...bucket.files.keys()].filter((name) => name.includes('/log/')).length, 2);
});

test('an unusable full backup does not count towards the minimum of two retained full backups', async () => {
  const { archive, bucket } = inMemory();
  const writer = new Writer(archive);
  for (const index of [10, 20]) await writer.full(index);
  bucket.files.delete(`${await writer.full(30)}/000000`);
  assert.equal((await clean(archive, 1000, 1)).deleted, 0);
});

test('listFullBackups() does not re-read full backups that it has already listed', async () => {
  const { archive, bucket } = inMemory();
  await new Writer(archive).full(10);
  const earlier = await listFullBackups(archive, id('1'));
  await new Writer(archive).full(20);
  const before = bucket.requests.get;
  const fulls = await listFullBackups(archive, id('1'), undefined, earlier);
  assert.deepEqual([fulls.map(({ record }) => record?.index), bucket.requests.get - before], [[10, 20], 1]);
});

test('the whole retention window stays restorable even if a cleanup fails halfway', async () => {
  const step = fc.record({
    entries: fc.integer({ min: 1, max: 3 }),
    overlap: fc.nat(3),
    full: fc.constantFrom('none', 'finished', 'finished', 'unfinished'),
    deletions: fc.option(fc.nat(12)),
  });
  const property = fc.asyncProperty(fc.array(step, { minLength: 4, maxLength: 8 }), fc.nat(8), async (steps, keep) => {
    const { archive, bucket } = inMemory();
    let allowed = 0;
    bucket.intercept = async (operation, _name, perform) => {
      if (operation === 'delete' && allowed-- <= 0) throw new BucketError('denied', 'locked');
      return perform();
    };
    await new Writer(archive).full(0);
    let last = 0;
    for (const [place, { entries, overlap, full, deletions }] of steps.entries()) {
      const writer = new Writer(archive, place % 2 === 0 ? 'a' : 'b');
      await writer.log(Math.max(1, last + 1 - overlap), last + entries);
      if (full !== 'none') await writer.full(last + 1, full === 'finished');
      last += entries;
      allowed = deletions ?? Infinity;
      const { refused } = await clean(archive, last, keep);
      assert.equal(refused !== undefined, allowed < 0);
    }
    const fulls = (await listFullBackups(archive, id('1'))).filter(({ record, problem }) => record ?? problem);
    const first = Math.min(Math.max(0, last - keep), fulls[0]?.index ?? 0);
    for (const second of range(first, last)) assert.equal((await restore(archive, at(second))).span[1], second);
  });
  await fc.assert(property, { seed: 1, numRuns: 15 });
});

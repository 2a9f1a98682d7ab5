/** Single files: their formats, their encryption, and what a reader refuses. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { MemoryBucket } from '../src/bucket/memory-bucket.js';
import { ArchiveError, BucketError } from '../src/common/errors.js';
import { Archive } from '../src/format/archive.js';
import type { LogContent } from '../src/format/log-file.js';
import { type LogFileRef, parseLogName } from '../src/format/names.js';
import { id, inMemory, KEY, momentAt, OTHER_KEY, restore, timelineOf, Writer } from './history.js';

const REF: LogFileRef = { timeline: id('1'), writer: id('a'), first: 1, last: 2 };
const SIZE_AT = 10;

function logOf(data: Uint8Array): LogContent {
  const entries = [
    { index: 1, term: 3, type: 'config', data: new Uint8Array(0) },
    { index: 2, term: 2 ** 40, type: 'normal', data: new Uint8Array(data) },
  ] as const;
  return { clusterVersion: 6, previous: undefined, entries, marks: [momentAt(2)] };
}

for (const keys of [[], [KEY]]) {
  const how = keys.length === 0 ? 'without a key' : 'with a key';

  test(`files encoded on the main thread and in the thread pool are interchangeable (${how})`, async () => {
    const { archive: inline, bucket } = inMemory(keys);
    const pooled = new Archive({ bucket, keys });
    for (const data of [randomBytes(2_200_000), Buffer.alloc(200_000, 'text')]) {
      for (const [from, to] of [
        [inline, pooled],
        [pooled, inline],
      ] as const) {
        const { bytes, sha256, name } = await from.sealLog(REF.timeline, REF.writer, logOf(data));
        assert.deepEqual(await to.openLog(REF, bytes), { ...REF, ...logOf(data), name, sha256 });
        assert.ok(bytes.length < (data.length === 200_000 ? 1000 : data.length + 200));
      }
    }
  });

  test(`a corrupted or truncated backup file is never decoded to wrong data (${how})`, async () => {
    const { archive } = inMemory(keys);
    const { bytes, name, sha256 } = await archive.sealLog(REF.timeline, REF.writer, logOf(Buffer.alloc(200, 'ab')));
    const isNamed = (error: unknown): boolean => error instanceof ArchiveError && error.message.startsWith(name);
    for (let place = 0; place < bytes.length; place++) {
      await assert.rejects(archive.openLog(REF, bytes.subarray(0, place)), isNamed);
      const changed = Uint8Array.from(bytes, (byte, offset) => (offset === place ? byte ^ (1 << (place % 8)) : byte));
      // Brotli has bits without a meaning, and the checksum covers the content.
      await archive.openLog(REF, changed).then(
        (file) => assert.deepEqual([file.sha256, keys], [sha256, []]),
        (error: unknown) => assert.ok(isNamed(error)),
      );
    }
  });

  test(`a renamed backup file is rejected (${how})`, async () => {
    const { archive } = inMemory(keys);
    const { bytes } = await archive.sealLog(REF.timeline, REF.writer, logOf(Uint8Array.of(1)));
    const elsewhere = { ...REF, timeline: id('2') };
    await assert.rejects(archive.openLog(elsewhere, bytes), { kind: 'foreign', message: /under a different name/ });
    // The digest of the name in the header is no secret.
    const forged = Buffer.from(bytes);
    forged.set((await archive.sealLog(id('2'), REF.writer, logOf(Uint8Array.of(1)))).bytes.subarray(14, 22), 14);
    await assert.rejects(archive.openLog(elsewhere, forged), { kind: 'damaged' });
  });
}

test('an encrypted backup exposes neither values nor their hashes', async () => {
  for (const keys of [[], [KEY]]) {
    const { archive, bucket } = inMemory(keys);
    const writer = new Writer(archive);
    await writer.full(0);
    await writer.log(1, 1);
    const hash = writer.previous?.sha256 ?? '';
    await writer.log(2, 2);
    const all = Buffer.concat([...bucket.files.values()]);
    assert.equal(all.includes('secret'), keys.length === 0);
    if (keys.length > 0) {
      assert.ok(![hash, Buffer.from(hash, 'hex'), Buffer.alloc(32, 1)].some((one) => all.includes(one)));
    }
  }
});

test('each backup file is encrypted with its own salt', async () => {
  const { archive } = inMemory();
  const [one, other] = await Promise.all(
    [1, 2].map(() => archive.sealLog(REF.timeline, REF.writer, logOf(Uint8Array.of(1)))),
  );
  assert.notDeepEqual(one?.bytes.subarray(62), other?.bytes.subarray(62));
});

test('after a key rotation, a restore needs the old key until a new full backup is taken', async () => {
  const { archive: before, bucket } = inMemory([KEY]);
  const { archive: during } = inMemory([OTHER_KEY, KEY], bucket);
  const { archive: afterwards } = inMemory([OTHER_KEY], bucket);
  await new Writer(before).full(0);
  await new Writer(before).log(1, 2);
  const name = await new Writer(during, 'b').log(3, 4);
  assert.deepEqual((await restore(during)).span, [0, 4]);
  await assert.rejects(restore(before), { kind: 'wrong-key', file: name, lastGood: momentAt(2) });
  await assert.rejects(restore(afterwards), {
    kind: 'wrong-key',
    message: new RegExp(`/done .*${KEY.id}.*${OTHER_KEY.id}`),
  });
  await assert.rejects(restore(inMemory([], bucket).archive), { kind: 'wrong-key', message: /no key is set/ });
  await new Writer(during, 'b').full(3);
  assert.deepEqual((await restore(afterwards)).span, [3, 4]);
});

test('log entries, full backups and timelines cannot be forged without the key', async () => {
  const forgeries: readonly ((plain: Archive) => Promise<unknown>)[] = [
    (plain) => new Writer(plain, 'b').log(3, 4),
    (plain) => new Writer(plain, 'b').full(9),
    (plain) =>
      new Writer(plain, 'b', timelineOf('2', { parent: { timeline: id('1'), index: 1, lastIndex: 2 } })).full(1),
  ];
  for (const forge of forgeries) {
    const { archive, bucket } = inMemory();
    await new Writer(archive).full(0);
    await new Writer(archive).log(1, 2);
    await forge(inMemory([], bucket).archive);
    await assert.rejects(restore(archive), { kind: 'plain', message: /is not encrypted, although a key is set/ });
  }
});

test('an oversized backup file is rejected without being fully decompressed', async () => {
  const { archive } = inMemory([]);
  const { bytes } = await archive.sealLog(REF.timeline, REF.writer, logOf(Buffer.alloc(1_000_000)));
  const claiming = (size: number): Buffer => {
    const changed = Buffer.from(bytes);
    changed.writeUInt32LE(size, SIZE_AT);
    return changed;
  };
  await assert.rejects(
    archive.openLog(REF, claiming(2 ** 32 - 1)),
    /declared size of 4294967295 bytes exceeds the limit/,
  );
  await assert.rejects(archive.openLog(REF, claiming(100)), /does not decompress to 100 bytes/);
  await archive.bucket.put(`timelines/${id('1')}.json`, Buffer.alloc(5000));
  await assert.rejects(archive.readTimeline(id('1')), { kind: 'damaged', message: /larger than 4096 bytes/ });
});

test('encoding a log file fails if its entries or timestamps are invalid', async () => {
  const { archive } = inMemory();
  const log = logOf(Uint8Array.of(1));
  const seal = (changes: Partial<LogContent>): Promise<unknown> =>
    archive.sealLog(id('1'), id('a'), { ...log, ...changes });
  await assert.rejects(seal({ marks: [momentAt(1)] }), /last time mark is not at the last entry/);
  await assert.rejects(seal({ marks: [momentAt(1), { ...momentAt(2), timeMs: 5 }] }), /is out of order/);
  await assert.rejects(seal({ marks: [{ ...momentAt(2), timeMs: 0.5 }] }), /out of range/);
  await assert.rejects(seal({ entries: log.entries.map((entry) => ({ ...entry, index: 1 })) }), /not consecutive/);
});

const nameOf = (last: string, first: string): string =>
  `${id('1')}/log/${last.padStart(16, '0')}-${first.padStart(16, '0')}-${id('a')}`;

test('file names with invalid index ranges are not parsed as log files', () => {
  assert.deepEqual(parseLogName(nameOf('2', '1')), REF);
  for (const one of [nameOf('1', '2'), nameOf('1', '0'), nameOf('9'.repeat(16), '1'), `${nameOf('2', '1')}.tmp`]) {
    assert.equal(parseLogName(one), undefined);
  }
});

test('a new verification record replaces the old record, unless the bucket denies deletions', async () => {
  const { archive, bucket } = inMemory();
  assert.equal(await archive.readVerification(id('1')), undefined);
  for (const index of [1, 2]) await archive.writeVerification(id('1'), momentAt(index));
  assert.deepEqual([await archive.readVerification(id('1')), bucket.files.size], [momentAt(2), 1]);
  bucket.delete = () => Promise.reject(new BucketError('denied', 'locked'));
  await archive.writeVerification(id('1'), momentAt(3));
  assert.deepEqual([await archive.readVerification(id('1')), bucket.files.size], [momentAt(3), 2]);
});

test('files in format 1 remain readable', async () => {
  const stored = JSON.parse(readFileSync(new URL('../../test/format-1.json', import.meta.url), 'utf8')) as Record<
    string,
    Record<string, string>
  >;
  for (const [kind, keys] of [
    ['plain', []],
    ['encrypted', [KEY]],
  ] as const) {
    const files = Object.entries(stored[kind] ?? {}).map(
      ([name, text]) => [name, Buffer.from(text, 'base64')] as const,
    );
    const { state, texts } = await restore(inMemory(keys, new MemoryBucket(new Map(files))).archive);
    assert.deepEqual([state, texts.length, texts.at(-1)], ['secret state at 1', 29, 'secret 30']);
  }
});

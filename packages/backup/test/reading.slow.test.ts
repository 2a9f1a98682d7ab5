/** Reading one timeline: targets, lost and damaged files, overlaps and forks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { MemoryBucket } from '../src/bucket/memory-bucket.js';
import { BucketError } from '../src/common/errors.js';
import { prefetch } from '../src/common/prefetch.js';
import type { Archive } from '../src/format/archive.js';
import { logName } from '../src/format/names.js';
import { readCatalog } from '../src/read/catalog.js';
import { findLogEnd } from '../src/read/log-runs.js';
import { at, id, inMemory, LATEST, momentAt, range, restore, Writer } from './history.js';

interface Backup {
  readonly archive: Archive;
  readonly bucket: MemoryBucket;
  readonly writer: Writer;
  /** The fulls at 5 and 25. */
  readonly fulls: readonly [string, string];
}

const logTo = (last: number): string => logName({ timeline: id('1'), writer: id('a'), first: last - 9, last });

/** Entries 1 to 50, ten in each file. */
async function backup(): Promise<Backup> {
  const { archive, bucket } = inMemory();
  const writer = new Writer(archive);
  for (const last of [10, 20, 30, 40, 50]) await writer.log(last - 9, last);
  return { archive, bucket, writer, fulls: [await writer.full(5), await writer.full(25)] };
}

/** Writer b is a clone of a from entry 36 on, and c continues b with a full of its own. */
async function forked(): Promise<Backup> {
  const made = await backup();
  const [clone, successor] = [new Writer(made.archive, 'b'), new Writer(made.archive, 'c')];
  clone.textOf = successor.textOf = (index) => (index < 36 ? `secret ${index}` : `clone ${index}`);
  await clone.log(34, 55);
  successor.previous = clone.previous;
  await successor.log(56, 70);
  await successor.full(60);
  return made;
}

describe('restore targets', () => {
  test('a restore starts at the newest full backup before its target and stops at the target', async () => {
    const { archive, fulls } = await backup();
    const { state, texts, reading } = await restore(archive);
    assert.deepEqual([state, texts], ['secret state at 25', range(26, 50).map((index) => `secret ${index}`)]);
    assert.deepEqual([reading.warnings, reading.isPastEnd], [[], false]);
    for (const second of [5, 6, 20, 24, 25, 26, 50]) {
      const span = [second < 25 ? 5 : 25, second];
      assert.deepEqual((await restore(archive, at(second + 0.5))).span, span);
      assert.deepEqual((await restore(archive, { kind: 'revision', revision: 2 * second })).span, span);
    }
    assert.deepEqual((await restore(archive, { kind: 'revision', revision: 61 })).span, [25, 31]);
    assert.deepEqual((await restore(archive, LATEST, { full: fulls[0] })).span, [5, 50]);
  });

  test('restoring to a point outside the backup fails with an error that names the nearest available point', async () => {
    const { archive } = await backup();
    await assert.rejects(restore(archive, at(4)), {
      kind: 'out-of-range',
      message: /earliest restorable point is .*:05.000Z \(revision 10\)/,
    });
    await assert.rejects(restore(archive, { kind: 'revision', revision: 101 }), {
      kind: 'out-of-range',
      message: /revision 100/,
    });
    assert.equal((await restore(archive, at(51))).reading.isPastEnd, true);
    assert.equal((await restore(archive, at(49.5))).reading.isPastEnd, false);
    for (const options of [{ timeline: id('9') }, { writers: [id('9')] }, { full: `${id('1')}/full/other` }]) {
      await assert.rejects(restore(archive, LATEST, options), { kind: 'out-of-range' });
    }
  });

  test("timestamps never decrease when a new leader's clock is behind", async () => {
    const { archive } = await backup();
    const next = new Writer(archive, 'b');
    next.momentAt = (index) => ({ ...momentAt(index), timeMs: 30_000 });
    await next.log(51, 60);
    assert.deepEqual((await restore(archive, at(45))).span, [25, 45]);
    assert.equal((await restore(archive)).reading.reached.timeMs, 50_000);
  });
});

describe('lost and damaged files', () => {
  test('the error for a missing log file names the file and the last restorable point', async () => {
    const { archive, bucket } = await backup();
    bucket.files.delete(logTo(40));
    const expected = {
      kind: 'missing',
      file: logTo(40),
      lastGood: momentAt(30),
      message: /entries 31 to 40; the last good moment is/,
    };
    for (const target of [LATEST, at(30.5), at(45), { kind: 'revision', revision: 62 } as const]) {
      await assert.rejects(restore(archive, target), expected);
    }
    assert.deepEqual((await restore(archive, at(30))).span, [25, 30]);
    const [timeline] = (await readCatalog(archive)).timelines;
    assert.deepEqual(
      [timeline?.gaps, timeline?.latest, timeline?.highestRevision],
      [[{ first: 31, last: 40 }], momentAt(30), 100],
    );
    assert.equal((await findLogEnd(archive, id('1'), 25)).file?.name, logTo(30));
  });

  test('a damaged log file fails only the restores that need it', async () => {
    const { archive, bucket } = await backup();
    bucket.files.set(logTo(20), bucket.files.get(logTo(20))?.slice(0, -1) ?? Buffer.of());
    await assert.rejects(restore(archive, at(15)), { kind: 'damaged', file: logTo(20), lastGood: momentAt(10) });
    assert.deepEqual((await restore(archive, at(9))).span, [5, 9]);
    assert.deepEqual((await restore(archive)).span, [25, 50]);
  });

  test('a restore that finds a damaged or incomplete full backup suggests an older full backup', async () => {
    for (const [file, kind] of [
      ['000001', 'missing'],
      ['000000', 'damaged'],
      ['done', 'damaged'],
    ] as const) {
      const { archive, bucket, fulls } = await backup();
      const name = `${fulls[1]}/${file}`;
      if (kind === 'missing') bucket.files.delete(name);
      else bucket.files.get(name)?.fill(0, 70);
      await assert.rejects(restore(archive), {
        kind,
        file: name,
        lastGood: momentAt(5),
        message: new RegExp(`older full backup ${fulls[0]}`),
      });
      assert.deepEqual((await restore(archive, LATEST, { full: fulls[0] })).span, [5, 50]);
    }
  });

  test('a restore skips an unfinished full backup, and warns if that backup is newer than the log', async () => {
    const { archive, writer } = await backup();
    await writer.full(45, false);
    assert.deepEqual((await restore(archive)).reading.warnings, []);
    await writer.full(55, false);
    const { span, reading } = await restore(archive);
    assert.deepEqual(span, [25, 50]);
    assert.match(reading.warnings.join(), /55-a+\/done is missing/);
  });

  test('a restore fails if a later full backup or verification record shows that log files are missing', async () => {
    const { archive, bucket, writer } = await backup();
    await archive.writeVerification(id('1'), momentAt(45));
    bucket.files.delete(logTo(50));
    await assert.rejects(restore(archive), {
      kind: 'missing',
      lastGood: momentAt(40),
      message: /41 to 45; the last `quorate backup verify`/,
    });
    await writer.full(60);
    await assert.rejects(restore(archive, at(55)), {
      kind: 'missing',
      lastGood: momentAt(40),
      message: /41 to 60; the full/,
    });
    assert.deepEqual((await restore(archive)).span, [60, 60]);
  });

  test('a failed bucket request is never mistaken for a shorter or empty backup', async () => {
    const { archive, bucket } = await backup();
    let left = Infinity;
    let count = 0;
    bucket.intercept = async (_operation, _name, perform) => {
      count++;
      if (left-- === 0) throw new BucketError('unavailable', 'down');
      return perform();
    };
    await restore(archive);
    for (const failing of range(0, count - 1)) {
      left = failing;
      await assert.rejects(restore(archive), { name: 'BucketError' });
    }
  });
});

describe('two leaders writing to the same backup', () => {
  test("overlapping entries are read once and keep the old leader's timestamps", async () => {
    const { archive, bucket } = await backup();
    const next = new Writer(archive, 'b');
    next.momentAt = (index) => ({ ...momentAt(index), timeMs: 70_000 });
    await next.log(35, 60);
    assert.deepEqual((await restore(archive)).span, [25, 60]);
    assert.deepEqual((await restore(archive, at(65))).span, [25, 50]);
    bucket.files.delete(logTo(40));
    await new Writer(archive, 'c').log(28, 52);
    assert.deepEqual((await restore(archive)).span, [25, 60]);
    assert.equal((await findLogEnd(archive, id('1'), 25)).index, 60);
  });

  test('conflicting log entries are reported as a fork, even if they precede the newest full backup', async () => {
    const { archive } = await forked();
    const expected = {
      kind: 'fork',
      choices: [id('a'), id('b')],
      message: /writers a+ .* and b+ .* differ from entry 36 on/,
    };
    for (const target of [LATEST, at(65)]) await assert.rejects(restore(archive, target), expected);
    await assert.rejects(restore(archive, at(40)), { ...expected, lastGood: momentAt(35) });
    await assert.rejects(restore(archive, LATEST, { writers: [id('a'), id('b')] }), expected);
    assert.deepEqual((await restore(archive, at(35))).span, [25, 35]);
  });

  test('after a fork, a restore follows the log of the writer that the caller selects', async () => {
    const { archive } = await forked();
    const original = await restore(archive, LATEST, { writers: [id('a')] });
    assert.deepEqual(
      original.texts,
      range(26, 50).map((index) => `secret ${index}`),
    );
    assert.match(original.reading.warnings.join(), /36 to 55 of writer b.*56 to 70 of writer c/);
    assert.deepEqual((await restore(archive, LATEST, { writers: [id('b')] })).span, [60, 70]);
    const { texts } = await restore(archive, at(57), { writers: [id('b')] });
    assert.deepEqual(
      texts,
      range(26, 57).map((index) => `${index < 36 ? 'secret' : 'clone'} ${index}`),
    );
  });

  test('a replaced log file breaks the hash chain', async () => {
    const { archive, bucket } = await backup();
    bucket.files.delete(logTo(40));
    const twin = new Writer(archive);
    twin.textOf = () => 'other';
    await twin.log(31, 40);
    await assert.rejects(restore(archive), { kind: 'fork', file: logTo(50), lastGood: momentAt(30) });
  });

  test('a log file that contradicts an earlier log file or a full backup is reported as a fork', async () => {
    const { archive, writer } = await backup();
    writer.textOf = () => 'other';
    const file = await writer.log(45, 55);
    await assert.rejects(restore(archive), { kind: 'fork', file, lastGood: momentAt(40) });
    writer.term = 2;
    await writer.full(35);
    await assert.rejects(restore(archive), { kind: 'fork', file: logTo(40), message: /entry 35, which has term 2/ });
  });
});

describe('long logs', () => {
  test('the catalog summarizes thousands of files without reading them', async () => {
    const { archive, bucket, writer } = await backup();
    for (const index of range(51, 4999)) {
      bucket.files.set(logName({ timeline: id('1'), writer: id('a'), first: index, last: index }), Uint8Array.of(0));
    }
    for (const index of [1000, 2000, 3000, 4999]) await writer.full(index);
    await writer.log(5000, 5001);
    const [timeline] = (await readCatalog(archive)).timelines;
    assert.deepEqual(
      timeline?.runs.map(({ first, last, files }) => [first, last, files]),
      [[1, 5001, 4955]],
    );
    assert.ok(bucket.requests.get < 20 && bucket.requests.list < 20, JSON.stringify(bucket.requests));
    assert.deepEqual((await restore(archive)).span, [4999, 5001]);
  });

  test('prefetching is limited to 64 files or 64 MiB, and is aborted when the reader stops', async () => {
    for (const [bytes, expected] of [
      [1, 64],
      [2 ** 24, 4],
      [2 ** 28, 1],
    ] as const) {
      const signals: AbortSignal[] = [];
      const load = async (_item: number, signal: AbortSignal): Promise<number> => signals.push(signal);
      const files = prefetch(range(1, 100), () => bytes, load, undefined);
      assert.deepEqual((await files.next()).value, [1, 1]);
      await setImmediate();
      assert.equal(signals.length, expected);
      await files.return(undefined);
      assert.ok(signals.every(({ aborted }) => aborted));
    }
  });
});

/** Runs the Disk contract tests on the real and the simulated disk, plus extra tests for the real disk. */
import assert from 'node:assert/strict';
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { crc32 } from 'node:zlib';
import { WITHOUT_NAMELESS_FILES, WITHOUT_SYNCED_WRITES } from '@quorate/testkit/common/capabilities';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { diskContract } from '@quorate/testkit/contracts/disk';
import {
  type RecoveredWal,
  readIdentity,
  recoverWal,
  SNAPSHOT_DIRECTORY,
  SnapshotWriter,
  writeIdentity,
} from '@quorate/wal';
import { entries, hardState, makeBatch, ORIGIN, seededRandom, show } from '@quorate/wal/test-support';
import { FileDisk } from '../../src/disk/file-disk.js';
import { toDiskError } from '../../src/disk/to-disk-error.js';
import { AverageWriteLatency } from '../../src/disk/write-latency.js';
import type { DiskDone, DiskError } from '../../src/interfaces/disk.js';
import { nodePlatform } from '../../src/system/platform.js';
import { MemoryDisk } from '../../src/virtual/memory-disk.js';

function temporaryFolder(): string {
  return mkdtempSync(join(tmpdir(), 'quorate-disk-'));
}

/** A stub that always reports a fast disk, however busy the machine is. */
const QUICK = { isQuick: true, add: (): void => {} };

for (const mayWait of [false, true]) {
  diskContract(mayWait ? 'files, short writes awaited' : 'files', async () => {
    const root = temporaryFolder();
    const disk = new FileDisk(root, QUICK);
    disk.allowBlockingWrites({ mayWait: () => mayWait, waited: () => {} });
    return {
      disk,
      close: async () => {
        await new Promise<void>((resolve) => disk.close(resolve));
        rmSync(root, { recursive: true });
      },
    };
  });
}

diskContract('memory', async () => {
  const random = seededRandom(3);
  const disk = new MemoryDisk({ schedule: (_delayMs, run) => void setImmediate(run), random });
  return { disk, close: async () => {} };
});

function finish(operation: (done: DiskDone) => void): Promise<DiskError | undefined> {
  return new Promise((resolve) => operation(resolve));
}

async function succeed(operation: (done: DiskDone) => void): Promise<void> {
  assert.equal(await finish(operation), undefined);
}

function recover(disk: FileDisk): RecoveredWal {
  const options = { segmentBytes: 256 * 1024, clusterId: 1, memberId: 2 };
  const recovery = recoverWal(disk, nodePlatform, options, ORIGIN);
  for (;;) {
    const step = recovery.next();
    if (step.done === true) return step.value;
  }
}

describe('file disk', () => {
  test('removing a large file frees its space incrementally', { skip: WITHOUT_NAMELESS_FILES }, async () => {
    const root = temporaryFolder();
    try {
      const disk = new FileDisk(root);
      const sizeBytes = 32 * 1024 * 1024;
      await succeed((done) => disk.create('large', sizeBytes, done));
      // Keep the file open, so that its size can still be observed after it is unlinked.
      const witness = openSync(join(root, 'large'), 'r');
      await succeed((done) => disk.remove('large', done));
      assert.deepEqual(disk.list(''), []);
      assert.ok(fstatSync(witness).size > sizeBytes / 2, 'freed in pieces');
      await waitUntil(() => fstatSync(witness).size < sizeBytes / 2, 'half of it freed');
      closeSync(witness);
      // Close the disk adapter while it is still truncating the removed file in the background.
      await new Promise<void>((resolve) => disk.close(resolve));
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('close() waits for pending operations, including any started by their callbacks', async () => {
    const root = temporaryFolder();
    try {
      const disk = new FileDisk(root);
      await succeed((done) => disk.makeDirectory(SNAPSHOT_DIRECTORY, done));
      const metadata = {
        index: 7,
        term: 2,
        config: { voters: [1], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
      };
      const writer = new SnapshotWriter(disk, nodePlatform, { clusterId: 1, memberId: 2 }, metadata);
      await succeed((done) => writer.write(new Uint8Array(1_000), done));
      const ends: string[] = [];
      writer.finish((error, file) => ends.push(error?.message ?? file?.file ?? 'neither'));
      await new Promise<void>((resolve) => disk.close(resolve));
      assert.deepEqual(ends, [`${SNAPSHOT_DIRECTORY}/0000000000000002-0000000000000007.snap`]);
      assert.equal(statSync(join(root, ends[0] as string)).size, writer.bytesWritten);
      assert.throws(() => disk.remove(ends[0] as string, () => {}), /remove on a closed disk/);
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('an error thrown by a completion callback is passed to onCallbackError', async () => {
    const root = temporaryFolder();
    try {
      const disk = new FileDisk(root);
      const defect = new Error('a completion throws');
      const escaped = new Promise((resolve) => {
        disk.onCallbackError = resolve;
      });
      disk.create('f', 0, () => {
        throw defect;
      });
      assert.equal(await escaped, defect);
      await succeed((done) => disk.sync('f', done));
      await new Promise<void>((resolve) => disk.close(resolve));
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('a small write runs synchronously only if blocking writes are enabled and the disk is fast', {
    skip: WITHOUT_SYNCED_WRITES,
  }, async () => {
    const root = temporaryFolder();
    try {
      let mayWait = true;
      const pace = { isQuick: true, added: 0, add: () => (pace.added += 1) };
      let waits = 0;
      const disk = new FileDisk(root, pace);
      disk.allowBlockingWrites({ mayWait: () => mayWait, waited: () => (waits += 1) });
      await succeed((done) => disk.create('f', 64 * 1024, done));
      await succeed((done) => disk.sync('f', done));
      const write = (bytes: number): Promise<void> =>
        succeed((done) => disk.writeSynced('f', 0, [new Uint8Array(bytes).fill(bytes % 251)], done));
      await write(100);
      assert.deepEqual([waits, pace.added, disk.blockingWrites], [1, 1, 1]);
      assert.equal(readFileSync(join(root, 'f'))[99], 100);
      await write(32 * 1024);
      mayWait = false;
      await write(200);
      mayWait = true;
      pace.isQuick = false;
      await write(200);
      // Large writes are left out of the disk speed estimate.
      assert.deepEqual([waits, pace.added, disk.blockingWrites], [1, 3, 1]);
      assert.equal(readFileSync(join(root, 'f'))[199], 200);
      await new Promise<void>((resolve) => disk.close(resolve));
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('a failed blocking write still invokes its callback asynchronously', {
    skip: WITHOUT_SYNCED_WRITES,
  }, async () => {
    const root = temporaryFolder();
    try {
      const disk = new FileDisk(root, QUICK);
      disk.allowBlockingWrites({ mayWait: () => true, waited: () => {} });
      await succeed((done) => disk.create('f', 4096, done));
      await succeed((done) => disk.sync('f', done));
      let hasReturned = false;
      // Offset beyond the largest possible file.
      const failing = finish((done) =>
        disk.writeSynced('f', 2 ** 52, [new Uint8Array(1)], (error) => {
          assert.ok(hasReturned);
          done(error);
        }),
      );
      hasReturned = true;
      const error = await failing;
      assert.deepEqual([error?.code, error?.operation, error?.path], ['full', 'write', 'f']);
      await new Promise<void>((resolve) => disk.close(resolve));
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('a disk is considered fast only while its average write latency is low', () => {
    const pace = new AverageWriteLatency();
    const writesUntilQuick = (): number => {
      let writes = 0;
      for (; !pace.isQuick; writes += 1) pace.add(0.1);
      return writes;
    };
    const atFirst = writesUntilQuick();
    assert.ok(atFirst > 16 && atFirst < 100, `${atFirst}`);
    for (let n = 0; n < 100; n += 1) pace.add(0.1);
    pace.add(2);
    assert.equal(pace.isQuick, true);
    pace.add(100);
    const afterStall = writesUntilQuick();
    assert.ok(afterStall > 16 && afterStall < 100, `${afterStall}`);
    for (let n = 0; n < 100; n += 1) pace.add(0.9);
    assert.equal(pace.isQuick, false);
  });

  test('disk space is allocated when a file is created', async () => {
    const root = temporaryFolder();
    try {
      const disk = new FileDisk(root);
      await succeed((done) => disk.create('f', 3 * 1024 * 1024, done));
      await succeed((done) => disk.sync('f', done));
      assert.ok(statSync(join(root, 'f')).blocks * 512 >= 3 * 1024 * 1024);
      await new Promise<void>((resolve) => disk.close(resolve));
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('the write-ahead log and the member identity are recovered from real files after a restart', async () => {
    const root = temporaryFolder();
    try {
      const identity = { clusterId: 1, memberId: 2, name: 'one', instance: 'x' };
      const list = entries(1, 5_000, 1, 3000);
      let disk = new FileDisk(root);
      await succeed((done) => writeIdentity(disk, nodePlatform, identity, done));
      let { wal } = recover(disk);
      const all: Promise<void>[] = [];
      for (const one of list) {
        all.push(succeed((done) => wal.append(makeBatch({ hardState: hardState(1, 0, 0), entries: [one] }), done)));
        if (one.index % 40 === 0) await Promise.all(all);
        // The log stays in a full segment until the next is prepared, so a busy machine needs more entries.
        if (one.index >= 500 && wal.segmentCount > 3) break;
      }
      await Promise.all(all);
      assert.ok(wal.segmentCount > 3, `${wal.segmentCount} segments`);
      await succeed((done) => wal.close(done));
      await new Promise<void>((resolve) => disk.close(resolve));

      disk = new FileDisk(root);
      assert.deepEqual(readIdentity(disk, nodePlatform), identity);
      const recovered = recover(disk);
      assert.deepEqual(show(recovered.entries), show(list.slice(0, all.length)));
      wal = recovered.wal;
      await succeed((done) => wal.whenStarted(done));
      await succeed((done) => wal.append(makeBatch({ entries: entries(all.length + 1, all.length + 1, 1) }), done));
      await succeed((done) => wal.close(done));
      await new Promise<void>((resolve) => disk.close(resolve));
      disk = new FileDisk(root);
      const last = recover(disk);
      assert.equal(last.lastIndex, all.length + 1);
      await succeed((done) => last.wal.close(done));
      await new Promise<void>((resolve) => disk.close(resolve));
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('writes succeed when the number of files exceeds the limit on open files', async () => {
    const root = temporaryFolder();
    try {
      const disk = new FileDisk(root);
      const names = Array.from({ length: 100 }, (_, i) => `f${i}`);
      for (const part of [1, 2]) {
        const written = names.map(async (name, i) => {
          if (part === 1) await succeed((done) => disk.create(name, 0, done));
          await succeed((done) => disk.write(name, part - 1, [Uint8Array.of(i)], done));
        });
        await Promise.all(written);
      }
      for (const [i, name] of names.entries()) assert.deepEqual([...readFileSync(join(root, name))], [i, i]);
      await new Promise<void>((resolve) => disk.close(resolve));
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  test('system errors are mapped to DiskError codes', () => {
    const codes = { ENOSPC: 'full', EDQUOT: 'full', ENOENT: 'not-found', EACCES: 'denied', EROFS: 'denied', EIO: 'io' };
    for (const [system, code] of Object.entries(codes)) {
      const error = toDiskError('write', 'wal/x', Object.assign(new Error('because'), { code: system }));
      assert.equal(error.code, code);
      assert.match(error.message, /write wal\/x: because/);
    }
  });

  test('a path outside the data directory causes an assertion failure', () => {
    const disk = new FileDisk(tmpdir());
    assert.throws(() => disk.size('../x'), /not a path within/);
    assert.throws(() => disk.size('/etc/passwd'), /not a path within/);
  });
});

describe('node platform', () => {
  test('Latin-1 text of any length survives a round trip', () => {
    for (const length of [0, 1, 12, 13, 47, 48, 49, 300]) {
      const bytes = Uint8Array.from({ length: length + 2 }, (_, i) => (i * 37) & 0xff);
      const text = nodePlatform.latin1(bytes, 1, length + 1);
      assert.deepEqual(
        Array.from({ length }, (_, i) => text.charCodeAt(i)),
        [...bytes.subarray(1, length + 1)],
      );
      const back = nodePlatform.allocate(length + 3);
      assert.equal(nodePlatform.writeLatin1(text, back, 2), length);
      assert.deepEqual(back.subarray(2, length + 2), bytes.subarray(1, length + 1));
    }
  });

  test('allocate() returns arrays that do not share bytes with each other', () => {
    const bytes = nodePlatform.allocate(10);
    assert.equal(bytes.length, 10);
    const neighbour = nodePlatform.allocate(10).fill(3);
    const copy = bytes.fill(1).slice();
    bytes.fill(2);
    assert.equal(copy[0], 1);
    assert.ok(neighbour.every((byte) => byte === 3));
  });

  test('allocate() rejects a negative or non-integer byte count', () => {
    for (const bytes of [Number.NaN, -1, 0.5, Number.POSITIVE_INFINITY, undefined, '5', null]) {
      assert.throws(() => nodePlatform.allocate(bytes as number), RangeError);
    }
    const first = nodePlatform.allocate(8).fill(1);
    nodePlatform.allocate(8).fill(2);
    assert.ok(first.every((byte) => byte === 1));
  });

  test('text with non-Latin-1 characters is rejected, whatever its length', () => {
    for (const text of ['\u0100', `${'a'.repeat(100)}\u0100`]) {
      assert.throws(() => nodePlatform.writeLatin1(text, new Uint8Array(200), 0), RangeError);
    }
  });

  test('crc32() can compute a checksum incrementally', () => {
    const bytes = new TextEncoder().encode('123456789');
    assert.equal(nodePlatform.crc32(bytes, 0), 0xcbf43926);
    assert.equal(nodePlatform.crc32(bytes.subarray(4), nodePlatform.crc32(bytes.subarray(0, 4), 0)), 0xcbf43926);
    // crc32() uses different code for short and long inputs, so test many lengths.
    const noise = Uint8Array.from({ length: 300 }, (_, at) => at * 167 + 13);
    for (let start = 0; start < 256; start += 1) {
      const [part, seed] = [noise.subarray(start, start + (start % 41)), (start * 0x0101_0101) >>> 0];
      assert.equal(nodePlatform.crc32(part, seed), crc32(part, seed));
    }
  });
});

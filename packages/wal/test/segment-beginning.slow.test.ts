/** Tests recovery when the first write to a log segment is interrupted at any point, or is damaged later. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { MemoryDisk } from '@quorate/io/virtual';
import { WalError } from '../src/format/errors.js';
import type { Wal } from '../src/log.js';
import { entries, entry, hardState, makeBatch, type Recovered, show, World } from './support.js';

const FIRST = 'wal/0000000000000001.log';
const SECOND = 'wal/0000000000000002.log';
const OPTIONS = { segmentBytes: 1024 };
const SECTOR_BYTES = 512;
const HEADER_BYTES = 64;
/** Number of 100-byte entries that fit in a sector when each is written separately. */
const ENTRIES_IN_SECTOR = 5;
const FULL = { index: 2, term: 5 };

/**
 * Fills the first segment with two entries from term 5 and a vote from a later term. The second segment is preallocated
 * but unused.
 */
function firstSegmentFull(world: World): Wal {
  const { wal } = world.open(OPTIONS);
  world.append(wal, { hardState: hardState(5, 3, 0), entries: entries(1, FULL.index, FULL.term, 350) });
  world.append(wal, { hardState: hardState(7, 2, 1) });
  assert.equal(wal.segmentCount, 1);
  assert.equal(world.disk.size(SECOND), OPTIONS.segmentBytes, 'the second segment is prepared');
  return wal;
}

function isWritten(world: World, offset: number, end: number): boolean {
  return world.disk.read(SECOND, offset, end - offset).some((byte) => byte !== 0);
}

/**
 * Simulates a power cut during the first write to the second log segment, before that write is synced.
 *
 * Returns the simulated environment if the segment's header sector is all that survived of the write. Returns undefined
 * for any other result.
 */
function onlyHeaderSectorLeft(seed: number): World | undefined {
  const world = new World(seed);
  const wal = firstSegmentFull(world);
  wal.append(makeBatch({ entries: [entry(3, 7, 'never acknowledged '.padEnd(700, 'x'))] }), () => {
    assert.fail('acknowledged before it was durable');
  });
  // Run the disk just far enough to complete the write, but not the sync that follows it.
  world.scheduler.steps(2);
  assert.equal(wal.segmentCount, 2);
  world.disk = world.disk.crash();
  const isOnlyHeader = isWritten(world, 0, SECTOR_BYTES) && !isWritten(world, SECTOR_BYTES, OPTIONS.segmentBytes);
  return isOnlyHeader ? world : undefined;
}

/** Tries seeds until the crash keeps only the sector with the segment header. */
function worldWithOnlyHeaderSector(): World {
  for (let seed = 1; seed <= 100; seed += 1) {
    const world = onlyHeaderSectorLeft(seed);
    if (world !== undefined) return world;
  }
  return assert.fail('no crash left the header alone');
}

/**
 * Opens the log after a crash that left the second segment with nothing but its header. New records will follow that
 * header.
 */
function openBehindHeader(world: World): Recovered {
  const recovered = world.open(OPTIONS);
  assert.deepEqual(recovered.last, FULL);
  assert.deepEqual(recovered.hardState, hardState(7, 2, 1));
  assert.equal(recovered.tornTail?.file, SECOND);
  assert.equal(recovered.tornTail.offset, HEADER_BYTES);
  assert.equal(recovered.wal.segmentCount, 2);
  return recovered;
}

describe('write-ahead log: crash during segment creation', () => {
  test('[D1] the next append rewrites the term and vote, so that older segments can be removed', () => {
    const world = worldWithOnlyHeaderSector();
    const { wal } = openBehindHeader(world);
    world.append(wal, { entries: entries(3, 4, 7) });
    world.succeed((done) => wal.release(FULL.index, done));
    assert.equal(wal.segmentCount, 1);
    world.disk = world.disk.crash();
    const again = world.open(OPTIONS, FULL);
    assert.deepEqual(again.hardState, hardState(7, 2, FULL.index));
    assert.deepEqual(show(again.all), show(entries(3, 4, 7)));
  });

  test('[D1] the previous segment is kept while it has the only copy of the term and vote', () => {
    const world = worldWithOnlyHeaderSector();
    const { wal } = openBehindHeader(world);
    world.succeed((done) => wal.release(FULL.index, done));
    assert.ok(world.disk.list('wal').includes('0000000000000001.log'), 'nothing else knows term and vote');
    world.disk = world.disk.crash();
    assert.deepEqual(world.open(OPTIONS, FULL).hardState, hardState(7, 2, FULL.index));
  });

  test('[D1] the term and vote survive a power cut that follows an unsynced append and release()', () => {
    let crashes = 0;
    for (let seed = 1; seed <= 100; seed += 1) {
      const world = onlyHeaderSectorLeft(seed);
      if (world === undefined) continue;
      crashes += 1;
      const { wal } = openBehindHeader(world);
      world.append(wal, { hardState: hardState(7, 2, FULL.index), mustSync: false });
      world.succeed((done) => wal.release(FULL.index, done));
      world.disk = world.disk.crash();
      assert.deepEqual(world.open(OPTIONS, FULL).hardState, hardState(7, 2, FULL.index), `seed ${seed}`);
    }
    assert.ok(crashes > 10, `${crashes} crashes`);
  });
});

/**
 * Makes the first write to the second segment fail after the given number of bytes. The member then restarts without a
 * power loss.
 */
function failedFirstWrite(bytes: number): World {
  const world = new World();
  // The simulated disk picks at random how many bytes a failed write stores. Rig its first random number to make it
  // pick `bytes`.
  let draw = (bound: number): number => {
    draw = (next) => world.random.integer(next);
    return Math.min(bytes, bound - 1);
  };
  const random = { integer: (bound: number): number => draw(bound) };
  world.disk = new MemoryDisk({ schedule: world.scheduler.schedule, random });
  const wal = firstSegmentFull(world);
  world.disk.failNext('write', 'io', (path) => path === SECOND);
  const batch = makeBatch({ entries: entries(3, 3, 7, 300) });
  assert.equal(world.finish((done) => wal.append(batch, done))?.code, 'io');
  assert.ok(isWritten(world, 0, bytes) && !isWritten(world, bytes, OPTIONS.segmentBytes), `${bytes} bytes are there`);
  world.disk = world.disk.kill();
  return world;
}

describe('write-ahead log: failed first write to a segment', () => {
  test('[D1] no acknowledged data is lost, no matter where the write stopped', () => {
    for (let bytes = 1; bytes <= 200; bytes += 1) {
      const world = failedFirstWrite(bytes);
      const recovered = world.open(OPTIONS);
      assert.deepEqual(show(recovered.all), show(entries(1, 2, 5, 350)), `failed after ${bytes} bytes`);
      assert.deepEqual(recovered.hardState, hardState(7, 2, 1), `failed after ${bytes} bytes`);
      world.append(recovered.wal, { entries: entries(3, 5, 7, 300) });
      world.append(recovered.wal, { entries: entries(6, 8, 7, 300) });
      world.disk = world.disk.kill();
      const expected = [...entries(1, 2, 5, 350), ...entries(3, 8, 7, 300)];
      assert.deepEqual(show(world.open(OPTIONS).all), show(expected), `failed after ${bytes} bytes`);
    }
  });

  test('[D1] no data is lost in a power cut right after recovery', () => {
    for (let bytes = 1; bytes <= 200; bytes += 7) {
      const world = failedFirstWrite(bytes);
      world.open(OPTIONS);
      world.disk = world.disk.crash();
      const recovered = world.open(OPTIONS);
      assert.deepEqual(recovered.last, FULL, `failed after ${bytes} bytes`);
      assert.deepEqual(recovered.hardState, hardState(7, 2, 1), `failed after ${bytes} bytes`);
    }
  });

  test('[D5] a complete header with a flipped bit is rejected as corrupt, not treated as a failed write', () => {
    const world = new World();
    const wal = firstSegmentFull(world);
    world.append(wal, { entries: entries(3, 3, 7, 60) });
    assert.deepEqual(
      world.disk.list('wal'),
      ['wal/0-begun-2', FIRST, SECOND].map((path) => path.slice('wal/'.length)),
    );
    for (const file of [FIRST, SECOND]) {
      for (let at = 0; at < HEADER_BYTES * 8; at += 1) {
        const offset = Math.floor(at / 8);
        world.disk.flipBit(file, offset, at % 8);
        assert.throws(
          () => world.recover(OPTIONS),
          (error) => error instanceof WalError && error.code === 'corrupt' && error.file === file,
          `${file}, bit ${at % 8} of byte ${offset}`,
        );
        world.disk.flipBit(file, offset, at % 8);
      }
    }
    assert.equal(world.recover(OPTIONS).lastIndex, 3);
  });
});

describe('write-ahead log: snapshot installation', () => {
  test('[D1] the term and vote are preserved when all segments before the snapshot are removed', () => {
    const world = new World();
    const wal = firstSegmentFull(world);
    const snapshot = { index: 50, term: 6 };
    const news = entries(51, 54, 7, 100);
    world.append(wal, { hardState: hardState(7, 2, 52), reset: snapshot, entries: news });
    world.succeed((done) => wal.release(snapshot.index, done));
    assert.equal(wal.segmentCount, 1);
    world.disk = world.disk.crash();
    const again = world.open(OPTIONS, snapshot);
    assert.deepEqual(again.hardState, hardState(7, 2, 52));
    assert.deepEqual(show(again.all), show(news));
  });
});

/** Copies the log files to a new simulated disk, because recovery modifies the files that it opens. */
function copyOf(world: World): World {
  const copy = new World();
  copy.succeed((done) => copy.disk.makeDirectory('wal', done));
  for (const path of world.disk.list('wal').map((name) => `wal/${name}`)) {
    copy.succeed((done) => copy.disk.create(path, 0, done));
    copy.succeed((done) => copy.disk.write(path, 0, [world.disk.read(path, 0, world.disk.size(path))], done));
  }
  return copy;
}

describe('write-ahead log: zeroed sectors', () => {
  test('[D5] a zeroed sector is reported as corruption, unless it is the last sector written', () => {
    const world = new World();
    const options = { segmentBytes: 4096 };
    const { wal } = world.open(options);
    let refused = 0;
    let shortened = 0;
    for (let index = 1; index <= 69; index += 1) {
      world.append(wal, { hardState: hardState(1, 1, index - 1), entries: entries(index, index, 1, 100) });
      // After the final write, damage every sector in turn. After each earlier write, damage only the first two sectors
      // of each segment.
      const within = index === 69 ? options.segmentBytes : 2 * SECTOR_BYTES;
      for (const path of world.disk.list('wal').map((name) => `wal/${name}`)) {
        for (let offset = 0; offset < within; offset += SECTOR_BYTES) {
          const damaged = copyOf(world);
          damaged.disk.loseSector(path, offset);
          try {
            const { lastIndex } = damaged.recover(options);
            shortened += lastIndex === index ? 0 : 1;
            assert.ok(lastIndex > index - ENTRIES_IN_SECTOR, `${path} at ${offset}: ${lastIndex} of ${index} entries`);
          } catch (error) {
            // If the newest segment's only sector is lost, only the marker shows that the segment was written.
            const code = offset === 0 && String(error).includes('0-begun-') ? 'missing' : 'corrupt';
            assert.ok(error instanceof WalError && error.code === code, String(error));
            refused += 1;
          }
        }
      }
    }
    // A few losses go undetected, because losing the log's last sector looks the same as an unfinished write.
    assert.ok(refused > 10 * shortened, `${refused} refused, ${shortened} taken for a torn write`);
  });
});

/**
 * A crash may tear a multi-frame write at any sector. Recovery must restore all earlier entries, and the log must
 * remain writable.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Entry } from '@quorate/raft';
import { entries, hardState, show, World } from './support.js';

const FILE = 'wal/0000000000000001.log';
const SECTOR_BYTES = 512;
/**
 * Distance, in sectors, between the points at which the test tears (interrupts) the write. Every frame boundary is such
 * a point too.
 */
const SECTOR_STEP = 149;
const OPTIONS = { segmentBytes: 1024 * 1024 };
const ACKNOWLEDGED = entries(1, 3, 1, 200);
/** The entries of the write that the test tears (interrupts partway). They take up three frames. */
const TORN = entries(4, 9, 2, 100_000);

interface Written {
  readonly bytes: Uint8Array;
  /** Start and end of the torn write, as offsets. */
  readonly from: number;
  readonly to: number;
}

function write(): Written {
  const world = new World();
  const { wal } = world.open(OPTIONS);
  world.append(wal, { hardState: hardState(1, 1, 0), entries: ACKNOWLEDGED });
  const from = 64 + wal.bytesWritten;
  world.append(wal, { hardState: hardState(2, 0, 7), entries: TORN });
  return { bytes: world.disk.read(FILE, 0, OPTIONS.segmentBytes), from, to: 64 + wal.bytesWritten };
}

function reopen(bytes: Uint8Array, where: string): readonly Entry[] {
  const world = new World();
  world.succeed((done) => world.disk.makeDirectory('wal', done));
  world.succeed((done) => world.disk.create(FILE, 0, done));
  world.succeed((done) => world.disk.write(FILE, 0, [bytes], done));
  const { all, hardState: found, wal } = world.open(OPTIONS);
  const [last] = all.slice(-1);
  assert.ok(all.length >= ACKNOWLEDGED.length && last !== undefined, where);
  assert.deepEqual(show(all), show([...ACKNOWLEDGED, ...TORN].slice(0, all.length)), where);
  assert.ok(found.term >= last.term && found.commit <= last.index, where);
  world.append(wal, { hardState: hardState(3, 2, found.commit), entries: entries(last.index + 1, last.index + 1, 3) });
  world.disk = world.disk.crash();
  assert.equal(world.recover(OPTIONS).lastIndex, last.index + 1, where);
  return all;
}

/** Returns the sectors at which to tear the write: those at frame boundaries, plus a sample of the others. */
function sectorsOf({ from, to }: Written): readonly number[] {
  const sectors: number[] = [];
  for (let sector = Math.floor(from / SECTOR_BYTES); sector * SECTOR_BYTES < to; sector += 1) {
    const place = (sector * SECTOR_BYTES - from) % 300_000;
    if (sector % SECTOR_STEP === 0 || place < 2 * SECTOR_BYTES || place > 300_000 - 2 * SECTOR_BYTES) {
      sectors.push(sector);
    }
  }
  return sectors;
}

test('[D1] recovery from a torn multi-frame write returns only complete entries, in order', () => {
  const written = write();
  const { bytes, from, to } = written;
  const lengths = new Set<number>();
  for (const sector of sectorsOf(written)) {
    const start = Math.max(from, sector * SECTOR_BYTES);
    const end = Math.min(to, (sector + 1) * SECTOR_BYTES);
    const torn = {
      'cut before': bytes.slice().fill(0, start, to),
      'cut within': bytes.slice().fill(0, Math.min(end, start + 1 + (sector % 500)), to),
      missing: bytes.slice().fill(0, start, end),
      'alone there': bytes.slice().fill(0, from, start).fill(0, end, to),
    };
    for (const [how, copy] of Object.entries(torn)) lengths.add(reopen(copy, `sector ${sector} ${how}`).length);
  }
  assert.ok(lengths.has(3) && lengths.has(6), 'the first frame alone, and none');
});

/** Tests the marker that shows the loss of the newest segments. A false refusal would be worse than that loss. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { segmentPath } from '../src/format/segment.js';
import type { Wal } from '../src/log.js';
import { entries, hardState, makeBatch, World } from './support.js';

const SMALL = { segmentBytes: 1024 };

function markersOf(world: World): readonly string[] {
  return world.disk.list('wal').filter((name) => !name.endsWith('.log'));
}

/** Appends entries until the log has begun the segment `sequence`, and returns the last index. */
function fill(world: World, wal: Wal, sequence: number, lastIndex = 0): number {
  let index = lastIndex;
  while (wal.writtenSegments.at(-1)?.sequence !== sequence) {
    index += 1;
    world.append(wal, { entries: entries(index, index, 1, 200), hardState: hardState(1, 1, index) });
  }
  return index;
}

function withoutSegmentsFrom(world: World, sequence: number): void {
  for (const path of world.disk.list('wal').map((name) => `wal/${name}`)) {
    if (path >= segmentPath(sequence)) world.disk.loseFile(path);
  }
}

test('a log without its newest segments is refused, until the marker is deleted', () => {
  for (const firstLost of [2, 3, 4]) {
    const world = new World();
    const lastIndex = fill(world, world.open(SMALL).wal, 4);
    assert.deepEqual(markersOf(world), ['0-begun-4']);
    withoutSegmentsFrom(world, firstLost);

    const refusal = { code: 'missing', file: segmentPath(4), message: /wal\/0-begun-4 .* delete that marker/ };
    assert.throws(() => world.recover(SMALL), refusal);
    world.disk.loseFile('wal/0-begun-4');
    assert.ok(world.open(SMALL).lastIndex < lastIndex);
  }
});

test('a start brings the marker up to date after a release that does not know it', () => {
  for (const left of [undefined, 'wal/0-begun-2']) {
    const world = new World();
    const { wal } = world.open(SMALL);
    const lastIndex = fill(world, wal, 4);
    world.succeed((done) => wal.release(lastIndex, done));
    world.succeed((done) => wal.close(done));
    world.disk.loseFile('wal/0-begun-4');
    if (left !== undefined) world.succeed((done) => world.disk.create(left, 0, done));

    assert.equal(world.open(SMALL, { index: lastIndex - 1, term: 1 }).lastIndex, lastIndex);
    assert.deepEqual(markersOf(world), ['0-begun-4']);
  }
});

test('a log whose marker was deleted goes on, and makes a new one', () => {
  const world = new World();
  const { wal } = world.open(SMALL);
  const lastIndex = fill(world, wal, 2);
  world.succeed((done) => world.disk.remove('wal/0-begun-2', done));
  fill(world, wal, 4, lastIndex);
  assert.deepEqual(markersOf(world), ['0-begun-4']);
});

test('a power cut at any step of three changes of segments refuses no start', () => {
  for (let seed = 1; seed <= 3; seed += 1) {
    for (let steps = 0; ; steps += 1) {
      const world = new World(seed * 1000 + steps);
      const { wal } = world.open(SMALL);
      let acknowledged = 0;
      const append = (index: number): void =>
        wal.append(makeBatch({ entries: entries(index, index, 1, 200), hardState: hardState(1, 1, index) }), () => {
          acknowledged = index;
          if (wal.segmentCount < 4) append(index + 1);
        });
      append(1);

      world.scheduler.steps(steps);
      world.disk = world.disk.crash();
      assert.ok(world.open(SMALL).lastIndex >= acknowledged);
      if (wal.segmentCount === 4 && wal.pendingBytes === 0) break;
    }
  }
});

test('the marker costs no sync', () => {
  const world = new World();
  const { wal } = world.open(SMALL);
  world.operations.length = 0;
  const writes = fill(world, wal, 4);

  // Each write has one sync. Each prepared segment has one of the file, and one of the directory.
  const prepared = world.disk.list('wal').filter((name) => name.endsWith('.log')).length - 1;
  const syncs = world.operations.filter(({ operation }) => operation.includes('sync'));
  assert.equal(syncs.length, writes + 2 * prepared);
});

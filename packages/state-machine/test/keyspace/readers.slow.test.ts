/**
 * Tests that a reader holds only the versions that it can read, and that the costliest reader is aborted when all hold
 * too much.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { ALL, apply, del, load, platform, put, range, serialise, sweepAll, text } from '@quorate/testkit/common/store';
import { type FrozenStore, historyScan, nextSlice, putOf, type RangeWalk, StateMachine } from '../../src/index.js';
import { Cursor } from '../../src/keyspace/cursor.js';

const KEYS = 200;
/** Memory of one version of each key. */
const ROUND_BYTES = KEYS * 125;

function compactAll(store: StateMachine): void {
  apply(store, { kind: 'compact', revision: store.revision });
  sweepAll(store);
}

function writeRound(store: StateMachine, round: number, keys = KEYS): void {
  for (let at = 0; at < keys; at++) apply(store, put(`k${at}`, `${round}`.padEnd(100, '.')));
}

function stalledList(store: StateMachine, operation = ALL): RangeWalk {
  const walk = store.walkRange(operation);
  assert.ok(!('kind' in walk));
  walk.retain();
  return walk;
}

/** The rounds that wrote the walk's results, and the number of results. */
function roundsIn(walk: RangeWalk): readonly [readonly number[], number] {
  const rounds: number[] = [];
  while (!walk.isDone) rounds.push(...nextSlice(walk).map(({ value }) => Number.parseInt(text(value), 10)));
  return [[...new Set(rounds)], rounds.length];
}

test('a snapshot or range read pins one version per key, however often the keys are overwritten', () => {
  const store = new StateMachine(platform);
  writeRound(store, 0);
  const [snapshot, hash] = [store.freeze(), store.stateHash()];
  writeRound(store, 1);
  const { revision } = store;
  writeRound(store, 2);
  const lists = [stalledList(store, { ...ALL, revision })];
  for (let round = 3; round < 30; round++) {
    writeRound(store, round);
    if (round === 20) lists.push(stalledList(store));
    compactAll(store);
  }
  store.checkInvariants();
  assert.equal(store.keyspace.versions.count, 5 * KEYS);
  assert.ok(store.historyBytes < 100, `${store.historyBytes} bytes of history count towards the quota`);
  assert.equal(load(serialise(snapshot)).stateHash(), hash);
  assert.deepEqual(lists.map(roundsIn), [
    [[1], KEYS],
    [[20], KEYS],
  ]);
  for (const reader of [snapshot, ...lists]) reader.release();
  sweepAll(store);
  assert.deepEqual([store.keyspace.versions.count, store.pinnedBytes], [KEYS, 0]);
});

test('a range read does not retain keys that are both created and deleted while it runs', () => {
  const store = new StateMachine(platform);
  writeRound(store, 0);
  stalledList(store);
  for (let job = 0; job < 500; job++) {
    apply(store, put(`job${job}`, ''));
    apply(store, del(`job${job}`));
  }
  apply(store, put('last', ''));
  compactAll(store);
  assert.deepEqual([store.keyspace.keys.count, store.pinnedBytes], [KEYS + 1, 0]);
});

test('deleted keys that a reader still needs do not count towards the quotas', () => {
  const store = new StateMachine(platform);
  writeRound(store, 0);
  const { bytes, heapBytes } = store;
  const list = stalledList(store);
  apply(store, del('k', 'l'));
  apply(store, put('last', ''));
  compactAll(store);
  assert.ok(store.bytes < 100 && store.heapBytes < heapBytes / 10, `${store.bytes}, ${store.heapBytes} on the heap`);
  writeRound(store, 1);
  assert.ok(store.bytes >= bytes && store.heapBytes >= heapBytes);
  assert.deepEqual(roundsIn(list), [[0], KEYS]);
});

test('a stalled read of small values does not keep large buffers in memory', () => {
  const store = new StateMachine(platform, { slabBytes: 64 * 1024 });
  for (let round = 0; round < 6; round++) {
    for (let at = 0; at < KEYS; at++) {
      apply(store, put(`k${at}`, ''));
      apply(store, putOf('large', new Uint8Array(5_000)));
    }
    stalledList(store, range('k', 'l'));
    compactAll(store);
  }
  assert.equal(store.viewCount, 6);
  assert.ok(store.slabBytes <= 4 * 64 * 1024, `${store.slabBytes} bytes of slabs`);
});

test('only the reader that retains the most memory is aborted when the limit is exceeded', () => {
  const store = new StateMachine(platform, { slowReadersBytesMax: 1.2 * ROUND_BYTES });
  writeRound(store, 0);
  const costly = stalledList(store);
  writeRound(store, 1);
  const cheap = stalledList(store);
  compactAll(store);
  assert.equal(costly.isAborted, false);
  writeRound(store, 2, KEYS / 4);
  const fresh = stalledList(store);
  compactAll(store);
  assert.deepEqual([costly.isAborted, cheap.isAborted, fresh.isAborted], [true, false, false]);
  assert.ok(store.pinnedBytes < ROUND_BYTES / 3, `${store.pinnedBytes} bytes`);
  assert.throws(() => costly.step(), /aborted/);
  assert.deepEqual(roundsIn(cheap), [[1], KEYS]);
});

test('memory shared by several readers counts only once towards the limit', () => {
  const store = new StateMachine(platform);
  writeRound(store, 0);
  const lists = Array.from({ length: 20 }, () => stalledList(store));
  writeRound(store, 1);
  store.readers.limits = () => ({ bytes: 2 * ROUND_BYTES, heapBytes: Number.POSITIVE_INFINITY });
  compactAll(store);
  assert.equal(store.viewCount, lists.length);
  store.readers.limits = () => ({ bytes: ROUND_BYTES / 2, heapBytes: Number.POSITIVE_INFINITY });
  store.sweep(1);
  assert.equal(store.viewCount, 0);
});

test('readers are aborted when their copies of the tree exceed the heap limit', () => {
  const store = new StateMachine(platform);
  store.readers.limits = () => ({ bytes: Number.POSITIVE_INFINITY, heapBytes: 10_000 });
  for (let round = 0; round < 20; round++) {
    writeRound(store, round);
    stalledList(store);
  }
  sweepAll(store);
  assert.ok(store.viewCount >= 2 && store.viewCount <= 5, `${store.viewCount} readers`);
});

test('a snapshot remains readable after its reader exceeds the memory limit', () => {
  const store = new StateMachine(platform, { slowReadersBytesMax: ROUND_BYTES / 2 });
  writeRound(store, 0);
  const [snapshot, hash] = [store.freeze(), store.stateHash()];
  writeRound(store, 1);
  compactAll(store);
  assert.deepEqual([snapshot.reader.isOverLimit, snapshot.stateHash()], [true, hash]);
});

function abortedReaders(): {
  readonly walk: RangeWalk;
  readonly backup: FrozenStore;
  readonly versions: WeakRef<object>;
} {
  const store = new StateMachine(platform);
  writeRound(store, 0);
  const walk = stalledList(store, { ...ALL, sortTarget: 'mod' });
  walk.step();
  const backup = store.freeze();
  backup.reader.onAbort = () => backup.release();
  store.readers.abortAll();
  return { walk, backup, versions: new WeakRef(store.keyspace.versions) };
}

test('an aborted range read or backup does not keep the store in memory', async () => {
  setFlagsFromString('--expose-gc');
  const { walk, backup, versions } = abortedReaders();
  await setImmediate();
  (runInNewContext('gc') as () => void)();
  assert.deepEqual([walk.isAborted, backup.keyCount, versions.deref() === undefined], [true, KEYS, true]);
});

test('processing a large range deletion does not visit keys that were deleted earlier', (t) => {
  const store = new StateMachine(platform, { markedKeysMin: KEYS, collectEvents: false });
  const fill = (round: number): void => {
    for (let at = 0; at < KEYS; at++) apply(store, put(`job/${1e6 + round * KEYS + at}`, ''));
    apply(store, del('job/', 'job0'));
  };
  for (let round = 0; round < 30; round++) fill(round);
  sweepAll(store);
  fill(30);
  const visits = t.mock.method(Cursor.prototype, 'next');
  assert.equal(historyScan(store, ALL, store.revision, store.revision).next(1)?.length, KEYS);
  assert.equal(store.sweep(KEYS), false);
  assert.ok(visits.mock.callCount() <= KEYS, `${visits.mock.callCount()} keys were visited`);
});

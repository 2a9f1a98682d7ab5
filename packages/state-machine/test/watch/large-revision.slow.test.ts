/**
 * Tests that a revision with many events reaches its watchers in one call, but is read and prepared over many turns.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { type MemberStore, openStandalone } from '@quorate/member';
import { testStore } from '@quorate/member/test-store';
import { del, load, put, serialise, sweepAll } from '@quorate/testkit/common/store';
import { ConvertedEvents, type WatchEvent, type WatchLimits } from '../../src/index.js';
import { KeyRanges } from '../../src/keyspace/key-ranges.js';
import { IntervalTree } from '../../src/watch/interval-tree.js';
import { HASHED_CHARS_MAX } from '../../src/watch/range-index.js';
import { Bench, Recorder, watchOf } from './support.js';

const KEYS = 1000;
const LIMITS = { changesPerReadMax: 10, eventsAtOnceMax: 10, sliceSteps: 10 };

function filled(lease = 0n, limits: Partial<WatchLimits> = {}): Bench {
  const bench = new Bench({ ...LIMITS, ...limits });
  bench.apply({ kind: 'lease-grant', lease: 1n, ttlSeconds: 9, timeMs: 0 });
  for (let number = 0; number < KEYS; number++) {
    bench.apply(put(`k${1000 + number}`, 'v', { lease }));
    if (lease !== 0n) bench.apply(put(`k${1000 + number}+`, 'v'));
  }
  return bench;
}

/** A sink that needs five slices to prepare a batch. */
class Preparing extends Recorder {
  slices = 0;

  prepare(): boolean {
    return ++this.slices < 5;
  }
}

for (const [name, lease, operation] of [
  ['a range', 0n, del('k', 'l')],
  ['a lease', 1n, { kind: 'lease-revoke', lease: 1n }],
] as const) {
  test(`deleting ${name} with many keys delivers all events in one batch`, () => {
    const bench = filled(lease);
    const sink = new Preparing();
    bench.watch(watchOf('k', 'l', { previous: true }), sink);
    const { versions } = bench.store.keyspace;
    let rows = versions.count;
    bench.apply(operation);
    let turns = 0;
    for (let hasWork = true; hasWork; turns++) {
      // Reading a deleted key writes its tombstone, a leaf of keys at a time.
      assert.ok(versions.count - rows <= 128, `${versions.count - rows} keys were read in one turn`);
      rows = versions.count;
      hasWork = bench.hub.poll(1);
    }
    assert.ok(turns >= KEYS / LIMITS.changesPerReadMax, `${turns} turns`);
    assert.deepEqual([sink.slices, sink.arrays.length, sink.revisions], [5, 1, [bench.store.revision]]);
    assert.deepEqual(
      sink.arrays[0]?.map(({ type, keyValue, previous }) => [type, keyValue.key, previous?.value.length]),
      Array.from({ length: KEYS }, (_, number) => ['delete', `k${1000 + number}`, 1]),
    );
  });
}

test('a compaction does not cancel a watcher that is still receiving a large deletion', () => {
  const bench = filled();
  const { sink, watcher } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  let puts = 0;
  while (sink.arrays.length === 0) {
    bench.apply(put('k', `${puts++}`));
    bench.compact(bench.store.revision);
    sweepAll(bench.store, 100);
    bench.hub.poll(1);
  }
  bench.poll();
  assert.deepEqual([sink.compactedAt, sink.lines.length, watcher.isSynced], [undefined, KEYS + puts, true]);
  sweepAll(bench.store, 100);
  bench.store.checkInvariants();
  assert.equal(bench.store.keyspace.versions.count, 1);
});

test('closing a watcher during a large deletion frees the history retained for that watcher', () => {
  const bench = filled();
  const sink = new Preparing();
  const { watcher } = bench.watch(watchOf('k', 'l'), sink);
  bench.apply(del('k', 'l'));
  while (sink.slices < 2) bench.hub.poll(1);
  watcher.close();
  bench.poll();
  assert.deepEqual([bench.store.viewCount, sink.slices, sink.lines], [0, 2, []]);
});

test('a watcher receives all events of a large deletion even if a snapshot is installed midway', () => {
  const bench = filled();
  const { sink } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  bench.hub.poll(1);
  bench.store = load(serialise(bench.store.freeze()));
  bench.store.apply({ operation: put('k', 'new'), limits: undefined });
  bench.hub.onStoreReplaced();
  bench.poll();
  assert.deepEqual([sink.lines.length, sink.lines.at(-1)], [KEYS + 1, `put k=new @${bench.store.revision}`]);
});

test('watchers opened at different times share the work of reading a large deletion', () => {
  const bench = filled();
  bench.apply(del('k', 'l'));
  const sinks = Array.from({ length: 20 }, () => {
    const { sink } = bench.watch(watchOf('k', 'l', { startRevision: bench.store.revision }));
    for (let turns = 0; turns < 3; turns++) bench.hub.poll(1);
    assert.ok(bench.store.viewCount <= 1);
    return sink;
  });
  bench.poll();
  assert.ok(sinks.every(({ lines }) => lines.length === KEYS));
  const readings = new Set(sinks.map(({ arrays }) => arrays[0])).size;
  assert.ok(readings <= 3, `${readings} readings`);
});

test('a watcher receives all events of a large deletion despite a compaction and a second deletion', () => {
  const bench = filled();
  for (let number = 0; number < KEYS; number++) bench.apply(put(`x${number}`, ''));
  const { sink } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  for (let turns = 0; turns < 5; turns++) bench.hub.poll(1);
  bench.compact(bench.store.revision);
  bench.apply(del('x', 'y'));
  bench.poll();
  assert.equal(sink.lines.length, KEYS);
});

test('a watcher receives two consecutive large deletions despite ongoing compactions', () => {
  const bench = filled();
  for (let number = 0; number < KEYS; number++) bench.apply(put(`x${number}`, ''));
  const { sink } = bench.watch(watchOf('k', 'y'));
  bench.apply(del('k', 'l'));
  bench.apply(del('x', 'y'));
  while (bench.hub.poll(10)) {
    bench.apply(put('z', ''));
    bench.compact(bench.store.revision);
  }
  assert.deepEqual([sink.compactedAt, sink.lines.length, bench.store.viewCount], [undefined, 2 * KEYS, 0]);
});

test('a watcher paused by backpressure receives the events of a large deletion after resuming', () => {
  const bench = filled();
  const asked: boolean[] = [];
  const sink = Object.assign(new Recorder(), { isFull: (isRetry = false) => asked.push(isRetry) > 0 && !isRetry });
  const { watcher } = bench.watch(watchOf('k', 'l'), sink);
  bench.apply(del('k', 'l'));
  bench.poll();
  watcher.resume();
  bench.poll();
  assert.deepEqual([asked, sink.lines.length], [[false, true], KEYS]);
});

test('watchers catch up soon after a large deletion despite ongoing writes and compactions', () => {
  const bench = filled();
  const watches = [bench.watch(watchOf('k', 'l')), bench.watch(watchOf('k1500'))];
  bench.apply(del('k', 'l'));
  let turns = 0;
  do {
    for (let puts = 0; puts < 50; puts++) bench.apply(put(puts === 0 ? 'k' : 'other', ''));
    bench.compact(bench.store.revision);
    assert.ok(++turns < 200, 'they fall behind');
  } while (bench.hub.poll(10));
  assert.deepEqual(
    watches.map(({ sink, watcher }) => [sink.compactedAt, sink.lines.length, watcher.isSynced]),
    [
      [undefined, KEYS + turns, true],
      [undefined, 1, true],
    ],
  );
});

test('the revisions after a large deletion are delivered in small batches, one per poll', () => {
  const bench = filled();
  const { sink } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  for (let puts = 0; puts < 35; puts++) bench.apply(put('k', ''));
  const calls: number[][] = [];
  for (let hasWork = true; hasWork; calls.push(sink.arrays.splice(0).map(({ length }) => length))) {
    hasWork = bench.hub.poll(1_000_000);
  }
  assert.deepEqual(calls, [[KEYS], [10], [10], [10], [5]]);
});

test('a lagging watcher is cancelled if it keeps too much compacted history in memory', () => {
  const bench = filled();
  bench.store.readers.limits = () => ({ bytes: 1_000, heapBytes: 1_000 });
  const { sink } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  bench.hub.poll(1);
  bench.apply(put('k', ''));
  bench.compact(bench.store.revision);
  sweepAll(bench.store);
  assert.deepEqual([bench.store.viewCount, bench.store.pinnedBytes], [0, 0]);
  bench.poll();
  assert.deepEqual([sink.lines, sink.compactedAt], [[], bench.store.revision]);
});

test('a watcher that has just received a large deletion is not cancelled by a compaction', () => {
  const bench = filled();
  const { sink, watcher } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  while (sink.arrays.length === 0) bench.hub.poll(1);
  for (let poll = 0; poll < 3; poll++) {
    bench.hub.poll(1);
    bench.apply(put('k1', ''));
    bench.apply(put('k2', ''));
    bench.compact(bench.store.revision);
  }
  bench.poll();
  assert.deepEqual([sink.compactedAt, sink.lines.length, watcher.isSynced], [undefined, KEYS + 6, true]);
  assert.equal(bench.store.viewCount, 0);
});

test("pending events are delivered before a jump in the store's revision cancels the watcher", () => {
  const bench = filled();
  const { sink } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  bench.apply({ kind: 'raise-revision', revision: 5_000 });
  bench.hub.onStoreReplaced();
  bench.poll();
  assert.deepEqual([sink.lines.length, sink.compactedAt], [KEYS, bench.store.revision]);
});

test('a watcher can catch up on a backlog that exceeds the event limit for a single revision', () => {
  const bench = filled(0n, { eventsPerRevisionMax: KEYS });
  const { sink, watcher } = bench.watch(watchOf('k', 'l'));
  bench.apply(del('k', 'l'));
  for (let puts = 0; puts < 2 * KEYS; puts++) bench.apply(put('k', `${puts}`));
  bench.poll();
  const values = sink.lines.slice(KEYS).map((line) => Number(/=(\d+)/.exec(line)?.[1]));
  assert.deepEqual([values, watcher.isSynced], [[...Array(2 * KEYS).keys()], true]);
});

/**
 * Fills the store with watched keys. The returned promise resolves with the number of deletions before the next put of
 * such a key.
 */
async function watchDeletions(
  store: MemberStore | ReturnType<typeof testStore>,
): Promise<{ readonly deletions: Promise<number> }> {
  await Promise.all(Array.from({ length: 3000 }, (_, number) => store.kv.put(`k${number}`, '')));
  const count = async (): Promise<number> => {
    let events = 0;
    for await (const { type } of store.watch({ prefix: 'k' })) {
      if (type === 'put') break;
      events++;
    }
    return events;
  };
  const deletions = count();
  await setImmediate();
  return { deletions };
}

test('a watch on an embedded store survives a compaction that follows a large deletion', async (t) => {
  const store = openStandalone();
  t.after(() => store.close());
  const { deletions } = await watchDeletions(store);
  await store.kv.deleteRange({ prefix: 'k' });
  await store.kv.put('other', '');
  await store.kv.compact((await store.kv.put('other', '')).revision);
  await store.kv.put('k', '');
  assert.equal(await deletions, 3000);
});

test("advancing a test store's clock delivers all pending events of a large deletion", async (t) => {
  const store = testStore();
  t.after(() => store.close());
  const { deletions } = await watchDeletions(store);
  await store.kv.deleteRange({ prefix: 'k' });
  await store.kv.put('k', '');
  await store.clock.advance(1);
  assert.equal(await Promise.race([deletions, Promise.resolve('not yet')]), 3000);
});

test('ConvertedEvents processes a large batch in steps and converts each event only once', () => {
  let conversions = 0;
  const converted = new ConvertedEvents(() => conversions++);
  const events = Array.from({ length: 2500 }, () => ({}) as WatchEvent);
  assert.deepEqual([converted.prepare(events), conversions], [true, 1000]);
  while (converted.prepare(events));
  assert.deepEqual([converted.of(events), conversions], [[...events.keys()], 2500]);
});

for (const [eventsPerRevisionMax, served] of [
  [1_000, 60],
  [100, 2],
] as const) {
  test(`${served} of 60 watchers receive a large transaction when the event limit is ${eventsPerRevisionMax}`, () => {
    const bench = new Bench({ pairsAtOnceMax: 100, eventsPerRevisionMax });
    const sinks = Array.from({ length: 60 }, () => new Recorder());
    for (const [at, sink] of sinks.entries()) bench.watch(watchOf('k', `l${at}`), sink);
    const outside = new Recorder();
    bench.watch(watchOf('m', 'n'), outside);
    const success = Array.from({ length: 50 }, (_, at) => put(`k${at}`, 'v'));
    bench.apply({ kind: 'txn', compares: [], success, failure: [] });
    bench.apply(put('m', 'v'));
    const reached = (): number => sinks.filter(({ arrays }) => arrays[0]?.length === 50).length;
    assert.deepEqual([reached(), outside.arrays.length], [0, 1]);
    let turns = 0;
    while (bench.hub.poll(1)) turns++;
    assert.deepEqual([turns >= 15, reached(), bench.hub.stats.watchers], [true, served, served + 1]);
  });
}

test('keys that are too long to hash can be watched like any other key', () => {
  const bench = new Bench();
  const keys = ['1', '2'].map((last) => 'k'.repeat(HASHED_CHARS_MAX) + last);
  const sinks = keys.map(() => new Recorder());
  const watchers = keys.map((key, at) => bench.watch(watchOf(key, undefined), sinks[at] as Recorder));
  for (const key of keys) bench.apply(put(key, 'v'));
  watchers[0]?.watcher.close();
  for (const key of keys) bench.apply(put(key, 'v'));
  assert.deepEqual(
    sinks.map(({ revisions }) => revisions),
    [[2], [3, 5]],
  );
});

test('a watch on a very long key sees a range deletion without copying the whole key', (t) => {
  const bench = filled(0n, { changesPerReadMax: 1_000, eventsAtOnceMax: 1_000 });
  const [key, neighbour] = ['1', '2'].map((last) => `k${'x'.repeat(HASHED_CHARS_MAX)}${last}`) as [string, string];
  for (const one of [key, neighbour]) bench.apply(put(one, 'v'));
  const inserts = t.mock.method(IntervalTree.prototype, 'insert').mock;
  const adds = t.mock.method(KeyRanges.prototype, 'add').mock;
  const sink = new Recorder();
  bench.watch(watchOf(key, undefined), sink);
  bench.apply(del('k', 'l'));
  assert.deepEqual(sink.revisions, [bench.store.revision]);
  assert.equal(inserts.callCount(), 0);
  assert.deepEqual(
    adds.calls.map((call) => call.arguments[0].key.length),
    [256],
  );
});

test('an event for a long key reuses the key string that the store already holds', (t) => {
  const bench = new Bench();
  const key = 'k'.repeat(200);
  bench.watch(watchOf(key, undefined), new Recorder());
  const { mock } = t.mock.method(bench.store.keyspace.keys, 'text');
  bench.apply(put(key, 'v'));
  assert.equal(mock.callCount(), 1);
});

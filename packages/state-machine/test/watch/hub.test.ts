/** Tests the watch hub. Each test covers one rule or one known bug. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { del, load, platform, put, serialise, sweepAll, txn } from '@quorate/testkit/common/store';
import { StateMachine } from '../../src/index.js';
import { Bench, Recorder, watchOf } from './support.js';

test('a watch without a start revision receives only new events', () => {
  const bench = new Bench();
  bench.apply(put('a', '0'));
  const { sink, watcher } = bench.watch(watchOf('a'));
  assert.equal(watcher.isSynced, true);
  assert.equal(watcher.revision, 2);
  bench.apply(put('a', '1'));
  bench.apply(put('b', '1'));
  bench.apply(del('a'));
  assert.deepEqual(sink.take(), ['put a=1 @3 (was 0 @2)', 'delete a @5 (was 1 @3)']);
  assert.deepEqual(sink.revisions, [3, 5]);
  assert.equal(watcher.revision, 5);
  assert.equal(bench.hub.hasWork, false);
});

test('a watch from a past revision replays the history when poll() is called', () => {
  const bench = new Bench();
  for (const value of ['0', '1', '2']) {
    bench.apply(put('a', value));
    bench.apply(put('b', value));
  }
  const { sink, watcher } = bench.watch(watchOf('a', undefined, { startRevision: 4, previous: true }));
  const second = bench.watch(watchOf('a', 'c', { startRevision: 6 }));
  assert.equal(bench.wakes, 1);
  assert.equal(watcher.isSynced, false);
  assert.equal(watcher.revision, 3);
  assert.deepEqual(sink.take(), []);
  bench.poll();
  assert.deepEqual(sink.take(), ['put a=1 @4 (was 0 @2)', 'put a=2 @6 (was 1 @4)']);
  assert.deepEqual(
    second.sink.lines.map((line) => line.slice(0, 10)),
    ['put a=2 @6', 'put b=2 @7'],
  );
  assert.equal(watcher.isSynced, true);
  assert.equal(watcher.revision, 7);
  bench.apply(put('a', '3'));
  assert.deepEqual(sink.take(), ['put a=3 @8 (was 2 @6)']);
});

test('a watch from a future revision reports nothing until that revision is reached', () => {
  const bench = new Bench();
  const { sink, watcher } = bench.watch(watchOf('a', undefined, { startRevision: 4 }));
  bench.apply(put('a', '0'));
  bench.apply(put('a', '1'));
  assert.deepEqual(sink.take(), []);
  assert.equal(watcher.isSynced, false);
  assert.equal(watcher.revision, 3);
  bench.apply(put('a', '2'));
  assert.deepEqual(sink.take(), ['put a=2 @4 (was 1 @3)']);
  assert.equal(watcher.isSynced, true);
});

test('a watch from a future revision receives no earlier events when a snapshot is installed [B80]', () => {
  const bench = new Bench();
  bench.apply(put('a', '0'));
  const early = bench.watch(watchOf('a', undefined, { startRevision: 4 }));
  const late = bench.watch(watchOf('a', undefined, { startRevision: 9 }));
  const leader = load(serialise(bench.store.freeze()));
  for (const value of ['1', '2', '3', '4']) leader.apply({ operation: put('a', value), limits: undefined });
  bench.store = load(serialise(leader.freeze()), 1000, { collectEvents: false });
  bench.hub.onStoreReplaced();
  assert.equal(early.watcher.isSynced, false);
  bench.poll();
  assert.deepEqual(
    early.sink.lines.map((line) => line.slice(0, 10)),
    ['put a=2 @4', 'put a=3 @5', 'put a=4 @6'],
  );
  assert.equal(early.watcher.isSynced, true);
  bench.apply(put('a', '5'));
  bench.apply(put('a', '6'));
  assert.deepEqual(late.sink.lines, []);
  assert.equal(late.watcher.isSynced, false);
  bench.apply(put('a', '7'));
  assert.deepEqual(late.sink.lines, ['put a=7 @9 (was 6 @8)']);
});

test('watchers continue without duplicates or gaps after a snapshot is installed [B73]', () => {
  const bench = new Bench();
  const { sink, watcher } = bench.watch(watchOf('a', '\0'));
  bench.apply(put('a', '0'));
  bench.apply(put('b', '0'));
  const leader = load(serialise(bench.store.freeze()));
  leader.apply({ operation: del('a'), limits: undefined });
  leader.apply({ operation: put('c', '1'), limits: undefined });
  bench.store = load(serialise(leader.freeze()), 1000, { collectEvents: false });
  bench.hub.onStoreReplaced();
  assert.equal(watcher.isSynced, false);
  assert.equal(watcher.revision, 3);
  bench.poll();
  bench.apply(put('d', '2'));
  assert.deepEqual(
    sink.lines.map((line) => line.replace(/ \(.*/, '')),
    ['put a=0 @2', 'put b=0 @3', 'delete a @4', 'put c=1 @5', 'put d=2 @6'],
  );
});

test('installing a snapshot cancels watchers that need history missing from the snapshot', () => {
  const bench = new Bench();
  const { sink, watcher } = bench.watch(watchOf('a'));
  bench.apply(put('a', '0'));
  const leader = load(serialise(bench.store.freeze()));
  leader.apply({ operation: put('b', '0'), limits: undefined });
  leader.apply({ operation: put('b', '1'), limits: undefined });
  leader.apply({ operation: { kind: 'compact', revision: 4 }, limits: undefined });
  bench.store = load(serialise(leader.freeze()), 1000, { collectEvents: false });
  bench.hub.onStoreReplaced();
  bench.poll();
  assert.equal(sink.compactedAt, 4);
  assert.equal(watcher.isSynced, false);
  assert.equal(bench.hub.stats.watchers, 0);
  assert.equal(bench.store.collectEvents, false);
});

test('a watch starting at the compacted revision receives a deletion made at that revision [B76]', () => {
  const bench = new Bench();
  bench.apply(put('a', '0'));
  bench.apply(put('b', '0'));
  bench.apply(del('a'));
  bench.apply(put('b', '1'));
  bench.compact(4);
  sweepAll(bench.store);
  const { sink } = bench.watch(watchOf('a', '\0', { startRevision: 4, previous: true }));
  const lost = bench.watch(watchOf('b', undefined, { startRevision: 3 }));
  assert.equal(lost.sink.compactedAt, undefined);
  bench.poll();
  assert.deepEqual(sink.lines, ['delete a @4', 'put b=1 @5 (was 0 @3)']);
  assert.equal(lost.sink.compactedAt, 4);
  assert.deepEqual(lost.sink.lines, []);
});

test('compaction cancels only the watchers that still need the compacted revisions', () => {
  const bench = new Bench({ changesPerReadMax: 1, sliceSteps: 1 });
  for (let index = 0; index < 10; index++) bench.apply(put('a', String(index)));
  const slow = bench.watch(watchOf('a', undefined, { startRevision: 2 }));
  const near = bench.watch(watchOf('a', undefined, { startRevision: 8 }));
  const synced = bench.watch(watchOf('a'));
  bench.hub.poll(1);
  bench.compact(8);
  sweepAll(bench.store);
  bench.poll();
  assert.equal(slow.sink.compactedAt, 8);
  assert.equal(slow.sink.lines.length, slow.watcher.revision - 1);
  assert.deepEqual(near.sink.lines.length, 4);
  assert.equal(near.watcher.isSynced, true);
  assert.equal(synced.watcher.isSynced, true);
});

test('a watcher is paused on backpressure, and catches up when it resumes [B74]', () => {
  const bench = new Bench();
  const sink = new Recorder(1);
  const { watcher } = bench.watch(watchOf('a', '\0'), sink);
  const other = bench.watch(watchOf('a'));
  bench.apply(put('a', '0'));
  bench.apply(put('a', '1'));
  bench.apply(put('b', '2'));
  assert.deepEqual(sink.lines, ['put a=0 @2']);
  assert.equal(watcher.revision, 2);
  assert.equal(watcher.isSynced, false);
  assert.deepEqual(bench.hub.stats, { watchers: 2, slowWatchers: 1, pendingWatchers: 0, eventsDelivered: 3 });
  assert.equal(bench.hub.poll(1000), false);
  assert.deepEqual([bench.hub.lowestRevisionNeeded, bench.hub.lowestRevisionPaused], [undefined, 3]);
  sink.capacity = Number.POSITIVE_INFINITY;
  watcher.resume();
  watcher.resume();
  assert.equal(bench.hub.lowestRevisionPaused, undefined);
  assert.equal(bench.hub.lowestRevisionNeeded !== undefined && bench.hub.lowestRevisionNeeded <= 3, true);
  assert.deepEqual(sink.lines, ['put a=0 @2']);
  bench.poll();
  assert.deepEqual(sink.lines, ['put a=0 @2', 'put a=1 @3', 'put b=2 @4']);
  assert.equal(watcher.isSynced, true);
  assert.equal(other.sink.lines.length, 2);
});

test("a watcher receives no events while its consumer's buffer is full", () => {
  const bench = new Bench();
  bench.apply(put('a', '0'));
  const live = bench.watch(watchOf('a'), new Recorder(0));
  const behind = bench.watch(watchOf('a', undefined, { startRevision: 1 }), new Recorder(0));
  bench.poll();
  bench.apply(put('a', '1'));
  assert.deepEqual([...live.sink.lines, ...behind.sink.lines], []);
  assert.deepEqual([live.watcher.isSynced, behind.watcher.isSynced], [false, false]);
  // Resuming the watcher has no effect while its sink is still full.
  behind.watcher.resume();
  bench.poll();
  assert.deepEqual(behind.sink.lines, []);
  for (const { sink, watcher } of [live, behind]) {
    sink.capacity = Number.POSITIVE_INFINITY;
    watcher.resume();
  }
  bench.poll();
  assert.deepEqual(live.sink.lines, ['put a=1 @3']);
  assert.deepEqual(behind.sink.lines, ['put a=0 @2', 'put a=1 @3']);
  assert.deepEqual([live.watcher.isSynced, behind.watcher.isSynced], [true, true]);
});

test('a resumed watcher is immediately up to date if it missed no events', () => {
  const bench = new Bench();
  const sink = new Recorder(1);
  const { watcher } = bench.watch(watchOf('a'), sink);
  bench.apply(put('a', '0'));
  watcher.resume();
  assert.equal(watcher.isSynced, true);
  assert.equal(bench.hub.hasWork, false);
});

test('all events of a revision are delivered in one call, whether live or from history', () => {
  const bench = new Bench({ changesPerReadMax: 2, bytesPerCallMax: 1 });
  const live = bench.watch(watchOf('a', 'c'));
  bench.apply(put('x', '0'));
  bench.apply(txn([], [put('a', '1'), put('b', '2'), put('c', '3'), put('bb', '4')]));
  bench.apply(txn([], [put('a', '2'), del('b', 'bz')]));
  const past = bench.watch(watchOf('a', 'c', { startRevision: 2 }));
  bench.poll();
  for (const { sink } of [live, past]) {
    assert.deepEqual(
      sink.arrays.map((events) => events.map(({ type, keyValue }) => `${type} ${keyValue.key}`)),
      [
        ['put a', 'put b', 'put bb'],
        ['put a', 'delete b', 'delete bb'],
      ],
    );
    assert.deepEqual(sink.revisions, [3, 4]);
  }
});

test('a watcher receives neither filtered-out events nor empty batches', () => {
  const bench = new Bench();
  const puts = bench.watch(watchOf('a', '\0', { noDelete: true }));
  const deletes = bench.watch(watchOf('a', '\0', { noPut: true }));
  const nothing = bench.watch(watchOf('a', '\0', { noPut: true, noDelete: true }));
  bench.apply(put('a', '0'));
  bench.apply(txn([], [put('b', '1'), del('a')]));
  const late = bench.watch(watchOf('a', '\0', { noPut: true, startRevision: 1 }));
  bench.poll();
  assert.deepEqual(puts.sink.lines, ['put a=0 @2', 'put b=1 @3']);
  assert.deepEqual(deletes.sink.lines, ['delete a @3 (was 0 @2)']);
  assert.deepEqual(late.sink.lines, ['delete a @3']);
  assert.equal(nothing.sink.arrays.length, 0);
  assert.equal(nothing.watcher.revision, 3);
  assert.equal(nothing.watcher.isSynced, true);
});

test('watchers with the same range and filter share one event array, so it can be encoded once', () => {
  const bench = new Bench();
  const first = bench.watch(watchOf('a', 'c'));
  const second = bench.watch(watchOf('a', 'c', { previous: true }));
  const key = bench.watch(watchOf('a'));
  const filtered = bench.watch(watchOf('a', 'c', { noDelete: true }));
  bench.apply(put('a', '0'));
  assert.equal(first.sink.arrays[0], second.sink.arrays[0]);
  assert.equal(first.sink.arrays[0], key.sink.arrays[0]);
  assert.equal(first.sink.arrays[0], filtered.sink.arrays[0]);
  bench.apply(txn([], [put('b', '1'), del('a')]));
  assert.equal(first.sink.arrays[1], second.sink.arrays[1]);
  assert.notEqual(first.sink.arrays[1], filtered.sink.arrays[1]);
  const past = [2, 2, 3].map((startRevision) => bench.watch(watchOf('a', 'c', { startRevision })));
  bench.poll();
  assert.equal(past[0]?.sink.arrays[0], past[1]?.sink.arrays[0]);
  assert.equal(past[2]?.sink.lines.length, 2);
});

test("a watcher's revision advances only after the events of that revision are delivered [B72]", () => {
  const bench = new Bench();
  const seen: string[] = [];
  const watchers = ['a', 'b', 'c'].map((name) => {
    const sink = new Recorder();
    const { watcher } = bench.watch(watchOf('k'), sink);
    return { name, sink, watcher };
  });
  for (const { name, sink } of watchers) {
    sink.onEvents = () => {
      for (const each of watchers) {
        if (each.watcher.isSynced && each.watcher.revision >= 2) {
          assert.equal(each.sink.lines.length, 1, `${each.name} has seen nothing yet, says ${name}`);
          seen.push(each.name);
        }
      }
    };
  }
  bench.apply(put('k', '1'));
  assert.deepEqual(seen, ['a', 'a', 'b', 'a', 'b', 'c']);
});

test('a watch callback can open, close and resume watchers', () => {
  const bench = new Bench();
  const opened: Recorder[] = [];
  const sink = new Recorder();
  const victim = new Recorder();
  const first = bench.watch(watchOf('a'), sink);
  const second = bench.watch(watchOf('a'), victim);
  sink.onEvents = () => {
    sink.onEvents = () => undefined;
    for (const startRevision of [0, 2, 3, 1]) opened.push(bench.watch(watchOf('a', undefined, { startRevision })).sink);
    second.watcher.close();
    first.watcher.close();
  };
  bench.apply(put('a', '1'));
  assert.deepEqual(sink.lines, ['put a=1 @2']);
  assert.deepEqual(victim.lines, []);
  assert.deepEqual(
    opened.map(({ lines }) => lines.length),
    [0, 0, 0, 0],
  );
  bench.poll();
  bench.apply(put('a', '2'));
  assert.deepEqual(
    opened.map(({ lines }) => lines.length),
    [1, 2, 1, 2],
  );
  assert.equal(sink.lines.length, 1);
  assert.equal(bench.hub.stats.watchers, 4);
});

test('events caused by a watch callback are delivered after the current events', () => {
  const bench = new Bench();
  const sink = new Recorder();
  bench.watch(watchOf('a', '\0'), sink);
  const last = bench.watch(watchOf('a', '\0'));
  sink.onEvents = (events) => {
    if (events[0]?.keyValue.key === 'a') bench.apply(put('b', '2'));
  };
  bench.apply(put('a', '1'));
  assert.deepEqual(sink.lines, ['put a=1 @2', 'put b=2 @3']);
  assert.deepEqual(last.sink.lines, ['put a=1 @2', 'put b=2 @3']);
});

test('a watcher whose callback throws is closed without affecting other watchers', () => {
  const bench = new Bench();
  const bad = new Recorder();
  bad.onEvents = () => {
    throw new Error('mine');
  };
  bench.watch(watchOf('a'), bad);
  const good = bench.watch(watchOf('a'));
  const past = bench.watch(watchOf('a', undefined, { startRevision: 1 }));
  bench.apply(put('a', '1'));
  assert.deepEqual(bench.faults, [new Error('mine')]);
  assert.deepEqual(good.sink.lines, ['put a=1 @2']);
  const badPast = new Recorder();
  badPast.onEvents = bad.onEvents;
  bench.watch(watchOf('a', undefined, { startRevision: 1 }), badPast);
  bench.poll();
  assert.equal(bench.faults.length, 2);
  bench.apply(put('a', '2'));
  assert.deepEqual(
    past.sink.lines.map((line) => line.slice(0, 10)),
    ['put a=1 @2', 'put a=2 @3'],
  );
  assert.equal(good.watcher.isSynced, true);
  assert.equal(bench.hub.stats.watchers, 2);
});

test('a closed watcher receives nothing more, whether it was up to date, lagging or paused', () => {
  const bench = new Bench();
  bench.apply(put('a', '0'));
  const behind = bench.watch(watchOf('a', undefined, { startRevision: 1 }));
  const synced = bench.watch(watchOf('a'));
  const paused = bench.watch(watchOf('a'), new Recorder(1));
  bench.apply(put('a', '1'));
  bench.compact(3);
  const lost = bench.watch(watchOf('a', undefined, { startRevision: 1 }));
  for (const { watcher, sink } of [behind, synced, paused, lost]) {
    sink.take();
    watcher.close();
    watcher.close();
    watcher.resume();
  }
  bench.apply(put('a', '2'));
  bench.poll();
  for (const { sink } of [behind, synced, paused, lost]) {
    assert.deepEqual(sink.lines, []);
    assert.equal(sink.compactedAt, undefined);
  }
  assert.deepEqual(bench.hub.stats, { watchers: 0, slowWatchers: 0, pendingWatchers: 0, eventsDelivered: 2 });
});

test('the store collects events only while there are watchers', () => {
  const bench = new Bench();
  bench.apply(put('a', '0'));
  assert.equal(bench.store.collectEvents, false);
  const first = bench.watch(watchOf('a'));
  assert.equal(bench.store.collectEvents, true);
  bench.apply(put('a', '1'));
  first.watcher.close();
  assert.equal(bench.store.collectEvents, false);
  bench.apply(put('a', '2'));
  const second = bench.watch(watchOf('a'));
  bench.apply(put('a', '3'));
  assert.deepEqual(second.sink.lines, ['put a=3 @5 (was 2 @4)']);
});

test('the watch hub throws when it is misused, for example when a revision is skipped', () => {
  const bench = new Bench({ watchersMax: 1 });
  const { watcher } = bench.watch(watchOf('a'));
  assert.equal(bench.hub.isFull, true);
  assert.throws(() => bench.watch(watchOf('b')), /more than 1 watchers/);
  bench.store.apply({ operation: put('a', '1'), limits: undefined });
  const { events } = bench.store.apply({ operation: put('a', '2'), limits: undefined });
  assert.throws(() => bench.hub.publish(events, 3), /published 3 after 1/);
  bench.hub.publish([], 1);
  watcher.close();
  bench.watch(watchOf('a')).watcher.resume();
  bench.store = new StateMachine(platform);
  assert.throws(() => bench.hub.onStoreReplaced(), /the revision went backwards/);
  const other = new Bench();
  assert.throws(() => other.watch(watchOf('b', 'a')), /empty range/);
  assert.throws(() => other.watch(watchOf('b', undefined, { startRevision: -1 })), /invalid watch start revision -1/);
  assert.throws(() => new Bench({ sliceSteps: 0 }), /limit sliceSteps must be a positive integer, got 0/);
});

test('a watcher that is far behind does not delay a watcher that has almost caught up', () => {
  const bench = new Bench({ changesPerReadMax: 10, sliceSteps: 20, cohortRevisions: 10 });
  for (let index = 0; index < 2000; index++) bench.apply(put('a', String(index)));
  const far = bench.watch(watchOf('a', undefined, { startRevision: 2 }));
  bench.hub.poll(1);
  const near = bench.watch(watchOf('a', undefined, { startRevision: 1990 }));
  let turns = 0;
  for (; !near.watcher.isSynced; turns++) bench.hub.poll(1);
  assert.ok(turns <= 6, `${turns} turns`);
  assert.equal(far.watcher.isSynced, false);
  bench.poll();
  assert.equal(far.sink.lines.length, 2000);
});

test('watchers with a similar lag share one history scan', () => {
  const bench = new Bench();
  for (let index = 0; index < 3000; index++) bench.apply(put(`k${index % 100}`, 'v'));
  const watches = Array.from({ length: 100 }, (_, index) =>
    bench.watch(watchOf(`k${index}`, undefined, { startRevision: 2 + index })),
  );
  const steps = [...Array(1000).keys()].findIndex(() => !bench.hub.poll(1));
  assert.ok(steps < 20, `${steps} slices`);
  for (const { sink, watcher } of watches) {
    assert.equal(sink.lines.length, 30);
    assert.equal(watcher.isSynced, true);
  }
});

test('groups of lagging watchers merge when they reach the same revision', () => {
  const bench = new Bench({ changesPerReadMax: 1, sliceSteps: 1, cohortRevisions: 1 });
  for (let index = 0; index < 20; index++) bench.apply(put('a', String(index)));
  const watches = [2, 5, 5, 2, 5, 2].map((startRevision) => bench.watch(watchOf('a', undefined, { startRevision })));
  bench.poll();
  assert.deepEqual(
    watches.map(({ sink }) => sink.lines.length),
    [20, 17, 17, 20, 17, 20],
  );

  // A watcher cannot join a group that is ahead of it, so these two start in separate groups.
  const ahead = bench.watch(watchOf('a', undefined, { startRevision: 5 })).sink;
  const behind = bench.watch(watchOf('a', undefined, { startRevision: 2 })).sink;
  bench.poll();
  assert.deepEqual([ahead.lines.length, behind.lines.length], [17, 20]);
  assert.equal(ahead.arrays.at(-1), behind.arrays.at(-1), 'merged groups share one event array');
});

/** A recorder that also records when its watcher has caught up. */
function catchUpRecorder(capacity?: number): Recorder & { caughtUp(revision: number): void } {
  const sink = new Recorder(capacity);
  return Object.assign(sink, { caughtUp: (revision: number) => void sink.lines.push(`all of ${revision}`) });
}

test('caughtUp() is called once a lagging watcher has received all missed events', () => {
  const bench = new Bench({ changesPerReadMax: 2 });
  const { sink: synced } = bench.watch(watchOf('a'), catchUpRecorder());
  for (const value of ['0', '1', '2']) {
    bench.apply(put('a', value));
    bench.apply(put('b', value));
  }
  const { sink: behind } = bench.watch(watchOf('a', undefined, { startRevision: 4 }), catchUpRecorder());
  const { sink: elsewhere } = bench.watch(watchOf('c', undefined, { startRevision: 2 }), catchUpRecorder());
  const { sink: slow, watcher } = bench.watch(watchOf('b', undefined, { startRevision: 5 }), catchUpRecorder(1));
  bench.poll();
  assert.deepEqual(
    behind.take().map((line) => line.slice(0, 10)),
    ['put a=1 @4', 'put a=2 @6', 'all of 7'],
  );
  assert.deepEqual(elsewhere.take(), ['all of 7']);
  assert.equal(slow.take().length, 1);
  slow.capacity = 10;
  watcher.resume();
  bench.poll();
  assert.deepEqual(slow.take().at(-1), 'all of 7');
  slow.capacity = 1;
  bench.apply(put('b', '3'));
  assert.equal(slow.take().length, 1);
  slow.capacity = 10;
  watcher.resume();
  assert.deepEqual(slow.take(), ['all of 8'], 'nothing was missed');
  assert.ok(synced.lines.every((line) => line.startsWith('put')));
});

test('watchers receive a large range deletion even if a compaction follows', () => {
  const bench = new Bench();
  const keys = Array.from({ length: 1500 }, (_, index) => `k${1000 + index}`);
  for (const key of keys) bench.apply(put(key, '1'));
  const all = bench.watch(watchOf('a', 'z')).sink;
  const some = bench.watch(watchOf('k1100', 'k1102', { previous: true })).sink;
  const other = bench.watch(watchOf('other')).sink;
  bench.apply(del('k', 'l'));
  const { revision } = bench.store;
  bench.apply(put('k1101', '2'));
  bench.apply(put('other', '3'));
  bench.compact(bench.store.revision);
  assert.deepEqual(other.take(), [`put other=3 @${revision + 2}`], 'a watcher of other keys does not wait');
  while (bench.hub.poll(1)) sweepAll(bench.store, 100);
  assert.equal(bench.store.viewCount, 0);
  const deleted = keys.map((key) => `delete ${key} @${revision}`);
  const withoutPrevious = all.take().map((line) => line.replace(/ \(.*/, ''));
  assert.deepEqual(withoutPrevious, [...deleted, `put k1101=2 @${revision + 1}`, `put other=3 @${revision + 2}`]);
  assert.deepEqual(some.take(), [
    `delete k1100 @${revision} (was 1 @102)`,
    `delete k1101 @${revision} (was 1 @103)`,
    `put k1101=2 @${revision + 1}`,
  ]);
});

test('building the events for a large deletion reads only the watched keys', () => {
  const bench = new Bench();
  for (let number = 1000; number < 3000; number++) bench.apply(put(`k${number}`, '1'));
  const ranges = [
    watchOf('k1500', 'k1502'),
    watchOf('k1501', 'k1503'),
    watchOf('k1502'),
    watchOf('k2999', '\0'),
    watchOf('a'),
  ];
  const sinks = ranges.map((options) => bench.watch(options).sink);
  const { events, isPartial } = bench.store.apply({ operation: del('k'.padEnd(2, '0'), 'l'), limits: undefined });
  assert.equal(isPartial, true);
  assert.deepEqual(
    events.map(({ keyValue }) => keyValue.key),
    ['k1500', 'k1501', 'k1502', 'k2999'],
  );
  bench.hub.publish(events, bench.store.revision, isPartial);
  assert.deepEqual(
    sinks.map((sink) => sink.lines.length),
    [2, 2, 1, 1, 0],
  );
  assert.equal(bench.hub.revision, bench.store.revision);
});

test('revoking a lease with many scattered keys notifies both up-to-date and lagging watchers', () => {
  const bench = new Bench();
  bench.apply({ kind: 'lease-grant', lease: 1n, ttlSeconds: 9, timeMs: 0 });
  for (let number = 1000; number < 4000; number++) {
    bench.apply(put(`k${number}`, '1', { lease: number % 2 === 0 ? 1n : 0n }));
  }
  const current = bench.watch(watchOf('k1500', 'k1504')).sink;
  const { events, isPartial } = bench.store.apply({
    operation: { kind: 'lease-revoke', lease: 1n },
    limits: undefined,
  });
  const { revision } = bench.store;
  assert.equal(events.length, 2);
  bench.hub.publish(events, revision, isPartial);
  assert.deepEqual(current.take(), [
    `delete k1500 @${revision} (was 1 @502)`,
    `delete k1502 @${revision} (was 1 @504)`,
  ]);
  const late = bench.watch(watchOf('k', 'l', { startRevision: revision })).sink;
  while (bench.hub.poll(100));
  const expected = Array.from({ length: 1500 }, (_, index) => `delete k${1000 + 2 * index} @${revision}`);
  assert.deepEqual(late.take(), expected);
});

test('a watcher receives the events of a large deletion that was applied but not yet published', () => {
  const bench = new Bench();
  bench.watch(watchOf('a'));
  for (let number = 1000; number < 3000; number++) bench.apply(put(`k${number}`, '1'));
  const { events, isPartial } = bench.store.apply({ operation: del('k', 'l'), limits: undefined });
  const { revision } = bench.store;
  const { sink } = bench.watch(watchOf('k1500', 'k1502', { startRevision: revision }));
  bench.hub.publish(events, revision, isPartial);
  while (bench.hub.poll(100));
  assert.deepEqual(sink.take(), [`delete k1500 @${revision}`, `delete k1501 @${revision}`]);
});

test('events from one event loop turn are delivered together, up to the batch limits', () => {
  const bench = new Bench({ changesPerReadMax: 3, bytesPerCallMax: 100 });
  const { sink } = bench.watch(watchOf('a', 'c'));
  bench.hub.gather();
  for (const value of ['1', '2']) bench.apply(put('a', value));
  bench.apply(txn([], [put('a', '3'), put('b', '3')]));
  bench.apply(put('z', '4'));
  const late = bench.watch(watchOf('a', undefined, { startRevision: 3 }));
  assert.deepEqual(sink.take(), []);
  bench.apply(put('b', 'x'.repeat(200)));
  bench.apply(put('b', '6'));
  bench.hub.deliver();
  const revisions = sink.arrays.map((events) => events.map(({ keyValue }) => keyValue.modRevision));
  assert.deepEqual(revisions, [[2, 3], [4, 4], [6], [7]]);
  assert.deepEqual(
    late.sink.lines.map((line) => line.slice(0, 10)),
    ['put a=2 @3', 'put a=3 @4'],
  );
  bench.apply(put('a', '7'));
  assert.equal(sink.arrays.length, 5);
});

test('a watcher misses no events when it is opened immediately after a large deletion', () => {
  const bench = new Bench();
  bench.watch(watchOf('a'));
  for (let number = 1000; number < 3000; number++) bench.apply(put(`k${number}`, '1'));
  bench.hub.gather();
  bench.apply(put('a', '1'));
  bench.apply(del('k', 'l'));
  const { revision } = bench.store;
  // The first watcher starts one revision before the deletion, and the second watcher starts at the deletion.
  const watchers = [revision - 1, revision].map((startRevision) =>
    bench.watch(watchOf('k1500', 'k1502', { startRevision })),
  );
  bench.apply(put('a', '2'));
  bench.hub.deliver();
  bench.poll();
  for (const { sink } of watchers) {
    assert.deepEqual(sink.take(), [`delete k1500 @${revision}`, `delete k1501 @${revision}`]);
  }
});

test('a watcher misses no events when it resumes immediately after a large deletion', () => {
  const bench = new Bench();
  for (let number = 1000; number < 3000; number++) bench.apply(put(`k${number}`, '1'));
  const { sink, watcher } = bench.watch(watchOf('k1500'), new Recorder(1));
  bench.apply(put('k1500', '2'));
  assert.equal(watcher.isBehind, true);
  sink.take();
  bench.hub.gather();
  bench.apply(del('k', 'l'));
  sink.capacity = 2;
  watcher.resume();
  bench.hub.deliver();
  bench.poll();
  assert.deepEqual(sink.take(), [`delete k1500 @${bench.store.revision}`]);
});

test('previous values count towards the batch size limit if a watcher requests them', () => {
  for (const previous of [false, true]) {
    const bench = new Bench({ bytesPerCallMax: 100 });
    for (const key of ['a', 'b', 'c']) bench.apply(put(key, 'x'.repeat(60)));
    const { sink } = bench.watch(watchOf('a', 'd', { previous }));
    bench.hub.gather();
    for (const key of ['a', 'b', 'c']) bench.apply(put(key, ''));
    bench.hub.deliver();
    assert.equal(sink.arrays.length, previous ? 3 : 1);
  }
});

test('a watcher is not reported as up to date while event delivery is suspended', () => {
  const bench = new Bench();
  const { watcher } = bench.watch(watchOf('a'));
  bench.hub.setSuspended(true);
  assert.equal(watcher.isSynced, false);
  bench.hub.setSuspended(false);
  assert.equal(watcher.isSynced, true);
});

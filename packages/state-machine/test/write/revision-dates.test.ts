/** The record of when each revision was made. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apply, platform, put } from '@quorate/testkit/common/store';
import { StateCopy, StateMachine, StateReader, StoreCodecError } from '../../src/index.js';
import { decodeDates, RevisionDates } from '../../src/write/revision-dates.js';

/** Revision 2 has no date, 3 and 4 are of second 10, and 5 is of second 20. Seconds 8, 15 and 30 have no change. */
function dated(clusterVersion = 6): StateMachine {
  const store = new StateMachine(platform);
  store.raiseClusterVersion(clusterVersion);
  for (const step of ['put', 8, 10, 'put', 'put', 15, 20, 'put', 30] as const) {
    if (step === 'put') apply(store, put('key', ''));
    else store.dates.record(step, store);
  }
  return store;
}

const secondsOf = ({ dates }: StateMachine): (number | undefined)[] =>
  [2, 3, 4, 5].map((revision) => dates.dateOf(revision)).map((dateMs) => dateMs && dateMs / 1000);

function bytesOf(store: StateMachine): Buffer {
  const frozen = store.freeze();
  const chunks = frozen.chunks();
  const pieces: Uint8Array[] = [];
  for (let chunk = chunks.next(100); chunk !== undefined; chunk = chunks.next(100)) pieces.push(chunk);
  frozen.release();
  return Buffer.concat(pieces);
}

function loaded(bytes: Uint8Array): StateMachine {
  const loader = StateMachine.loader(platform);
  for (const byte of bytes) loader.push(Uint8Array.of(byte));
  return loader.finish();
}

test('revisions map to timestamps and back with one-second resolution', () => {
  const store = dated();
  assert.deepEqual(secondsOf(store), [undefined, 10, 10, 20]);
  assert.deepEqual(
    [8_999, 9_000, 10_999, 11_000, 20_500, 21_000, 99_000].map((dateMs) => store.dates.revisionAt(dateMs, 5)),
    [undefined, 2, 2, 4, 4, 5, 5],
  );
});

test('compaction drops the timestamps of compacted revisions', () => {
  const store = dated();
  apply(store, { kind: 'compact', revision: 5 });
  assert.deepEqual(secondsOf(store), [undefined, undefined, undefined, 20]);
  assert.deepEqual([store.dates.revisionAt(20_999, 5), store.dates.revisionAt(21_000, 5)], [undefined, 5]);
});

test('revision timestamps stay in order when the clock is set back', () => {
  const store = dated();
  store.dates.record(25, store);
  apply(store, put('key', ''));
  assert.equal(store.dates.dateOf(6), 30_000);
  apply(store, { kind: 'compact', revision: 6 });
  store.dates.record(26, store);
  apply(store, put('key', ''));
  assert.deepEqual([store.dates.dateOf(6), store.dates.dateOf(7)], [undefined, 26_000]);
});

test('snapshots include revision timestamps starting with cluster version 6', () => {
  const store = dated();
  const bytes = bytesOf(store);
  assert.deepEqual([bytes[4], bytesOf(dated(5))[4]], [7, 6]);
  assert.deepEqual(secondsOf(loaded(bytes)), secondsOf(store));
  assert.deepEqual(bytesOf(loaded(bytes)), bytes);
  const pieces: Buffer[] = [];
  new StateReader(platform, new StateCopy(platform, 100, (piece) => pieces.push(Buffer.from(piece)))).push(bytes);
  store.raiseRevision(100);
  assert.equal(store.dates.earliestMs, undefined);
  assert.deepEqual(Buffer.concat(pieces), bytesOf(store));
});

test('malformed revision timestamps are rejected', () => {
  for (const bytes of [[1], [1, 0x80], [6, 1], [1, 1, 1, 0], [1, 1, 1, 1, 0, 1]]) {
    assert.throws(() => decodeDates(platform, Uint8Array.from(bytes), 5), StoreCodecError);
  }
});

test('the revision timeline evicts its oldest timestamps when full', () => {
  const dates = new RevisionDates();
  for (let revision = 1; revision <= 140_000; revision++) {
    dates.record(revision, { revision: revision - 1, compactRevision: 0 });
  }
  assert.deepEqual([dates.dateOf(32_768), dates.dateOf(32_769)], [undefined, 32_769_000]);
});

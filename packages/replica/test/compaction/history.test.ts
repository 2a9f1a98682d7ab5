/** Tests the limits on how much history is kept: by age, by number of revisions, and by memory use. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type HistoryOptions } from '../../src/common/options.js';
import { CompactionPolicy, type HistoryView } from '../../src/compaction/history.js';
import { type NeededRevisions } from '../../src/requests/admin.js';

const NOBODY = (): NeededRevisions => ({});
const needing = (revision: number) => (): NeededRevisions => ({ revision });
const pausedAt = (pausedRevision: number) => (): NeededRevisions => ({ pausedRevision });

function keeper(options: Partial<HistoryOptions>): CompactionPolicy {
  return new CompactionPolicy({
    historyMode: 'off',
    historyRetentionMs: 1_000,
    historyRetentionRevisions: 100,
    historyBytesMax: 1_000_000,
    ...options,
  });
}

function viewOf(revision: number, compactRevision: number, historyBytes: number): HistoryView {
  return { revision, compactRevision, historyBytes, heapBytes: 0, bytes: historyBytes, isSwept: false };
}

function weighing(historyBytes: number): HistoryView {
  return viewOf(1_000, 0, historyBytes);
}

describe('size-based history compaction', () => {
  it('about half of the history is dropped when the size limit is exceeded', () => {
    const history = keeper({ historyBytesMax: 800 });
    let compacted: number | undefined;
    let revision = 1;
    for (; compacted === undefined && revision < 10_000; revision++) {
      const view = viewOf(revision, 0, revision);
      history.sample(view, revision);
      compacted = history.revisionToCompact(view, revision, NOBODY);
    }
    assert.ok(revision > 800, `compacted at ${revision}`);
    assert.ok(compacted !== undefined && compacted > 200 && compacted < 600, `compacts at ${compacted}`);
  });

  it('the same revision is never compacted twice', () => {
    const view = viewOf(5, 5, 100);
    const history = keeper({ historyBytesMax: 10 });
    history.sample(view, 0);
    assert.equal(history.revisionToCompact(view, 0, NOBODY), undefined);
  });

  for (const [who, needs] of [
    ['is catching up', needing(3)],
    ['waits for its client', pausedAt(3)],
  ] as const) {
    it(`revisions are kept beyond the size limit for a watch that ${who}`, () => {
      const history = keeper({ historyBytesMax: 10 });
      let compactRevision = 0;
      for (let revision = 1; revision <= 40; revision++) {
        const view = viewOf(revision, compactRevision, revision);
        history.sample(view, revision);
        compactRevision = history.revisionToCompact(view, revision, needs) ?? compactRevision;
        assert.ok(compactRevision <= 3, `compacted at ${compactRevision} of ${revision}`);
      }
      assert.equal(compactRevision, 3);
      const forced = history.revisionToCompact(viewOf(50, compactRevision, 50), 50, needs);
      assert.ok(forced !== undefined && forced > 3);
    });
  }

  for (const [who, neededAt] of [
    ['is not read', () => 3],
    ['is read at a tenth of the rate of writes', (revision: number) => Math.ceil(revision / 10)],
  ] as const) {
    it(`the history stays well within the quota despite a watch that ${who}`, () => {
      const history = keeper({ historyBytesMax: 250 });
      let compactRevision = 0;
      let peakBytes = 0;
      for (let revision = 1; revision <= 3_000; revision++) {
        const view = viewOf(revision, compactRevision, revision - compactRevision);
        const hasEnded = neededAt(revision) < compactRevision;
        history.sample(view, revision);
        compactRevision =
          history.revisionToCompact(view, revision, hasEnded ? NOBODY : pausedAt(neededAt(revision)), 1_000) ??
          compactRevision;
        peakBytes = Math.max(peakBytes, view.bytes);
      }
      assert.ok(peakBytes > 500 && peakBytes < 600, `${peakBytes} bytes`);
    });
  }

  it('compaction runs again when the store is full, even though the history has not grown', () => {
    const history = keeper({ historyBytesMax: 250 });
    assert.equal(history.revisionToCompact(weighing(1_000), 0, pausedAt(3), 1_000), 3);
    assert.equal(history.revisionToCompact(viewOf(1_000, 3, 998), 0, pausedAt(3), 1_000), undefined);
    assert.equal(history.revisionToCompact({ ...viewOf(1_000, 3, 998), isSwept: true }, 0, pausedAt(3), 1_000), 1_000);
  });

  it('a compaction does not start until the previous compaction has freed its memory', () => {
    const history = keeper({ historyBytesMax: 800 });
    history.sample(weighing(801), 0);
    assert.equal(history.revisionToCompact(weighing(801), 0, NOBODY), 1_000);
    assert.equal(history.revisionToCompact(weighing(805), 0, NOBODY), undefined);
    assert.equal(history.revisionToCompact(weighing(950), 0, NOBODY), 1_000);
  });
});

describe('time-based history compaction', () => {
  it('an old revision is compacted soon after the retention period ends', () => {
    const history = keeper({ historyMode: 'periodic', historyRetentionMs: 1_000 });
    let compactRevision = 0;
    for (let nowMs = 0; nowMs <= 5_000; nowMs += 10) {
      // The revision rises by one every 100 ms, so revision r stops being the current one at 100 * r ms.
      const view = viewOf(1 + Math.floor(nowMs / 100), compactRevision, 0);
      history.sample(view, nowMs);
      const due = history.revisionToCompact(view, nowMs, NOBODY);
      if (due === undefined) continue;
      assert.ok(due > compactRevision);
      assert.ok(100 * (due - 1) <= nowMs - 1_000, `at ${nowMs} compacts at ${due}`);
      compactRevision = due;
    }
    assert.ok(compactRevision >= 38, `is at ${compactRevision} in the end`);
  });

  it('compaction runs even after writes have stopped', () => {
    const history = keeper({ historyMode: 'periodic', historyRetentionMs: 1_000 });
    const view = viewOf(9, 0, 0);
    for (let nowMs = 0; nowMs < 1_000; nowMs += 10) {
      history.sample(view, nowMs);
      assert.equal(history.revisionToCompact(view, nowMs, NOBODY), undefined);
    }
    history.sample(view, 1_000);
    assert.equal(history.revisionToCompact(view, 1_000, NOBODY), 9);
  });

  it('compaction waits for a lagging watch as long as the client keeps reading', () => {
    const history = keeper({ historyMode: 'periodic', historyRetentionMs: 1_000 });
    const view = viewOf(9, 0, 0);
    history.sample(view, 0);
    assert.equal(history.revisionToCompact(view, 2_000, needing(5)), 5);
    assert.equal(history.revisionToCompact({ ...view, compactRevision: 5 }, 2_000, needing(5)), undefined);
    assert.equal(history.revisionToCompact({ ...view, compactRevision: 5 }, 2_000, pausedAt(5)), 9);
  });
});

describe('count-based history compaction', () => {
  it('keeps at most 10% more revisions than configured, and never fewer', () => {
    const history = keeper({ historyMode: 'revision', historyRetentionRevisions: 100 });
    const at = (revision: number, compactRevision: number): number | undefined =>
      history.revisionToCompact(viewOf(revision, compactRevision, 0), 0, NOBODY);
    assert.equal(at(105, 0), undefined);
    assert.equal(at(110, 0), 10);
    assert.equal(at(115, 10), undefined);
    assert.equal(at(500, 10), 400);
  });
});

/** Tests the Progress class, with an example for each rule. Random sequences of events check its invariants. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { Progress, type ProgressState } from '../src/tracking/progress.js';

interface Start {
  readonly state?: ProgressState;
  readonly match?: number;
  readonly next?: number;
  readonly snapshot?: number;
  readonly messagesMax?: number;
  readonly bytesMax?: number;
}

/**
 * Returns a Progress in the given state. A `replicate` Progress with `next > match + 1` starts with one message in
 * flight.
 */
function progressAt(start: Start): Progress {
  const { state = 'probe', match = 0, next = match + 1, messagesMax = 8, bytesMax = 1_000 } = start;
  const progress = new Progress({
    next: state === 'replicate' ? match + 1 : next,
    match,
    learner: false,
    inflightMessagesMax: messagesMax,
    inflightBytesMax: bytesMax,
  });
  if (state === 'snapshot') progress.becomeSnapshot(start.snapshot ?? next);
  if (state === 'replicate') {
    progress.becomeReplicate();
    if (next > match + 1) progress.sentEntries(next - match - 1, 10);
  }
  return progress;
}

describe('Progress: states', () => {
  it('a follower starts out in the probe state, active and not paused', () => {
    assert.equal(progressAt({ next: 1 }).describe(), 'StateProbe match=0 next=1');
  });

  it('becomeProbe() discards in-flight messages and restarts just after the match index', () => {
    const progress = progressAt({ state: 'replicate', match: 3, next: 9 });
    assert.equal(progress.describe(), 'StateReplicate match=3 next=9 inflight=1');
    progress.becomeProbe();
    assert.equal(progress.describe(), 'StateProbe match=3 next=4');
  });

  it('becomeProbe() continues just after the snapshot index if the snapshot was sent', () => {
    const progress = progressAt({ state: 'snapshot', match: 1, snapshot: 10 });
    assert.equal(progress.describe(), 'StateSnapshot match=1 next=11 paused pendingSnap=10');
    progress.becomeProbe();
    assert.equal(progress.describe(), 'StateProbe match=1 next=11');
  });

  it('becomeProbe() restarts just after the match index if the snapshot failed', () => {
    const progress = progressAt({ state: 'snapshot', match: 1, snapshot: 10 });
    progress.pendingSnapshot = 0;
    progress.becomeProbe();
    assert.equal(progress.describe(), 'StateProbe match=1 next=2');
  });

  it('becomeProbe() ignores the snapshot index if the match index is higher', () => {
    const progress = progressAt({ state: 'snapshot', match: 1, snapshot: 10 });
    assert.ok(progress.maybeUpdate(20));
    progress.becomeProbe();
    assert.equal(progress.describe(), 'StateProbe match=20 next=21');
  });

  it('becomeReplicate() starts sending just after the match index', () => {
    const progress = progressAt({ match: 4, next: 20 });
    progress.sentEntries(1, 1);
    assert.ok(progress.isPaused());
    progress.becomeReplicate();
    assert.equal(progress.describe(), 'StateReplicate match=4 next=5');
  });

  it('becomeSnapshot() throws if the follower does not need the snapshot', () => {
    assert.throws(() => progressAt({ match: 5 }).becomeSnapshot(5), /assertion failed/);
  });

  it('describe() shows the state, the indexes, the flags and the number of in-flight messages', () => {
    const progress = progressAt({ state: 'replicate', match: 4, next: 6, messagesMax: 2 });
    progress.learner = true;
    progress.recentlyActive = false;
    progress.sentEntries(2, 10);
    assert.equal(progress.describe(), 'StateReplicate match=4 next=8 learner paused inactive inflight=2[full]');
  });
});

describe('Progress: acknowledgements', () => {
  it('acknowledgements advance the match index and the next index', () => {
    const progress = progressAt({ match: 3, next: 5 });
    progress.sentEntries(1, 1);
    assert.ok(progress.maybeUpdate(4));
    assert.equal(progress.describe(), 'StateProbe match=4 next=5');
    assert.ok(progress.maybeUpdate(9));
    assert.equal(progress.describe(), 'StateProbe match=9 next=10');
  });

  it('late and duplicate acknowledgements are ignored', () => {
    const progress = progressAt({ match: 3, next: 5 });
    progress.sentEntries(1, 1);
    for (const index of [0, 2, 3]) assert.ok(!progress.maybeUpdate(index));
    assert.equal(progress.describe(), 'StateProbe match=3 next=5 paused');
  });
});

describe('Progress: append rejections', () => {
  it("a rejection lowers the next index according to the follower's hint", () => {
    const cases = [
      { match: 0, next: 10, hint: 9, expected: 9 },
      { match: 0, next: 10, hint: 20, expected: 9 },
      { match: 0, next: 10, hint: 2, expected: 3 },
      { match: 0, next: 10, hint: 0, expected: 1 },
      { match: 0, next: 2, hint: 0, expected: 1 },
    ];
    for (const { match, next, hint, expected } of cases) {
      const progress = progressAt({ match, next });
      progress.sentEntries(1, 1);
      assert.ok(progress.maybeDecrementTo(next - 1, hint));
      assert.equal(progress.describe(), `StateProbe match=${match} next=${expected}`);
    }
  });

  it('the next index stays above the match index after any rejection [B22]', () => {
    const progress = progressAt({ match: 5, next: 10 });
    assert.ok(progress.maybeDecrementTo(9, 2));
    assert.equal(progress.describe(), 'StateProbe match=5 next=6');
  });

  it('rejections are ignored if they belong to an earlier probe', () => {
    const progress = progressAt({ next: 10 });
    progress.sentEntries(1, 1);
    for (const rejected of [0, 8, 10, 12]) assert.ok(!progress.maybeDecrementTo(rejected, 3));
    assert.equal(progress.describe(), 'StateProbe match=0 next=10 paused');
  });

  it('rejections are ignored if the entry has since been acknowledged [B22]', () => {
    const progress = progressAt({ state: 'replicate', match: 5, next: 10 });
    for (const rejected of [0, 4, 5]) assert.ok(!progress.maybeDecrementTo(rejected, 0));
    assert.equal(progress.describe(), 'StateReplicate match=5 next=10 inflight=1');
  });

  it('in the replicate state, a rejection resets the next index to the match index plus one', () => {
    for (const rejected of [6, 9, 30]) {
      const progress = progressAt({ state: 'replicate', match: 5, next: 10 });
      assert.ok(progress.maybeDecrementTo(rejected, 8));
      assert.equal(progress.next, 6);
    }
  });

  it('rejections are ignored if they predate a snapshot', () => {
    const progress = progressAt({ state: 'snapshot', snapshot: 10 });
    for (const rejected of [3, 10]) assert.ok(!progress.maybeDecrementTo(rejected, 1));
    assert.equal(progress.describe(), 'StateSnapshot match=0 next=11 paused pendingSnap=10');
  });
});

describe('Progress: flow control', () => {
  it('the leader sends one probe at a time, with or without entries', () => {
    for (const count of [0, 3]) {
      const progress = progressAt({ next: 5 });
      assert.ok(!progress.isPaused());
      progress.sentEntries(count, 10);
      assert.equal(progress.describe(), 'StateProbe match=0 next=5 paused');
    }
  });

  it('the leader pipelines appends up to the limit on in-flight messages', () => {
    const progress = progressAt({ state: 'replicate', match: 0, messagesMax: 2 });
    progress.sentEntries(3, 10);
    assert.equal(progress.describe(), 'StateReplicate match=0 next=4 inflight=1');
    progress.sentEntries(0, 0);
    assert.equal(progress.describe(), 'StateReplicate match=0 next=4 inflight=1');
    progress.sentEntries(1, 10);
    assert.equal(progress.describe(), 'StateReplicate match=0 next=5 paused inflight=2[full]');
  });

  it('the leader pipelines appends up to the limit on in-flight bytes', () => {
    const progress = progressAt({ state: 'replicate', match: 0, bytesMax: 100 });
    progress.sentEntries(1, 99);
    assert.ok(!progress.isPaused());
    progress.sentEntries(1, 99);
    assert.ok(progress.isPaused());
  });

  it('the leader allows one empty append per heartbeat response when the in-flight window is full', () => {
    const progress = progressAt({ state: 'replicate', match: 0, messagesMax: 1 });
    progress.sentEntries(1, 10);
    progress.probeSent = false;
    assert.ok(!progress.isPaused());
    progress.sentEntries(0, 0);
    assert.ok(progress.isPaused());
    assert.throws(() => progress.sentEntries(1, 10), /full window/);
  });

  it('the leader resumes sending after an acknowledgement', () => {
    const progress = progressAt({ state: 'replicate', match: 0, messagesMax: 1 });
    progress.sentEntries(2, 10);
    assert.ok(progress.maybeUpdate(2));
    progress.inflights.freeUpTo(2);
    assert.equal(progress.describe(), 'StateReplicate match=2 next=3');
  });

  it('the leader pauses sending while a snapshot is in flight', () => {
    const progress = progressAt({ state: 'snapshot', snapshot: 10 });
    assert.ok(progress.isPaused());
    assert.throws(() => progress.sentEntries(1, 1), /assertion failed/);
  });
});

describe('Progress: commit index updates', () => {
  it('the commit index is sent if it has advanced', () => {
    const progress = progressAt({ state: 'replicate', match: 0, next: 10 });
    assert.ok(!progress.canBumpCommit(0));
    assert.ok(progress.canBumpCommit(5));
    progress.sentCommit(5);
    assert.ok(!progress.canBumpCommit(5));
    assert.ok(progress.canBumpCommit(6));
  });

  it('the commit index is sent only if it lets the follower commit more entries', () => {
    const progress = progressAt({ state: 'replicate', match: 0, next: 10 });
    progress.sentCommit(9);
    assert.ok(!progress.canBumpCommit(12));
    progress.sentEntries(1, 1);
    assert.ok(progress.canBumpCommit(12));
  });

  it('the commit index is resent after the next index moves back', () => {
    const progress = progressAt({ state: 'replicate', match: 3, next: 10 });
    progress.sentCommit(9);
    progress.becomeProbe();
    assert.ok(!progress.canBumpCommit(9), 'next - 1 = 3 is covered');
    progress.becomeReplicate();
    progress.sentEntries(6, 10);
    assert.ok(progress.canBumpCommit(9));
  });

  it('the commit index is resent after a rejection', () => {
    const probing = progressAt({ match: 3, next: 10 });
    probing.sentEntries(1, 1);
    probing.sentCommit(9);
    assert.ok(probing.maybeDecrementTo(9, 6));
    assert.ok(probing.maybeUpdate(7));
    probing.becomeReplicate();
    probing.sentEntries(2, 10);
    assert.ok(probing.canBumpCommit(9), 'the refused message carried it');

    const replicating = progressAt({ state: 'replicate', match: 3, next: 10 });
    replicating.sentCommit(9);
    assert.ok(replicating.maybeDecrementTo(7, 5));
    replicating.becomeProbe();
    assert.ok(replicating.maybeUpdate(9));
    replicating.becomeReplicate();
    assert.ok(replicating.canBumpCommit(9));
  });

  it('the commit index is not sent separately when a snapshot already covers it', () => {
    const progress = progressAt({ state: 'snapshot', snapshot: 10 });
    assert.ok(!progress.canBumpCommit(20));
    progress.maybeUpdate(10);
    progress.becomeReplicate();
    assert.ok(!progress.canBumpCommit(10));
    progress.sentEntries(1, 1);
    assert.ok(progress.canBumpCommit(11));
  });
});

type Event =
  | { readonly kind: 'send'; readonly count: number }
  | { readonly kind: 'acknowledge' | 'refuse'; readonly part: number; readonly hint: number }
  | { readonly kind: 'heartbeat' | 'unreachable' }
  | { readonly kind: 'snapshot'; readonly ahead: number };

const event: fc.Arbitrary<Event> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant('send' as const), count: fc.nat(4) }) },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constantFrom('acknowledge' as const, 'refuse' as const),
      part: fc.double({ min: 0, max: 1, noNaN: true }),
      hint: fc.nat(40),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom('heartbeat' as const, 'unreachable' as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('snapshot' as const), ahead: fc.integer({ min: 1, max: 9 }) }),
  },
);

/**
 * Handles an event as a leader would. A response may refer to any index sent so far, and may be late, duplicated or out
 * of order.
 */
function apply(progress: Progress, event: Event, sentMax: number): void {
  switch (event.kind) {
    case 'send':
      if (!progress.isPaused()) progress.sentEntries(progress.inflights.full() ? 0 : event.count, event.count * 10);
      break;
    case 'acknowledge': {
      const index = Math.floor(sentMax * event.part);
      if (progress.maybeUpdate(index)) {
        if (progress.state === 'replicate') progress.inflights.freeUpTo(index);
        else if (progress.state === 'probe' || progress.match >= progress.pendingSnapshot) progress.becomeReplicate();
      }
      break;
    }
    case 'refuse': {
      const rejected = Math.floor(sentMax * event.part);
      const before = { next: progress.next, match: progress.match, description: progress.describe() };
      if (progress.maybeDecrementTo(rejected, event.hint)) {
        assert.ok(progress.next <= before.next);
        if (progress.state === 'replicate') progress.becomeProbe();
      } else {
        assert.equal(progress.describe(), before.description);
      }
      assert.equal(progress.match, before.match);
      break;
    }
    case 'heartbeat':
      progress.probeSent = false;
      break;
    case 'unreachable':
      if (progress.state !== 'probe') progress.becomeProbe();
      break;
    case 'snapshot':
      progress.becomeSnapshot(progress.match + event.ahead);
      break;
  }
}

describe('Progress: random event sequences', () => {
  it('all invariants hold after any sequence of events', () => {
    fc.assert(
      fc.property(fc.array(event, { maxLength: 80 }), fc.integer({ min: 1, max: 4 }), (events, messagesMax) => {
        const progress = progressAt({ match: 0, next: 10, messagesMax, bytesMax: 60 });
        let sentMax = 9;
        for (const event of events) {
          const matchBefore = progress.match;
          apply(progress, event, sentMax);
          sentMax = Math.max(sentMax, progress.next - 1);
          assert.ok(progress.match >= matchBefore);
          assert.ok(progress.match < progress.next);
          assert.equal(progress.pendingSnapshot > 0, progress.state === 'snapshot');
          assert.ok(progress.inflights.count <= messagesMax);
          if (progress.state !== 'replicate') {
            assert.deepEqual([progress.inflights.count, progress.inflights.bytes], [0, 0]);
          }
        }
      }),
    );
  });

  it('replication is never stalled after all in-flight messages have been answered [B57]', () => {
    fc.assert(
      fc.property(fc.array(event, { maxLength: 60 }), (events) => {
        const progress = progressAt({ match: 0, next: 10, messagesMax: 2, bytesMax: 30 });
        for (const event of events) apply(progress, event, Math.max(9, progress.next - 1));
        progress.maybeUpdate(progress.next);
        if (progress.state !== 'replicate') progress.becomeReplicate();
        progress.inflights.freeUpTo(progress.match);
        assert.ok(!progress.isPaused() && !progress.inflights.full());
        assert.equal(progress.inflights.bytes, 0);
      }),
    );
  });
});

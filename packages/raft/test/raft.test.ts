/**
 * Tests what the transcript tests cannot express: misuse of the API, and the Raft paper's rules for an individual
 * member.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  EMPTY_CONFIG,
  type Entry,
  type Message,
  type ProgressStatus,
  Raft,
  type RaftConfig,
  type Ready,
} from '../src/index.js';
import { configOf, initialOf } from './support/member.js';

const NO_DATA = new Uint8Array(0);

/** Processes every pending Ready of one member, and returns the outgoing messages. */
function drain(raft: Raft): Message[] {
  const messages: Message[] = [];
  while (raft.hasReady()) {
    const ready: Ready = raft.ready();
    messages.push(...ready.messages, ...ready.messagesAfterPersist);
    raft.persisted(ready.id);
    for (const entry of ready.committedEntries) {
      if (entry.type === 'config') raft.applyConfigChange(entry);
      else raft.applied(entry.index);
    }
  }
  return messages;
}

function leaderOfThree(): Raft {
  const raft = new Raft(configOf(), initialOf([1, 2, 3]));
  raft.campaign();
  drain(raft);
  raft.step({ type: 'pre-vote-response', from: 2, to: 1, term: 2, granted: true });
  drain(raft);
  raft.step({ type: 'vote-response', from: 2, to: 1, term: 2, granted: true });
  drain(raft);
  assert.equal(raft.role, 'leader');
  return raft;
}

function entriesOf(from: number, to: number, term: number): readonly Entry[] {
  return Array.from({ length: to - from + 1 }, (_, at) => ({ index: from + at, term, type: 'normal', data: NO_DATA }));
}

test('an invalid setting is rejected with an error that names it', () => {
  const cases: [Partial<RaftConfig>, RegExp][] = [
    [{ id: 0 }, /id must be a positive integer, got 0/],
    [{ electionTicks: 1 }, /electionTicks \(1\) must be greater than heartbeatTicks \(1\)/],
    [{ heartbeatTicks: 1.5 }, /heartbeatTicks must be a positive integer, got 1.5/],
    [{ inflightBytesMax: 10 }, /inflightBytesMax \(10\) must be at least appendBytesMax \(1000\)/],
    [{ priority: 256 }, /"priority" must be an integer from 0 to 255, got 256/],
    [{ reads: 'fast' as 'safe' }, /"reads" must be "safe" or "lease", got fast/],
  ];
  for (const [changes, message] of cases) {
    assert.throws(
      () => new Raft(configOf(changes), initialOf([1])),
      (error) => error instanceof RangeError && message.test(error.message),
    );
  }
});

test('the constructor throws if the initial state contradicts the log', () => {
  const initial = initialOf([1]);
  const applied = { ...initial.applied, term: 2 };
  assert.throws(() => new Raft(configOf(), { ...initial, applied }), /applied 1@2 is not in the log/);
  assert.throws(
    () => new Raft(configOf(), { ...initial, hardState: { term: 0, vote: 0, commit: 0 } }),
    /the log ends in term 1/,
  );
});

test('step(), persisted() and applied() throw when they are misused', () => {
  const raft = new Raft(configOf(), initialOf([1, 2]));
  assert.throws(() => raft.step({ type: 'timeout-now', from: 2, to: 3, term: 1 }), /message for 3 given to 1/);
  assert.throws(() => raft.step({ type: 'timeout-now', from: 2, to: 1, term: 0 }), /term is 0/);
  assert.throws(() => raft.persisted(1), /persisted\(1\) after 0, last Ready 0/);
  assert.throws(() => raft.applied(5), /applied 5 but only 1 was handed out/);
});

test('an append message with a gap in its entries is rejected [B52]', () => {
  const raft = new Raft(configOf(), initialOf([1, 2]));
  const entries = [2, 4].map((index) => ({ index, term: 1, type: 'normal', data: NO_DATA }) as const);
  assert.throws(
    () => raft.step({ type: 'append', from: 2, to: 1, term: 1, previousIndex: 1, previousTerm: 1, entries, commit: 1 }),
    /entries without a gap/,
  );
});

test('an assertion fails if two leaders appear in the same term (Raft paper 5.2)', () => {
  const raft = leaderOfThree();
  assert.throws(
    () => raft.step({ type: 'heartbeat', from: 2, to: 1, term: 2, commit: 1, readContext: 0 }),
    /two leaders in term 2/,
  );
});

test('a follower never commits past the last entry in an append message (Raft paper, figure 2) [B43]', () => {
  const raft = new Raft(configOf(), initialOf([1, 2, 3]));
  const old = [2, 3].map((index) => ({ index, term: 1, type: 'normal', data: NO_DATA }) as const);
  raft.step({ type: 'append', from: 2, to: 1, term: 1, previousIndex: 1, previousTerm: 1, entries: old, commit: 1 });
  // The new leader has committed a different entry at index 3 than this follower has. Its append shows only that the
  // logs match up to index
  // 2. The follower must therefore not commit its own entry 3.
  raft.step({ type: 'append', from: 3, to: 1, term: 2, previousIndex: 2, previousTerm: 1, entries: [], commit: 9 });
  assert.equal(raft.commit, 2);
});

test("a follower reports data loss when a heartbeat's commit index is beyond the end of its log", () => {
  const raft = new Raft(configOf(), initialOf([1, 2]));
  assert.throws(
    () => raft.step({ type: 'heartbeat', from: 2, to: 1, term: 1, commit: 5, readContext: 0 }),
    /this member has lost part of its log/,
  );
});

test('a follower stops if it has a committed entry that the leader lacks', () => {
  // The scenario: members 1 and 2 committed entry 3 in term 1. Member 2 then lost its disk and voted for member 3,
  // which lacks that entry.
  const ahead = new Raft(configOf(), initialOf([1, 2, 3]));
  const entries = entriesOf(2, 3, 1);
  ahead.step({ type: 'append', from: 2, to: 1, term: 1, previousIndex: 1, previousTerm: 1, entries, commit: 3 });
  const append = { type: 'append', from: 3, to: 1, term: 2, commit: 1 } as const;
  for (const [previousIndex, previousTerm, others] of [
    [1, 1, entriesOf(2, 2, 2)],
    [2, 2, []],
    [3, 2, entriesOf(4, 4, 2)],
  ] as const) {
    assert.throws(
      () => ahead.step({ ...append, previousIndex, previousTerm, entries: others }),
      /^LostEntriesError: other members have lost part of their logs: entry [23] is committed here/,
    );
  }
  const leader = leaderOfThree();
  const index = leader.lastIndex + 5;
  const answer = { from: 2, to: 1, term: leader.term, rejected: false, hintIndex: 0, hintTerm: 0 };
  leader.step({ type: 'append-response', index, ...answer });
  assert.equal(leader.role, 'leader');
  assert.ok(leader.commit < index);
});

test('a follower ignores a snapshot that is outdated or does not list it as a member [B23]', () => {
  const raft = new Raft(configOf(), initialOf([1, 2], 3));
  const config = { ...EMPTY_CONFIG, voters: [1, 2] };
  raft.step({ type: 'install-snapshot', from: 2, to: 1, term: 3, snapshot: { index: 1, term: 2, config } });
  assert.equal(raft.ready().snapshot, undefined);
  const strangers = { ...EMPTY_CONFIG, voters: [2] };
  raft.step({ type: 'install-snapshot', from: 2, to: 1, term: 3, snapshot: { index: 9, term: 2, config: strangers } });
  assert.equal(raft.ready().snapshot, undefined);
  raft.step({ type: 'install-snapshot', from: 2, to: 1, term: 3, snapshot: { index: 9, term: 2, config } });
  assert.equal(raft.ready().snapshot?.index, 9);
  assert.equal(raft.appliedIndex, 9);
});

test('applied() ignores an index that a snapshot has already superseded [B19]', () => {
  const raft = new Raft(configOf(), initialOf([1, 2]));
  const entries = [2, 3].map((index) => ({ index, term: 1, type: 'normal', data: NO_DATA }) as const);
  raft.step({ type: 'append', from: 2, to: 1, term: 1, previousIndex: 1, previousTerm: 1, entries, commit: 3 });
  assert.equal(raft.ready().committedEntries.length, 2);
  const config = { ...EMPTY_CONFIG, voters: [1, 2] };
  raft.step({ type: 'install-snapshot', from: 2, to: 1, term: 1, snapshot: { index: 9, term: 1, config } });
  raft.applied(3);
  assert.equal(raft.appliedIndex, 9);
});

test('committing an entry requires three voters in a cluster of four or five [B15]', () => {
  for (const [voters, needed] of [
    [[1, 2, 3, 4], 2],
    [[1, 2, 3, 4, 5], 2],
  ] as const) {
    const raft = new Raft(configOf(), initialOf(voters));
    raft.campaign();
    drain(raft);
    for (const type of ['pre-vote-response', 'vote-response'] as const) {
      for (const from of [2, 3]) {
        raft.step({ type, from, to: 1, term: 2, granted: true });
        drain(raft);
      }
    }
    assert.equal(raft.role, 'leader');
    for (let from = 2; from <= needed + 1; from++) {
      assert.equal(raft.commit, 1);
      raft.step({
        type: 'append-response',
        from,
        to: 1,
        term: 2,
        index: 2,
        rejected: false,
        hintIndex: 0,
        hintTerm: 0,
      });
    }
    assert.equal(raft.commit, 2);
  }
});

test('a term that is not a safe integer is refused', () => {
  const raft = new Raft(configOf(), initialOf([1, 2]));
  assert.throws(() => raft.step({ type: 'timeout-now', from: 2, to: 1, term: 2 ** 53 }), /term is 9007199254740992/);
});

test('a follower accepts entries immediately, but acknowledges them only once they are on disk', () => {
  const raft = new Raft(configOf(), initialOf([1, 2]));
  const entries = [{ index: 2, term: 1, type: 'normal', data: NO_DATA }] as const;
  raft.step({ type: 'append', from: 2, to: 1, term: 1, previousIndex: 1, previousTerm: 1, entries, commit: 2 });
  const ready = raft.ready();
  assert.deepEqual(ready.messages, []);
  assert.deepEqual(ready.committedEntries, entries);
  assert.equal(ready.messagesAfterPersist[0]?.type, 'append-response');
  assert.equal(ready.mustSync, true);
});

test('a responsive follower always counts as active, even right after a quorum check', () => {
  const { electionTicks } = configOf();
  const raft = leaderOfThree();
  const isActive = (id: number): boolean => raft.status().progress.some((p) => p.member === id && p.isActive);
  for (let tick = 1; tick <= 3 * electionTicks; tick++) {
    raft.tick();
    drain(raft);
    // The follower responds only once per election timeout, two ticks before the leader checks its quorum.
    if (tick % electionTicks === electionTicks - 2) {
      raft.step({ type: 'heartbeat-response', from: 2, to: 1, term: 2, readContext: 0 });
      drain(raft);
    }
    assert.equal(raft.role, 'leader');
    if (tick > electionTicks) assert.ok(isActive(2), `at tick ${tick}`);
  }
  assert.ok(!isActive(3), 'one that never answered is silent');
});

test('compact() keeps the entries that a follower will need after its in-flight snapshot', () => {
  const raft = leaderOfThree();
  const { electionTicks } = configOf();
  for (let i = 0; i < 5; i += 1) raft.propose(NO_DATA);
  drain(raft);
  const acknowledge = (index: number, rejected: boolean): void => {
    const hint = { hintIndex: 0, hintTerm: 0 };
    raft.step({ type: 'append-response', from: rejected ? 3 : 2, to: 1, term: 2, index, rejected, ...hint });
    drain(raft);
  };
  acknowledge(raft.status().lastIndex, false);
  raft.compact(raft.appliedIndex);
  const pendingSnapshot = raft.appliedIndex;
  // The follower reports an empty log, so it needs a snapshot.
  acknowledge(1, true);
  const third = (): ProgressStatus | undefined => raft.status().progress.find(({ member }) => member === 3);
  assert.equal(third()?.state, 'snapshot');
  for (let i = 0; i < 5; i += 1) raft.propose(NO_DATA);
  drain(raft);
  acknowledge(raft.status().lastIndex, false);
  for (let tick = 0; tick < electionTicks; tick += 1) {
    for (const from of [2, 3]) {
      raft.step({ type: 'heartbeat-response', from, to: 1, term: 2, readContext: 0 });
    }
    raft.tick();
    drain(raft);
    raft.compact(raft.appliedIndex);
    const { firstIndex } = raft.status();
    assert.ok(firstIndex <= pendingSnapshot + 1, `the log begins at ${firstIndex} in tick ${tick}`);
  }
});

test('with lease reads, a new member responds to heartbeats only after its term is durable', () => {
  for (const reads of ['lease', 'safe'] as const) {
    const fresh = { index: 0, term: 0 };
    const hardState = { term: 0, vote: 0, commit: 0 };
    const applied = { ...fresh, config: EMPTY_CONFIG };
    const raft = new Raft(configOf({ reads }), { hardState, applied, compacted: fresh, entries: [] });
    raft.step({ type: 'heartbeat', from: 2, to: 1, term: 7, commit: 0, readContext: 3 });
    const { id, messages, messagesAfterPersist, mustSync } = raft.ready();
    const [early, late] = reads === 'lease' ? [0, 1] : [1, 0];
    assert.deepEqual([messages.length, messagesAfterPersist.length], [early, late], reads);
    assert.ok(mustSync);
    raft.persisted(id);
    raft.step({ type: 'heartbeat', from: 2, to: 1, term: 7, commit: 0, readContext: 4 });
    assert.equal(raft.ready().messages.length, 1);
  }
});

test('flow control counts every entry as at least `entryBytesMin` bytes', () => {
  const raft = new Raft(configOf({ entryBytesMin: 250, inflightBytesMax: 2_000 }), initialOf([1, 2]));
  const sent = (): number[] => {
    const ready = raft.ready();
    raft.persisted(ready.id);
    return ready.messages.flatMap((message) => (message.type === 'append' ? [message.entries.length] : []));
  };
  const fromPeer = { from: 2, to: 1, term: 2 };
  raft.campaign();
  raft.step({ ...fromPeer, type: 'pre-vote-response', granted: true });
  sent();
  raft.step({ ...fromPeer, type: 'vote-response', granted: true });
  sent();
  raft.step({ ...fromPeer, type: 'append-response', index: 2, rejected: false, hintIndex: 0, hintTerm: 0 });
  for (let count = 0; count < 100; count++) raft.propose(new Uint8Array(1));
  assert.deepEqual(sent(), [4, 4]);
});

/** Tests when a commit notice (an append that carries only the commit index) is delayed, dropped or sent. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AppendMessage, Message } from '@quorate/raft';
import { putOf } from '@quorate/state-machine';
import { CommitNotices } from '../../src/timing/commit-notices.js';
import { HEARTBEAT_MS, VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

function notice(to: number, commit: number): AppendMessage {
  return { type: 'append', from: 1, to, term: 3, previousIndex: commit, previousTerm: 3, entries: [], commit };
}

/** Asks the leader's notices, which a mock of postpone() has seen. */
function isHoldingBack({ calls }: { readonly calls: readonly { readonly this: unknown }[] }): boolean {
  return calls.some((call) => (call.this as CommitNotices).hasWaiting);
}

function collecting(): { readonly notices: CommitNotices; readonly sent: Message[] } {
  const sent: Message[] = [];
  return { notices: new CommitNotices((message) => void sent.push(message)), sent };
}

test('sendOld() sends only the latest commit notice for each member', () => {
  const { notices, sent } = collecting();
  notices.postpone(notice(2, 5));
  notices.postpone(notice(3, 5));
  notices.postpone(notice(2, 6));
  assert.equal(notices.sendOld(), true);
  assert.deepEqual(sent, []);
  assert.equal(notices.sendOld(), false);
  assert.deepEqual(sent, [notice(2, 6), notice(3, 5)]);
});

test('replacing a pending commit notice restarts its delay', () => {
  const { notices, sent } = collecting();
  notices.postpone(notice(2, 5));
  notices.sendOld();
  notices.postpone(notice(2, 6));
  assert.equal(notices.sendOld(), true);
  assert.deepEqual(sent, []);
  notices.sendOld();
  assert.deepEqual(sent, [notice(2, 6)]);
});

test('a pending commit notice can be dropped with supersede() or sent immediately with sendTo()', () => {
  const { notices, sent } = collecting();
  notices.postpone(notice(2, 5));
  notices.postpone(notice(3, 5));
  notices.supersede(2);
  notices.sendTo(2);
  notices.sendTo(3);
  assert.deepEqual(sent, [notice(3, 5)]);
  assert.equal(notices.sendOld(), false);
});

test('sendAll() sends all pending commit notices', () => {
  const { notices, sent } = collecting();
  notices.postpone(notice(2, 5));
  notices.postpone(notice(3, 5));
  notices.sendAll();
  assert.deepEqual(
    sent.map(({ to }) => to),
    [2, 3],
  );
});

test('followers learn the latest commit index without waiting for the next write or heartbeat', () => {
  const cluster = new VirtualCluster(3);
  const leader = cluster.theLeader;
  cluster.catchUp();
  leader.put('a', '1');
  const index = leader.replica?.state.appliedIndex ?? Number.NaN;
  const waitedMs = cluster.until(() => cluster.members.every(({ replica }) => replica?.state.appliedIndex === index));
  assert.ok(waitedMs < HEARTBEAT_MS / 2, `${waitedMs} ms`);
});

test('a read on a follower sees a write that the leader has just committed', () => {
  const cluster = new VirtualCluster(3);
  const leader = cluster.theLeader;
  const [follower] = cluster.followers as [VirtualMember, VirtualMember];
  cluster.catchUp();
  leader.put('a', '1');
  const index = leader.replica?.state.appliedIndex ?? Number.NaN;
  let isServed = false;
  follower.replica?.read(() => {
    isServed = true;
    assert.ok((follower.replica?.state.appliedIndex ?? 0) >= index);
  });
  cluster.until(() => isServed);
});

test('the leader holds back a commit notice under load, but not after a lone write', (t) => {
  const cluster = new VirtualCluster(3);
  const leader = cluster.theLeader;
  for (let count = 0; count < 20; count++) leader.put('warm-up', '');
  const { mock } = t.mock.method(CommitNotices.prototype, 'postpone');
  for (const key of 'abc') {
    leader.put(key, '1');
    assert.equal(isHoldingBack(mock), false);
  }

  const answers: ReturnType<typeof leader.execute>[] = [];
  leader.enter(() => {
    for (const key of 'abcdefgh') answers.push(leader.execute(putOf(key, Buffer.from('2'))));
  });
  cluster.until(() => answers.every(({ result }) => result !== undefined));
  assert.equal(isHoldingBack(mock), true);
});

test('the leader responds to a lone write before it sends the commit notices', (t) => {
  const cluster = new VirtualCluster(3);
  const leader = cluster.theLeader;
  for (let count = 0; count < 20; count++) leader.put('warm-up', '');
  const answers: ReturnType<typeof leader.execute>[] = [];
  const hadResponded: boolean[] = [];
  t.mock.method(CommitNotices.prototype, 'sendWaiting', () => hadResponded.push(answers[0]?.result !== undefined));
  leader.enter(() => answers.push(leader.execute(putOf('a', Buffer.from('1')))));
  cluster.until(() => answers[0]?.result !== undefined);
  assert.deepEqual(hadResponded, [true]);
});

test('the leader holds back the notice of a lone write that continues a series', (t) => {
  const leader = new VirtualCluster(3).theLeader;
  for (let count = 0; count < 20; count++) leader.put('warm-up', '');
  const { mock } = t.mock.method(CommitNotices.prototype, 'postpone');
  // The virtual network is too slow for a series.
  t.mock.method(CommitNotices.prototype, 'continueSeries', () => true);
  leader.put('a', '1');
  assert.equal(isHoldingBack(mock), true);
});

test('a series begins after 64 close writes, outlasts one notice that waits in vain, and ends at a pause', () => {
  const { notices } = collecting();
  const delays = Array.from({ length: 200 }, (_, write) => notices.continueSeries(write));
  assert.deepEqual([delays.indexOf(true), delays.lastIndexOf(false)], [63, 62]);

  notices.postpone(notice(2, 5));
  while (notices.sendOld());
  assert.deepEqual([notices.continueSeries(203), notices.continueSeries(209)], [true, false]);
});

test('few notices are delayed if each write waits for the notice of the one before it', () => {
  const { notices } = collecting();
  let delayed = 0;
  for (let write = 0; write < 1_000; write++) {
    if (!notices.continueSeries(write)) continue;
    delayed += 1;
    for (const to of [2, 3]) notices.postpone(notice(to, write));
    while (notices.sendOld());
  }
  assert.equal(delayed, 15);
});

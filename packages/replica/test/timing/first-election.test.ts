/** Tests which member starts a cluster's first election, and when. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_CONFIG, NO_MEMBER } from '@quorate/raft';
import { type AppliedView, type ElectionView, FirstElection } from '../../src/timing/first-election.js';

const HEARTBEAT_TICKS = 5;
const founding = { term: 1, leader: NO_MEMBER, commit: 3 };
const restarted = { ...founding, term: 7 };

function applied(voters: readonly number[], appliedIndex = founding.commit): AppliedView {
  return { appliedIndex, config: { ...EMPTY_CONFIG, voters } };
}

function electionOf(
  self: number,
  met: ReadonlySet<number>,
  vote = NO_MEMBER,
  lastTerm = restarted.term,
): FirstElection {
  const stored = { hardState: { ...restarted, vote }, compacted: { index: 3, term: lastTerm }, entries: [] };
  return new FirstElection({ memberId: self, heartbeatTicks: HEARTBEAT_TICKS }, (id) => met.has(id), stored);
}

/**
 * Returns the first tick, from `nowTick` on, at which the election is due. Returns undefined if no election is due
 * within a hundred ticks.
 */
function dueTick(
  election: FirstElection,
  view: ElectionView,
  voters: readonly number[],
  nowTick = 1,
): number | undefined {
  for (let tick = nowTick; tick < nowTick + 100; tick += 1) {
    if (election.isDue(view, applied(voters), tick)) return tick;
  }
  return undefined;
}

test('the first voter in a new cluster campaigns as soon as a majority of the voters is connected', () => {
  const met = new Set<number>([3]);
  const election = electionOf(1, met);
  assert.equal(dueTick(election, founding, [1, 2, 3, 4]), undefined);
  met.add(4);
  assert.equal(dueTick(election, founding, [1, 2, 3, 4], 200), 200);
  election.end();
  assert.equal(dueTick(election, founding, [1, 2, 3, 4], 200), undefined);
});

test('the remaining voters campaign one after another when the first voter is not elected', () => {
  assert.equal(dueTick(electionOf(2, new Set([3])), founding, [1, 2, 3]), 1 + HEARTBEAT_TICKS);
  assert.equal(dueTick(electionOf(3, new Set([2])), founding, [1, 2, 3]), 1 + 2 * HEARTBEAT_TICKS);
  const election = electionOf(2, new Set([3]));
  assert.equal(election.isDue(founding, applied([1, 2, 3]), 1), false);
  assert.equal(election.isDue({ ...founding, leader: 1 }, applied([1, 2, 3]), 2), false);
  assert.equal(dueTick(election, founding, [1, 2, 3]), undefined, 'nor later');
});

test('a restarted voter waits two heartbeat intervals for an existing leader before it campaigns', () => {
  assert.equal(dueTick(electionOf(1, new Set([2])), restarted, [1, 2, 3]), 1 + 2 * HEARTBEAT_TICKS);
});

test('a restarted leader campaigns immediately unless it has seen a later term', () => {
  assert.equal(dueTick(electionOf(3, new Set([2]), 3), restarted, [1, 2, 3]), 1);
  assert.equal(dueTick(electionOf(3, new Set(), 3), restarted, [1, 2, 3]), undefined);
  assert.equal(dueTick(electionOf(3, new Set([2]), 2), restarted, [1, 2, 3]), 1 + 4 * HEARTBEAT_TICKS);
  assert.equal(dueTick(electionOf(3, new Set([2]), 3), { ...restarted, term: 8 }, [1, 2, 3]), 1 + 4 * HEARTBEAT_TICKS);
});

test('a restarted candidate that never won its election does not campaign ahead of the other voters', () => {
  assert.equal(dueTick(electionOf(3, new Set([2]), 3, 6), restarted, [1, 2, 3]), 1 + 4 * HEARTBEAT_TICKS);
});

test('a sole voter campaigns immediately', () => {
  assert.equal(dueTick(electionOf(1, new Set()), restarted, [1]), 1);
  const leaving = { ...applied([1]), config: { ...EMPTY_CONFIG, voters: [1], votersOutgoing: [1, 2, 3] } };
  assert.equal(electionOf(1, new Set()).isDue(restarted, leaving, 1), false);
});

test('a member postpones its own campaign when another member starts an election', () => {
  const election = electionOf(2, new Set([3]));
  assert.equal(election.isDue(restarted, applied([1, 2, 3]), 1), false);
  assert.equal(dueTick(election, { ...restarted, term: 8 }, [1, 2, 3], 15), 15 + 3 * HEARTBEAT_TICKS);
});

test('the election waits until all bootstrap entries are applied', () => {
  const election = electionOf(1, new Set([2]));
  assert.equal(election.isDue(founding, applied([], 0), 1), false);
  assert.equal(election.isDue(founding, applied([1], 1), 2), false);
  assert.equal(election.isDue(founding, applied([1, 2, 3]), 3), true);
});

test('a learner or a joining member starts no election', () => {
  assert.equal(dueTick(electionOf(4, new Set([1, 2, 3])), restarted, [1, 2, 3]), undefined);
  assert.equal(dueTick(electionOf(1, new Set([2])), { term: 0, leader: NO_MEMBER, commit: 0 }, []), undefined);
});

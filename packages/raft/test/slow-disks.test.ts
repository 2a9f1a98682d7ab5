/** Leaders and elections on disks whose writes outlast the election timeout. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_CONFIG, type MemberId } from '../src/index.js';
import { RaftCluster } from '../src/testing/index.js';

const ELECTION_TICKS = 10;
const SLOW = 3 * ELECTION_TICKS;
const HUNG = Number.POSITIVE_INFINITY;

/** A cluster that member 1 leads in term 2. Each member's writes then take its number of ticks. */
class Disks {
  readonly cluster: RaftCluster;
  readonly #writeTicks: readonly number[];

  constructor(...writeTicks: readonly number[]) {
    this.#writeTicks = writeTicks;
    const voters = writeTicks.map((_, at) => at + 1);
    this.cluster = new RaftCluster({
      config: { ...EMPTY_CONFIG, voters },
      members: voters,
      settings: { random: () => 0 },
    });
    this.cluster.member(1).run((raft) => raft.campaign());
    this.cluster.runUntilIdle();
  }

  /** Returns the ticks until `isDone`, or Infinity if 50 election timeouts are not enough. */
  ticksUntil(isDone: () => boolean): number {
    for (let ticks = 0; ticks < 50 * ELECTION_TICKS; ticks++) {
      if (isDone()) return ticks;
      for (const member of this.cluster.up) {
        this.#settle();
        member.run((raft) => raft.tick());
      }
    }
    return Infinity;
  }

  ticksUntilResignation(): number {
    this.cluster.member(1).run((raft) => raft.propose(new Uint8Array(1)));
    return this.ticksUntil(() => this.roleOf(1) !== 'leader');
  }

  roleOf(id: MemberId): string {
    return this.cluster.member(id).raft.role;
  }

  #settle(): void {
    const { cluster } = this;
    do {
      for (const envelope of cluster.network.splice(0)) cluster.deliver(envelope);
      for (const member of cluster.up) {
        const { id, raft, writing } = member;
        while (raft.hasReady()) cluster.take(id);
        const isDue = (): boolean => raft.core.writingTicks >= (this.#writeTicks[id - 1] ?? 0);
        while (writing[0] !== undefined && (!writing[0].ready.mustSync || isDue())) cluster.write(id);
        member.apply();
      }
    } while (cluster.network.length > 0);
  }
}

test("a leader with a slow disk stays leader unless the other members' disks are clearly faster", () => {
  for (const disks of [[HUNG], [SLOW, SLOW, SLOW], [2 * SLOW, SLOW, SLOW], [SLOW, SLOW, 0]]) {
    assert.equal(new Disks(...disks).ticksUntilResignation(), Infinity, disks.join());
  }
});

test('a leader with a hung disk steps down if a majority of members have fast disks', () => {
  assert.equal(new Disks(HUNG, HUNG, 0, 0, 0).ticksUntilResignation(), ELECTION_TICKS + 1);
});

test('a leader with a hung disk steps down if all reachable followers have fast disks', () => {
  const disks = new Disks(HUNG, 0, 0);
  disks.cluster.cut(3, 1);
  assert.ok(disks.ticksUntilResignation() < 5 * ELECTION_TICKS);
});

test('a leader with a hung disk eventually steps down even if only a minority has fast disks', () => {
  const disks = new Disks(HUNG, HUNG, 0, 0, 0);
  disks.cluster.cut(5, 1);
  assert.equal(disks.ticksUntilResignation(), 32 * ELECTION_TICKS + 1);
});

test('a leader does not step down during a membership change when all disks are slow', () => {
  const disks = new Disks(SLOW, SLOW, SLOW);
  const leader = disks.cluster.member(1);
  const changes = [{ type: 'add-learner', member: 4 }] as const;
  leader.run((raft) => raft.proposeConfigChange({ changes, transition: 'auto', context: new Uint8Array(0) }));
  assert.equal(
    disks.ticksUntil(() => disks.roleOf(1) !== 'leader'),
    Infinity,
  );
  assert.deepEqual(leader.raft.config.learners, [4]);
});

test('members with slow or mixed-speed disks elect a stable leader', () => {
  for (const others of [
    [SLOW, SLOW],
    [0, SLOW],
    [0, 0, SLOW, SLOW],
  ]) {
    const disks = new Disks(0, ...others);
    disks.cluster.member(1).crash();
    const leader = (): MemberId | undefined => disks.cluster.up.find(({ id }) => disks.roleOf(id) === 'leader')?.id;
    assert.ok(disks.ticksUntil(() => leader() !== undefined) < Infinity, others.join());
    assert.equal(
      disks.ticksUntil(() => leader() === undefined),
      Infinity,
      others.join(),
    );
  }
});

/**
 * Lets member 2 win `terms` pre-votes and lose its requests for votes. Returns its timeout in each term, in election
 * timeouts.
 */
function failCampaigns(cluster: RaftCluster, terms: number): readonly number[] {
  const member = cluster.member(2);
  cluster.isolate(2);
  const timeouts = Array.from({ length: terms }, () => {
    member.run((raft) => raft.campaign());
    assert.equal(member.raft.core.electionTimeout, ELECTION_TICKS, 'a pre-vote keeps the plain timeout');
    member.run((raft) => raft.step({ type: 'pre-vote-response', from: 3, to: 2, term: raft.term + 1, granted: true }));
    cluster.runUntilIdle();
    return member.raft.core.electionTimeout / ELECTION_TICKS;
  });
  cluster.heal();
  return timeouts;
}

test('a candidate doubles its election timeout after each failed election, up to a limit', () => {
  const { cluster } = new Disks(0, 0, 0);
  assert.deepEqual(failCampaigns(cluster, 7), [1, 2, 4, 8, 16, 32, 32]);
  cluster
    .member(2)
    .run((raft) => raft.step({ type: 'heartbeat', from: 3, to: 2, term: raft.term, commit: 0, readContext: 0 }));
  assert.deepEqual(failCampaigns(cluster, 2), [1, 2]);
});

test('a candidate resends lost vote requests without waiting for its extended election timeout', () => {
  const disks = new Disks(0, 0, 0);
  disks.cluster.member(1).crash();
  // Member 3 never campaigns, as if its log were too short.
  disks.cluster.member(3).raft.core.campaignDelayTicks = Infinity;
  failCampaigns(disks.cluster, 7);
  assert.ok(disks.ticksUntil(() => disks.roleOf(2) === 'leader') < 2 * ELECTION_TICKS);
});

test('a candidate becomes a follower if one peer denies its vote request and the other is unreachable', () => {
  const { cluster } = new Disks(0, 0, 0);
  const member = cluster.member(2);
  failCampaigns(cluster, 7);
  member.run((raft) => raft.reportUnreachable(1));
  assert.equal(member.raft.role, 'candidate');
  member.run((raft) => raft.step({ type: 'vote-response', from: 3, to: 2, term: raft.term, granted: false }));
  assert.deepEqual([member.raft.role, member.raft.core.electionTimeout], ['follower', ELECTION_TICKS]);
});

test('a member answers only one of the pre-vote requests that arrived during a slow disk sync', () => {
  const { cluster } = new Disks(0, 0, 0, 0);
  const member = cluster.member(3);
  const request = { to: 3, lastIndex: 2, lastTerm: 2, transfer: false };
  member.run((raft) => raft.step({ ...request, type: 'vote', from: 2, term: 3, transfer: true }));
  cluster.take(3);
  for (let left = ELECTION_TICKS / 2; left > 0; left--) member.run((raft) => raft.tick());
  for (const from of [2, 4]) member.run((raft) => raft.step({ ...request, type: 'pre-vote', from, term: 4 }));
  cluster.process(3);
  assert.deepEqual(
    cluster.network.filter(({ message }) => message.type === 'pre-vote-response').map(({ message }) => message.to),
    [2],
  );
});

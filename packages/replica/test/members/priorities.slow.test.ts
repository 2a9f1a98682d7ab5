/** Tests election priorities: who leads, and that the leadership does not move back and forth. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ReplicaOptions } from '../../src/common/options.js';
import { ELECTION_MS, VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const STEADY_MS = 20 * ELECTION_MS;

interface Trio {
  readonly cluster: VirtualCluster;
  /** The member with the first priority. It leads at first. */
  readonly a: VirtualMember;
  readonly b: VirtualMember;
  readonly c: VirtualMember;
}

function trio(priorities: readonly number[], settings: Partial<ReplicaOptions> = {}, seed = 1): Trio {
  const cluster = new VirtualCluster(3, settings, seed);
  const [a, b, c] = cluster.members as [VirtualMember, VirtualMember, VirtualMember];
  for (const [index, member] of cluster.members.entries()) {
    member.kill();
    member.settings = { ...settings, priority: priorities[index] ?? 0 };
    member.start();
  }
  move(cluster, a.id);
  cluster.run(ELECTION_MS);
  // A restart ends the rest of a former leader, and clears the setbacks that a member has counted.
  for (const member of [b, c]) restart(member);
  cluster.run(3 * ELECTION_MS);
  assert.equal(cluster.theLeader, a);
  return { cluster, a, b, c };
}

function move(cluster: VirtualCluster, target: number): void {
  let isDone = false;
  cluster.theLeader.replica?.administer({ kind: 'transfer', target }, (result) => {
    assert.ok(result.ok);
    isDone = true;
  });
  cluster.until(() => isDone);
}

function leads({ replica }: VirtualMember): boolean {
  return replica?.raft.role === 'leader' && replica.state.appliedTerm === replica.raft.term;
}

function restart(member: VirtualMember): void {
  member.kill();
  member.start();
}

/** Lets `leader` write for `forMs`, and fails if it begins a transfer or loses the leadership. */
function assertStays(cluster: VirtualCluster, leader: VirtualMember, forMs: number): void {
  const term = leader.replica?.raft.term;
  for (let passedMs = 0; passedMs < forMs; passedMs += 400) {
    leader.put('key', 'value');
    assert.equal(leader.replica?.raft.transferee, 0);
    cluster.run(400);
  }
  assert.deepEqual([cluster.leader?.id, leader.replica?.raft.term], [leader.id, term]);
}

describe('election priorities', () => {
  it('leadership moves directly to the highest-priority member once that member is stable', () => {
    for (const priorities of [
      [1, 50, 100],
      [100, 150, 200],
    ]) {
      const { cluster, a, c } = trio(priorities);
      const term = a.replica?.raft.term ?? 0;
      assertStays(cluster, a, STEADY_MS / 2);
      cluster.until(() => leads(c), STEADY_MS);
      assert.equal(c.replica?.raft.term, term + 1);
      assertStays(cluster, c, 2 * STEADY_MS);
    }
  });

  it('leadership does not move between members of equal priority', () => {
    const { cluster, a } = trio([200, 200, 1]);
    assertStays(cluster, a, 2 * STEADY_MS);
  });

  const troubles: Record<string, (parts: Trio) => void> = {
    'is stopping': ({ c }) => c.replica?.drain(() => {}),
    'has a hanging disk': ({ c }) => c.disk.hang(),
    'applies slowly': ({ c }) => {
      c.turnDelayMs = 2 * ELECTION_MS;
    },
    'restarts every few seconds': ({ cluster, c }) => {
      for (let atMs = 0; atMs < 3 * STEADY_MS; atMs += STEADY_MS / 2) cluster.after(atMs, () => restart(c));
    },
  };
  for (const [trouble, begin] of Object.entries(troubles)) {
    it(`leadership does not move to a member that ${trouble}`, () => {
      const parts = trio([100, 100, 200]);
      begin(parts);
      assertStays(parts.cluster, parts.a, 2 * STEADY_MS);
    });
  }

  it('leadership transfers back off exponentially when the preferred member keeps crashing', () => {
    const { cluster, c } = trio([100, 100, 200]);
    const waits: number[] = [];
    for (let crashes = 0; crashes < 4; crashes += 1) {
      cluster.until(() => leads(c));
      cluster.run(ELECTION_MS);
      c.kill();
      cluster.until(() => cluster.leader !== undefined);
      c.start();
      waits.push(Math.round(cluster.until(() => leads(c), 10 * STEADY_MS) / STEADY_MS));
    }
    assert.deepEqual(waits, [1, 2, 4, 8]);
  });

  it("only one leadership transfer is attempted when the preferred member's disk hangs", () => {
    const { cluster, a, c } = trio([100, 100, 200]);
    c.disk.hang();
    cluster.until(() => a.replica?.raft.transferee === c.id);
    cluster.until(() => a.replica?.raft.transferee === 0);
    assertStays(cluster, a, 3 * STEADY_MS);
  });

  it('a low-priority member is not elected when another member can win', () => {
    for (let seed = 1; seed <= 4; seed += 1) {
      const { cluster, a, b, c } = seed % 2 === 0 ? trio([100, 1, 100], {}, seed) : trio([100, 100, 1], {}, seed);
      a.kill();
      assert.equal(cluster.theLeader, seed % 2 === 0 ? c : b);
    }
  });

  it('a low-priority member leads temporarily if no other member has the newest writes', () => {
    const { cluster, a, b, c } = trio([100, 100, 1]);
    cluster.network.cut(a.id, b.id);
    a.put('newest', 'write');
    a.kill();
    cluster.until(() => leads(c), 3 * ELECTION_MS);
    cluster.until(() => leads(b), 2 * STEADY_MS);
  });

  it('a leader that steps down chooses its successor by priority', () => {
    for (const priorities of [
      [100, 1, 100],
      [200, 100, 150],
    ]) {
      const stopping = trio(priorities);
      stopping.a.replica?.drain(() => {});
      stopping.cluster.until(() => leads(stopping.c), ELECTION_MS);
      const { cluster, c } = trio(priorities);
      move(cluster, 0);
      assert.equal(cluster.theLeader, c);
    }
  });

  it('a manual leadership transfer overrides priorities for ten minutes', () => {
    const { cluster, a, b } = trio([200, 100, 100]);
    move(cluster, b.id);
    cluster.run(595_000);
    assert.equal(cluster.leader, b);
    cluster.until(() => leads(a), 2 * STEADY_MS);
  });
});

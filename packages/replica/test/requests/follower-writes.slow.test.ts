/** A follower answers a write only after applying it, whatever happens to the leader or the connection. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { putOf, type Response, rangeOf } from '@quorate/state-machine';
import type { Result } from '../../src/common/failure.js';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

type Answer = { readonly result?: Result<Response> };

/** Returns a cluster in which every member has caught up, along with its leader and one follower. */
function setUp(size = 3): { cluster: VirtualCluster; leader: VirtualMember; follower: VirtualMember } {
  const cluster = new VirtualCluster(size);
  cluster.catchUp();
  return { cluster, leader: cluster.theLeader, follower: cluster.followers[0] as VirtualMember };
}

function putAll(member: VirtualMember, keys: readonly string[]): readonly Answer[] {
  return keys.map((key) => member.execute(putOf(key, Buffer.from(key))));
}

function names(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

/** Asserts that every write succeeded, and that each key was written exactly once. */
function assertWrittenOnce(cluster: VirtualCluster, keys: readonly string[], answers: readonly Answer[]): void {
  cluster.until(() => answers.every(({ result }) => result !== undefined));
  for (const { result } of answers) assert.ok(result?.ok, JSON.stringify(result));
  cluster.catchUp();
  for (const key of keys) {
    const found = cluster.theLeader.store.range(rangeOf(key, undefined));
    assert.deepEqual(found.kind === 'range' && found.keyValues.map(({ version }) => version), [1], key);
  }
}

describe('writes through a follower', () => {
  it('a write returns once the follower has applied it', () => {
    const { cluster, follower } = setUp();
    for (const key of names('key', 50)) {
      const [answer] = putAll(follower, [key]) as [Answer];
      cluster.until(() => answer.result !== undefined);
      assert.ok(answer.result?.ok && answer.result.value.kind === 'put');
      assert.equal(follower.store.revision, answer.result.value.revision);
    }
  });

  it('a new write is not mistaken for a request that the follower made before its restart', () => {
    const { cluster, follower } = setUp();
    assertWrittenOnce(cluster, ['before'], putAll(follower, ['before']));
    follower.kill();
    follower.start();
    cluster.until(() => follower.replica !== undefined);
    assertWrittenOnce(cluster, ['after'], putAll(follower, ['after']));
  });

  it('a write succeeds even when its response is too large for one frame', () => {
    const { cluster, follower } = setUp();
    const value = Buffer.alloc(1024 * 1024);
    for (const key of names('key', 33)) follower.ask(putOf(key, value));
    const deleted = follower.ask({ kind: 'delete', key: 'key', rangeEnd: 'kez', returnPrevious: true });
    assert.equal(deleted.kind === 'delete' && deleted.previous?.length, 33);
    cluster.catchUp();
  });

  it('[R6] a write that is lost in transit is resent and applied only once', () => {
    const { cluster, leader, follower } = setUp();
    const keys = names('key', 60);
    const answers: Answer[] = [];
    for (const [at, key] of keys.entries()) {
      if (at % 3 === 0) cluster.network.cut(follower.id, leader.id);
      answers.push(...putAll(follower, [key]));
      cluster.run(at % 7);
      cluster.network.heal();
      cluster.run(at % 5);
    }
    assertWrittenOnce(cluster, keys, answers);
  });

  it("[R6] a write returns even if the leader's response is lost in transit", () => {
    const { cluster, leader, follower } = setUp();
    const keys = names('key', 60);
    const answers: Answer[] = [];
    for (const [at, key] of keys.entries()) {
      answers.push(...putAll(follower, [key]));
      cluster.run(at % 5);
      cluster.network.cut(leader.id, follower.id);
      cluster.run(at % 4);
      cluster.network.heal();
      // Simulate a new connection from the leader.
      follower.replica?.introduced({
        peer: { id: leader.id, address: `member-${leader.id}:1` },
        version: 1,
        mark: undefined,
      });
    }
    assertWrittenOnce(cluster, keys, answers);
  });

  it('[R4] a write succeeds when the leader dies after replicating the entry but before responding', () => {
    const { cluster, leader, follower } = setUp();
    const other = cluster.members.find((member) => member !== leader && member !== follower) as VirtualMember;
    const keys = names('key', 5);
    const lastIndex = (follower.replica?.raft.lastIndex ?? 0) + keys.length;
    const answers = putAll(follower, keys);
    // The follower gets the entries, but its acknowledgements are lost.
    cluster.until(() => leader.replica?.raft.lastIndex === lastIndex);
    cluster.network.cut(leader.id, other.id);
    cluster.network.cut(follower.id, leader.id);
    cluster.until(() => follower.replica?.raft.lastIndex === lastIndex);
    assert.ok((leader.replica?.raft.commit ?? lastIndex) < lastIndex);
    leader.kill();
    cluster.until(() => answers.every(({ result }) => result !== undefined));
    assert.ok(other.replica);
    assertWrittenOnce(cluster, keys, answers);
  });
});

describe('a write sent to a deposed leader', () => {
  it('[R4] is forwarded to the new leader and applied only once', () => {
    const { cluster, leader, follower } = setUp();
    const { term } = cluster.theLeader.replica?.raft ?? assert.fail();
    const keys = names('key', 10);
    cluster.run(2_000);
    leader.pause();
    const answers = putAll(leader, keys);
    cluster.until(() => (follower.replica?.state.appliedTerm ?? 0) > term);
    leader.release();
    assertWrittenOnce(cluster, keys, answers);
  });
});

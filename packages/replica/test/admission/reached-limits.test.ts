/** Tests that the leader refuses the check of a rate limit without a log entry. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type PutOperation, putOf } from '@quorate/state-machine';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

for (const [kind, key] of [
  ['slots', 'quorate/limits/a/'],
  ['tokens', 'quorate/limits/a/bucket'],
] as const) {
  test(`an exhausted rate limit (${kind}) denies requests without writing log entries`, () => {
    const cluster = new VirtualCluster(3);
    let lease = 0n;
    const check = (member: VirtualMember): number => {
      const update = { computation: undefined, ttlMs: 60_000, [kind]: 1 };
      const response = member.ask(putOf(key, new Uint8Array(0), { lease: ++lease, update }));
      assert.ok(response.kind === 'put' && response.value !== undefined);
      return Number(Buffer.from(response.value).toString());
    };
    const leader = cluster.theLeader;
    assert.equal(check(leader), 0);
    cluster.run(2_000);
    // The first write of a second is preceded by the date.
    cluster.run(1_000 - (cluster.nowMs % 1_000));
    const firstMs = -check(leader);
    const entries = leader.replica?.raft.lastIndex;
    const [follower] = cluster.followers;
    assert.ok(follower);
    for (const member of [leader, follower]) {
      const waitMs = -check(member);
      assert.ok(waitMs > 56_900 && waitMs <= firstMs && firstMs <= 58_000, `${waitMs}`);
    }
    assert.equal(leader.replica?.raft.lastIndex, entries);
    for (const member of cluster.members) Object.assign(member, { dateErrorMs: 90_000, suspendedMs: 90_000 });
    assert.equal(check(leader), 0);
  });

  test(`a deposed leader does not enforce a rate limit (${kind}) that has since been reset`, () => {
    const cluster = new VirtualCluster(3);
    const update = { computation: undefined, ttlMs: 60_000, [kind]: 1 };
    const check = (lease: bigint): PutOperation => putOf(key, new Uint8Array(0), { lease, update });
    const old = cluster.theLeader;
    old.ask(check(1n));
    cluster.catchUp();
    cluster.run(100);
    const others = cluster.followers;
    old.pause();
    cluster.network.partition([others.map(({ id }) => id)]);
    cluster.until(() => cluster.leader !== old && cluster.leader !== undefined);
    cluster.theLeader.ask({ kind: 'delete', key, rangeEnd: 'quorate/limits/b', returnPrevious: false });
    const answer = old.execute(check(2n));
    old.release();
    cluster.network.heal();
    cluster.until(() => answer.result !== undefined);
    assert.ok(answer.result?.ok && answer.result.value.kind === 'put');
    assert.equal(Buffer.from(answer.result.value.value ?? []).toString(), '0');
  });
}

function takeToken(ttlMs: number): PutOperation {
  const update = { computation: undefined, ttlMs, tokens: 1 };
  return putOf('quorate/limits/a/bucket', new Uint8Array(0), { lease: BigInt(ttlMs), update });
}

test('rate limiters with the same name but different periods are stored under separate keys', () => {
  const cluster = new VirtualCluster(3);
  cluster.run(2_000);
  const [follower] = cluster.followers;
  assert.ok(follower);
  const answers = [follower.execute(takeToken(60_000)), follower.execute(takeToken(90_000))];
  cluster.until(() => answers.every(({ result }) => result?.ok));
  cluster.catchUp();
  for (const { replica } of cluster.members) {
    const values = ['bucket', '@90000ms/bucket'].map(
      (key) => replica?.state.store.get(`quorate/limits/a/${key}`)?.value,
    );
    assert.deepEqual(
      values.map((value) => Buffer.from(value ?? []).toString()),
      ['1/60000/0', '1/90000/0'],
    );
  }
});

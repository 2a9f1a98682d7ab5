/** Every member knows the same dates of revisions, whenever it applied them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS, VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const START_MS = Date.UTC(2030, 0, 1);

function started(size: number, settings: ConstructorParameters<typeof VirtualCluster>[1] = {}): VirtualCluster {
  const cluster = new VirtualCluster(size, settings);
  cluster.run(3_000);
  return cluster;
}

/** Puts a key, and returns its revision and the second in which the leader got the request. */
function change(cluster: VirtualCluster): [revision: number, dateMs: number] {
  const dateMs = START_MS + 1000 * Math.floor(cluster.nowMs / 1000);
  cluster.theLeader.put('key', '');
  return [cluster.theLeader.store.revision, dateMs];
}

test('all members know the timestamp of every revision after downtime and restarts', () => {
  const cluster = started(3);
  const follower = cluster.followers[0] as VirtualMember;
  follower.kill();
  const changes = [change(cluster)];
  cluster.run(5_000);
  changes.push(change(cluster));
  for (const member of cluster.members) if (member !== follower) member.kill();
  cluster.run(60_000);
  for (const member of cluster.members) member.start();
  cluster.run(3_000);
  changes.push(change(cluster));
  cluster.catchUp();
  for (const { store } of cluster.members) {
    for (const [revision, dateMs] of changes) {
      assert.equal(store.dates.dateOf(revision), dateMs);
      assert.equal(store.dates.revisionAt(dateMs + 999, store.revision), revision - 1);
      assert.equal(store.dates.revisionAt(dateMs + 1000, store.revision), revision);
    }
  }
});

test('writes in the same second share one timestamp entry in the log', () => {
  const cluster = started(1);
  const lastIndex = (): number => cluster.theLeader.replica?.raft.lastIndex ?? 0;
  const before = lastIndex();
  cluster.run(5_000);
  assert.equal(lastIndex(), before);
  for (let put = 0; put < 10; put++) change(cluster);
  assert.equal(lastIndex(), before + 11);
});

test('a lease expiry gets its own timestamp', () => {
  const cluster = started(1);
  const leader = cluster.theLeader;
  leader.grant(7n, 4);
  leader.put('leased', '', 7n);
  cluster.until(() => leader.store.keyCount === 0);
  assert.equal(leader.store.dates.dateOf(leader.store.revision), START_MS + 7_000);
});

test('timestamps do not go backwards under a leader whose clock is behind', () => {
  const cluster = started(3);
  const [, dateMs] = change(cluster);
  for (const member of cluster.members) member.dateErrorMs = -60_000;
  const [revision] = change(cluster);
  assert.equal(cluster.theLeader.store.dates.dateOf(revision), dateMs);
});

test('looking up a revision by time works after a revision bump, even without a later write', () => {
  const cluster = started(1);
  const leader = cluster.theLeader;
  leader.ask({ kind: 'raise-revision', revision: 500 });
  cluster.run(1_000 + TICK_MS);
  assert.equal(leader.store.dates.revisionAt(START_MS + 3_000, 501), undefined);
  assert.equal(leader.store.dates.revisionAt(START_MS + 5_000, 501), 501);
});

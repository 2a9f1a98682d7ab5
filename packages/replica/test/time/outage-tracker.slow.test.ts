/** Tests that the TTL of a key runs while no member does, and that wrong clocks end nothing early. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type PutOperation, putOf } from '@quorate/state-machine';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
let lastLease = 100n;

function lasting(key: string, ttlMs: number): PutOperation {
  lastLease += 1n;
  return putOf(key, Buffer.from('x'), { lease: lastLease, update: { computation: undefined, ttlMs } });
}

function putFor(member: VirtualMember, key: string, ttlMs: number): void {
  member.ask(lasting(key, ttlMs));
}

function putMany(member: VirtualMember, count: number, ttlMs: number): void {
  const success = Array.from({ length: count }, (_, key) => lasting(`brief/${key}`, ttlMs));
  assert.equal(member.ask({ kind: 'txn', compares: [], success, failure: [] }).kind, 'txn');
}

/** Kills all members, and starts them after the outage. */
function restart(cluster: VirtualCluster, outageMs: number, meanwhile = (): void => {}): void {
  cluster.run(200);
  for (const member of cluster.members) member.kill();
  cluster.run(outageMs);
  meanwhile();
  for (const member of cluster.members) member.start();
  cluster.until(() => cluster.members.every(({ replica }) => replica !== undefined));
}

/** Reads at all members at once, and returns the number of keys that each has when its first read is served. */
function firstCounts(cluster: VirtualCluster): number[] {
  const counts: number[] = [];
  const read = (member: VirtualMember): void =>
    member.replica?.read(({ ok }) => (ok ? counts.push(member.store.keyCount) : cluster.after(1, () => read(member))));
  for (const member of cluster.members) read(member);
  cluster.until(() => counts.length === cluster.members.length);
  return counts;
}

function leftMs({ theLeader: { store, replica } }: VirtualCluster, key: string): number {
  return (store.lease(store.get(key)?.lease ?? 0n)?.deadlineMs ?? Number.NaN) - (replica?.time.nowMs ?? 0);
}

for (const size of [1, 3]) {
  it(`during an outage of a ${size}-member cluster, key TTLs keep running but explicit leases are paused`, () => {
    const cluster = new VirtualCluster(size);
    // The leader needs several batches to delete this many keys.
    putMany(cluster.theLeader, 2_500, MINUTE_MS);
    const putMs = cluster.nowMs;
    putFor(cluster.theLeader, 'lasting', 10 * MINUTE_MS);
    cluster.theLeader.grant(1n, 10);
    cluster.theLeader.put('lock', 'x', 1n);
    restart(cluster, 2 * MINUTE_MS);
    assert.deepEqual(new Set(firstCounts(cluster)), new Set([2]));
    const lateMs = leftMs(cluster, 'lasting') - (putMs + 10 * MINUTE_MS - cluster.nowMs);
    assert.ok(lateMs >= 0 && lateMs < 50, `${lateMs} ms late`);
    assert.ok(leftMs(cluster, 'lock') > 9_000);
  });

  it(`the first write after an outage of a ${size}-member cluster does not see an expired key`, () => {
    const cluster = new VirtualCluster(size);
    putFor(cluster.theLeader, 'key', MINUTE_MS);
    restart(cluster, 2 * MINUTE_MS);
    const [member] = cluster.members as [VirtualMember];
    const response = member.ask(putOf('key', Buffer.from('y'), { returnPrevious: true }));
    assert.deepEqual(response, { kind: 'put', revision: member.store.revision, previous: undefined });
  });
}

it('thousands of keys that expired during an outage are deleted with only a few log entries', () => {
  const cluster = new VirtualCluster(1);
  const member = cluster.theLeader;
  putMany(member, 6_000, MINUTE_MS);
  const before = member.replica?.raft.lastIndex ?? 0;
  restart(cluster, 2 * MINUTE_MS);
  assert.deepEqual(firstCounts(cluster), [0]);
  const entries = (member.replica?.raft.lastIndex ?? Number.NaN) - before;
  assert.ok(entries < 10, `${entries} entries`);
});

it("no key expires early after an outage when one member's clock is wrong", () => {
  for (const errorMs of [DAY_MS, -DAY_MS]) {
    for (let wrong = 0; wrong < 3; wrong++) {
      for (const isWrongBefore of [true, false]) {
        const cluster = new VirtualCluster(3);
        const member = cluster.members[wrong] as VirtualMember;
        if (isWrongBefore) member.dateErrorMs = errorMs;
        const putMs = cluster.nowMs;
        putFor(cluster.theLeader, 'key', 10 * MINUTE_MS);
        restart(cluster, MINUTE_MS, () => {
          member.dateErrorMs = isWrongBefore ? 0 : errorMs;
        });
        assert.deepEqual(firstCounts(cluster), [1, 1, 1]);
        assert.ok(leftMs(cluster, 'key') >= putMs + 10 * MINUTE_MS - cluster.nowMs);
      }
    }
  }
});

it("no key expires early after a leader change when the members' clocks all differ", () => {
  const cluster = new VirtualCluster(3);
  for (const member of cluster.members) member.dateErrorMs = member.id * DAY_MS;
  putFor(cluster.theLeader, 'key', 10 * MINUTE_MS);
  for (let round = 0; round < 6; round++) {
    const leader = cluster.theLeader;
    leader.kill();
    cluster.until(() => cluster.leader !== undefined);
    leader.start();
    cluster.run(1_000);
  }
  assert.ok(leftMs(cluster, 'key') > 9 * MINUTE_MS);
});

it("a clock jump on a running member does not change a key's remaining TTL", () => {
  for (const jumpMs of [DAY_MS, -DAY_MS]) {
    const cluster = new VirtualCluster(1);
    putFor(cluster.theLeader, 'key', 10 * MINUTE_MS);
    cluster.theLeader.dateErrorMs = jumpMs;
    restart(cluster, MINUTE_MS);
    firstCounts(cluster);
    assert.equal(Math.round(leftMs(cluster, 'key') / MINUTE_MS), 9);
  }
});

it('an explicitly granted lease survives a clock jump that happens while the only member is down', () => {
  const cluster = new VirtualCluster(1);
  const member = cluster.theLeader;
  putFor(member, 'key', MINUTE_MS);
  member.grant(1n, 10);
  member.put('lock', 'x', 1n);
  restart(cluster, 0, () => {
    member.dateErrorMs = DAY_MS;
  });
  cluster.run(5_000);
  assert.deepEqual([member.store.get('key'), member.store.get('lock')?.lease], [undefined, 1n]);
});

it('while the machine is suspended, key TTLs keep running but explicit leases are paused', () => {
  const cluster = new VirtualCluster(1);
  const member = cluster.theLeader;
  putFor(member, 'key', 10 * MINUTE_MS);
  member.grant(1n, 10);
  member.dateErrorMs = MINUTE_MS;
  member.suspendedMs = MINUTE_MS;
  cluster.run(1_000);
  assert.equal(Math.round(leftMs(cluster, 'key') / MINUTE_MS), 9);
  assert.equal(member.store.lease(1n)?.ttlSeconds, 10);
});

it('below cluster version 5, an outage does not count against TTLs', () => {
  const cluster = new VirtualCluster(3, { versions: { lowest: 1, highest: 4 } });
  putFor(cluster.theLeader, 'key', MINUTE_MS);
  restart(cluster, 2 * MINUTE_MS);
  assert.deepEqual(firstCounts(cluster), [1, 1, 1]);
  assert.equal(cluster.theLeader.store.epochMs, 0);
});

it('the CORRUPT alarm can still be cleared when keys have expired during an outage', () => {
  const cluster = new VirtualCluster(1);
  const member = cluster.theLeader;
  putFor(member, 'key', MINUTE_MS);
  member.ask({ kind: 'alarm', action: 'activate', alarm: 'corrupt', member: 1 });
  restart(cluster, 2 * MINUTE_MS);
  member.ask({ kind: 'alarm', action: 'deactivate', alarm: 'corrupt', member: 1 });
  cluster.until(() => member.store.keyCount === 0, 1_000);
});

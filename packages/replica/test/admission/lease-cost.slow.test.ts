/** Tests that leases cannot keep a store full: those of deleted keys end, and each user has a limit. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { userLeasesWithin } from '@quorate/member/internal';
import {
  type Command,
  encodeCommand,
  type LeaseId,
  type PutOperation,
  putOf,
  StateMachine,
} from '@quorate/state-machine';
import { apply, del, load, platform, serialise, txn } from '@quorate/testkit/common/store';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const MiB = 1024 * 1024;

function timed(count: number): PutOperation[] {
  const update = { computation: undefined, ttlMs: 1e9 };
  return Array.from({ length: count }, (_, n) => putOf(`k${n}`, Buffer.alloc(1), { lease: BigInt(1_000 + n), update }));
}

function grant(lease: LeaseId): Command['operation'] {
  return { kind: 'lease-grant', lease, ttlSeconds: 1_000, timeMs: 0 };
}

const leased = (key: string): PutOperation => putOf(key, Buffer.alloc(1), { lease: 1n });

describe('leases of keys with a TTL', () => {
  for (const count of [10, 1_500]) {
    it(`deleting a range of ${count} keys removes their leases on all members`, () => {
      const cluster = new VirtualCluster(3);
      const leader = cluster.theLeader;
      leader.grant(1n, 1_000);
      leader.ask(txn([], timed(count)));
      leader.put('other', '', 1_001n);
      leader.put('k-granted', '', 1n);
      leader.ask(del('k', 'l'));
      cluster.until(() => cluster.members.every(({ store }) => store.leaseCount === 2));
      cluster.run(1_000);
      cluster.catchUp();
      for (const { store } of cluster.members) {
        assert.deepEqual(
          store.leases().map(({ lease }) => lease),
          [1n, 1_001n],
        );
        assert.equal(store.stateHash(), leader.store.stateHash());
        store.checkInvariants();
      }
    });
  }

  it('unused leases are cleaned up even while other leases keep expiring', () => {
    const cluster = new VirtualCluster(3);
    const leader = cluster.theLeader;
    cluster.network.setLatency(5, 5);
    const brief = timed(3_000).map((put, n) => ({
      ...put,
      key: `brief${n}`,
      lease: put.lease + 1_000n,
      update: { computation: undefined, ttlMs: 1 + n },
    }));
    leader.ask(txn([], [...timed(10), ...brief]));
    cluster.run(1_000);
    leader.ask(del('k', 'l'));
    cluster.run(100);
    assert.equal(leader.store.leaseCount, leader.store.keyCount);
  });

  it('the leases of deleted keys do not keep the store full', () => {
    const cluster = new VirtualCluster(1, { quotaBytes: 100_000 });
    const member = cluster.theLeader;
    const kinds = timed(900).map((put) => member.ask(put).kind);
    assert.equal(kinds.at(-1), 'error');
    member.ask(del('k', 'l'));
    member.ask({ kind: 'compact', revision: member.store.revision });
    cluster.until(() => member.store.leaseCount === 0 && member.store.alarms().length === 0);
    assert.equal(member.put('a', 'b').kind, 'put');
  });

  it('from cluster version 4 on, a lease can expire while a range delete is in progress', () => {
    const leases = timed(3_000).map(({ lease }) => lease);
    for (const [version, left] of [
      [3, 3_000],
      [4, 0],
    ] as const) {
      const store = new StateMachine(platform);
      store.raiseClusterVersion(version);
      apply(store, txn([], timed(3_000)));
      apply(store, del('k', 'l'));
      const loaded = load(serialise(store.freeze()));
      assert.equal(loaded.abandonedLeases(5_000).length, 3_000 - left);
      apply(store, { kind: 'lease-expire', leases, timeMs: 0 });
      assert.equal(store.leaseCount, left);
    }
  });
});

it('the permission check for a lease skips its deleted keys', () => {
  const store = new StateMachine(platform);
  apply(store, grant(1n));
  const puts = [...timed(3_000).map(({ key }) => key), 'x'].map((key) => putOf(key, Buffer.alloc(1), { lease: 1n }));
  apply(store, txn([], puts));
  apply(store, del('k', 'l'));
  assert.ok(store.keyspace.leases.attachedKeys(1n).size > 1);
  assert.deepEqual([...store.keyspace.leasesForAuth.keysOf(1n)], ['x']);
});

function guarded(options: { readonly quotaBytes?: number } = {}): VirtualCluster {
  const cluster = new VirtualCluster(3, { userLeasesMax: 5, ...options });
  const leader = cluster.theLeader;
  for (const user of ['root', 'anna', 'ben']) leader.ask({ kind: 'auth', change: 'add-user', user, passwordHash: '' });
  leader.ask({ kind: 'auth', change: 'grant-role', user: 'root', role: 'root' });
  leader.ask({ kind: 'auth', change: 'add-role', role: 'writer' });
  leader.ask({ kind: 'auth', change: 'grant-permission', role: 'writer', type: 'write', key: 'k', rangeEnd: 'l' });
  leader.ask({ kind: 'auth', change: 'grant-role', user: 'anna', role: 'writer' });
  leader.ask({ kind: 'auth', change: 'enable', tokenKey: Buffer.alloc(32) });
  cluster.catchUp();
  return cluster;
}

/**
 * Submits all operations at once through a follower. Returns the kind of each response, or the message of its failure.
 */
function as(cluster: VirtualCluster, user: string, operations: readonly Command['operation'][]): string[] {
  const { replica, store } = cluster.followers.find((member) => member.replica) as VirtualMember;
  const author = { user, revision: store.auth.revision };
  const outcomes: string[] = [];
  for (const operation of operations) {
    replica?.execute(encodeCommand(nodePlatform, { operation, limits: undefined, author }), (result) => {
      outcomes.push(result.ok ? result.value.kind : result.message);
    });
  }
  cluster.until(() => outcomes.length === operations.length);
  return outcomes.toSorted();
}

const grants = (from: number, count: number) => Array.from({ length: count }, (_, n) => grant(BigInt(from + n)));
const REFUSED =
  'this user has 5 leases and the limit is 5: revoke unused leases, or raise QUORATE_USER_LEASES_MAX (userLeasesMax)';

describe('per-user leases', () => {
  it('a user cannot exceed the lease limit, even with concurrent grants or after a leader change', () => {
    const cluster = guarded();
    assert.deepEqual(as(cluster, 'anna', grants(1, 8)), [...Array(5).fill('lease'), ...Array(3).fill(REFUSED)]);
    cluster.theLeader.kill();
    assert.deepEqual(as(cluster, 'anna', grants(20, 1)), [REFUSED]);
    assert.deepEqual(as(cluster, 'anna', [{ kind: 'lease-revoke', lease: 1n }]), ['lease-end']);
    assert.deepEqual(as(cluster, 'anna', grants(20, 2)), ['lease', REFUSED]);
  });

  it('a flood of lease grants from one user does not delay other writes', () => {
    const cluster = guarded();
    as(cluster, 'ben', grants(1, 4));
    const { replica, store } = cluster.theLeader;
    const outcomes: unknown[] = [];
    const submit = (user: string, operation: Command['operation']): void => {
      const author = { user, revision: store.auth.revision };
      replica?.execute(encodeCommand(nodePlatform, { operation, limits: undefined, author }), (result) => {
        if (user !== 'ben') outcomes.push(result.ok ? result.value.kind : result.code);
      });
    };
    // The lease exists, so these grants never take the user to the limit.
    for (let n = 0; n < 2_000; n++) submit('ben', grant(1n));
    submit('root', putOf('k', Buffer.alloc(1)));
    for (const operation of grants(10, 5)) submit('anna', operation);
    cluster.run(100);
    assert.deepEqual(outcomes, ['put', ...Array(5).fill('lease')]);
  });

  it("checking the permissions on a lease's keys counts towards the cost of a command", () => {
    const cluster = guarded();
    const change = { kind: 'auth', change: 'grant-permission', role: 'writer', type: 'write' } as const;
    as(cluster, 'root', [{ ...change, key: 'x', rangeEnd: 'y' }]);
    const keys = [...timed(999).map(({ key }) => key), 'x'];
    const puts = keys.map((key) => putOf(key, Buffer.alloc(1), { lease: 1n }));
    as(cluster, 'anna', [grant(1n)]);
    assert.deepEqual(as(cluster, 'anna', [txn([], puts)]), ['txn']);
    const { state } = cluster.theLeader.replica ?? assert.fail();
    const { workBytes } = state;
    assert.deepEqual(as(cluster, 'anna', [{ kind: 'lease-renew', lease: 1n, timeMs: 0 }]), ['lease']);
    // Only the 89 keys of the block that spans both permissions are checked one by one.
    assert.equal(state.workBytes - workBytes, 16 * 89);
    as(cluster, 'root', [leased('z')]);
    assert.deepEqual(as(cluster, 'anna', [{ kind: 'lease-renew', lease: 1n, timeMs: 0 }]), ['error']);
    as(cluster, 'root', [del('z')]);
    assert.deepEqual(as(cluster, 'anna', [{ kind: 'lease-renew', lease: 1n, timeMs: 0 }]), ['lease']);
  });

  it("the permissions on a lease's keys are checked only once per transaction", () => {
    const puts = timed(1_000).map(({ key }) => leased(key));
    // The first permission covers the lease's span, so its first key decides. With the second, the keys of one block
    // need a check.
    for (const [key, visits] of [
      ['k', 1],
      ['x', 1 + 90],
    ] as const) {
      const cluster = guarded();
      as(cluster, 'root', [
        { kind: 'auth', change: 'grant-permission', role: 'writer', type: 'write', key, rangeEnd: 'y' },
      ]);
      as(cluster, 'anna', [grant(1n)]);
      assert.deepEqual(as(cluster, 'anna', [txn([], [...puts, leased('x')])]), ['txn']);
      const { state } = cluster.theLeader.replica ?? assert.fail();
      const { workBytes } = state;
      assert.deepEqual(as(cluster, 'anna', [txn([], puts.slice(0, 100))]), ['txn']);
      assert.equal(state.workBytes - workBytes, 16 * visits);
    }
  });

  it('the lease limit applies to each user separately, and root is exempt', () => {
    const cluster = guarded();
    as(cluster, 'anna', grants(1, 5));
    assert.deepEqual(as(cluster, 'ben', grants(10, 5)), Array(5).fill('lease'));
    assert.deepEqual(as(cluster, 'root', grants(20, 9)), Array(9).fill('lease'));
    assert.deepEqual(as(cluster, 'anna', timed(9)), Array(9).fill('put'));
  });

  it('a lease keeps its owner when it is renewed or loaded from a snapshot', () => {
    const cluster = guarded();
    as(cluster, 'anna', [...grants(1, 3), ...timed(2), { kind: 'lease-renew', lease: 1n, timeMs: 0 }]);
    const { store } = cluster.theLeader;
    for (const chunkBytes of [1, 7, 1_000]) {
      const loaded = load(serialise(store.freeze(), chunkBytes), chunkBytes);
      assert.deepEqual(loaded.leases(), store.leases());
      assert.deepEqual([loaded.lease(1n)?.user, loaded.usageOf('anna').leases], ['anna', 3]);
    }
  });

  it('the default lease limit scales with the smaller of the storage quota and the heap quota', () => {
    const quotas = [
      { quotaBytes: 2048 * MiB },
      { quotaBytes: -1 },
      { quotaBytes: 3 * MiB },
      { quotaBytes: 2048 * MiB, heapQuotaBytes: 30 * MiB },
    ];
    assert.deepEqual(quotas.map(userLeasesWithin), [100_000, 100_000, 1_024, 10_240]);
  });
});

const record = (id: number, bytes: number, options: Partial<PutOperation> = { lease: 1n }): PutOperation =>
  putOf(`quorate/once/k#${id}`, Buffer.alloc(bytes), options);

describe('once() records', () => {
  it('a record must have a short-lived lease that belongs to the writer', () => {
    const cluster = guarded();
    as(cluster, 'anna', [grant(1n), { kind: 'lease-grant', lease: 2n, ttlSeconds: 40 * 86_400 + 1, timeMs: 0 }]);
    as(cluster, 'ben', [grant(3n)]);
    const withTtl = { lease: 9n, update: { computation: undefined, ttlMs: 1_000 } };
    for (const options of [{}, { lease: 2n }, withTtl, { ignoreLease: true }, { lease: 1n, ignoreValue: true }]) {
      for (const put of [record(0, 0, options), txn([], [], [record(0, 0, options)])]) {
        assert.match(as(cluster, 'anna', [put]).join(), /are reserved for "once" records/);
      }
    }
    assert.deepEqual(as(cluster, 'anna', [record(0, 1, { lease: 3n }), record(1, 1)]), ['error', 'put']);
    assert.deepEqual(as(cluster, 'root', [record(2, 1, {})]), ['put']);
    const long = { kind: 'lease-grant', lease: 1n, ttlSeconds: 40 * 86_400 + 1, timeMs: 0 } as const;
    const outcomes = as(cluster, 'anna', [{ kind: 'lease-revoke', lease: 1n }, long, record(3, 1)]);
    assert.match(outcomes.join(), /are reserved for "once" records/);
  });

  it("a user's records cannot exceed the size limit, even with concurrent writes", () => {
    const cluster = guarded({ quotaBytes: 2 * MiB });
    as(cluster, 'anna', [grant(1n)]);
    const outcomes = as(
      cluster,
      'anna',
      Array.from({ length: 60 }, (_, id) => record(id, 50_000)),
    );
    assert.equal(outcomes.filter((outcome) => outcome === 'put').length, 21);
    cluster.theLeader.kill();
    assert.match(as(cluster, 'anna', [record(99, 1)]).join(), /this user's "once" records use \d+ bytes/);
    assert.deepEqual(as(cluster, 'root', [putOf('other', Buffer.alloc(500_000))]), ['put']);
    as(cluster, 'anna', [{ kind: 'lease-revoke', lease: 1n }, grant(2n)]);
    assert.deepEqual(as(cluster, 'anna', [record(99, 1, { lease: 2n })]), ['put']);
  });

  it('the concurrent records of two users leave space for other writes', () => {
    const cluster = guarded({ quotaBytes: 2 * MiB });
    as(cluster, 'root', [{ kind: 'auth', change: 'grant-role', user: 'ben', role: 'writer' }]);
    as(cluster, 'anna', [grant(1n)]);
    as(cluster, 'ben', [grant(2n)]);
    const { replica, store } = cluster.theLeader;
    let pending = 100;
    for (let id = 0; id < 100; id++) {
      const [user, lease] = id % 2 === 0 ? ['anna', 1n] : ['ben', 2n];
      const author = { user, revision: store.auth.revision };
      const command = { operation: record(id, 30_000, { lease }), limits: undefined, author };
      replica?.execute(encodeCommand(nodePlatform, command), () => pending--);
    }
    cluster.until(() => pending === 0);
    assert.ok(store.bytes > MiB, `${store.bytes} bytes`);
    assert.deepEqual(as(cluster, 'root', [putOf('other', Buffer.alloc(500_000))]), ['put']);
  });

  it('a record that fits is stored, whatever the pending writes might have stored', () => {
    const cluster = guarded({ quotaBytes: 2 * MiB });
    as(cluster, 'anna', [grant(1n)]);
    assert.deepEqual(as(cluster, 'anna', [record(0, 800_000)]), ['put']);
    // Without comparisons, a transaction never takes the branch with the put.
    const unused = txn([], [], [putOf('k', Buffer.alloc(700_000))]);
    assert.deepEqual(as(cluster, 'anna', [unused, record(1, 1)]), ['put', 'txn']);
  });

  it("a user's storage usage stays correct when records are overwritten or deleted", () => {
    const cluster = guarded();
    as(cluster, 'anna', [grant(1n), grant(2n)]);
    as(cluster, 'anna', [record(1, 500), record(2, 900), record(3, 5), record(4, 700)]);
    as(cluster, 'anna', [record(1, 5), record(3, 2_000), record(2, 300, { lease: 2n }), del('quorate/once/k#4')]);
    const { store } = cluster.theLeader;
    assert.deepEqual(store.usageOf('anna').markers, load(serialise(store.freeze())).usageOf('anna').markers);
    assert.ok(store.usageOf('anna').markers.bytes > 2_300);
    as(cluster, 'anna', [{ kind: 'lease-revoke', lease: 1n }, del('quorate/once/k#2')]);
    assert.deepEqual(store.usageOf('anna').markers, { bytes: 0, heapBytes: 0 });
  });
});

const doc = (value: string): PutOperation => putOf('doc', Buffer.from(value));
const merge = (patch: string): PutOperation =>
  putOf('doc', Buffer.from(patch), { update: { computation: 'merge', ttlMs: 0 } });

it('a JSON merge is rejected when it has too many properties outside of arrays', () => {
  const cluster = guarded();
  const wide = JSON.stringify(Object.fromEntries(Array.from({ length: 50_001 }, (_, at) => [at, 0])));
  assert.match(as(cluster, 'root', [merge(wide)]).join(), /the merge is too large/);
  assert.match(as(cluster, 'root', [doc(wide), txn([], [merge('{}')], [])]).join(), /^put,.*the merge is too large/);
  const narrow = `{"list":[${wide}],"text":${JSON.stringify(wide)}}`;
  as(cluster, 'root', [doc(narrow)]);
  assert.deepEqual(as(cluster, 'root', [merge('{"a":1}'), merge('{"b":2}')]), ['put', 'put']);
});

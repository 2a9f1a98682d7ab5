/** Tests that a write is charged what it stores and does, however small its request is. */
import assert from 'node:assert/strict';
import { describe, it, mock } from 'node:test';
import type { Computation } from '@quorate/proto/updates';
import { type Command, type Operation, putOf, StateMachine, type TxnOperation } from '@quorate/state-machine';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const MiB = 1024 * 1024;
const QUOTA_BYTES = 1_000_000;
const DOCUMENT = Buffer.from(JSON.stringify({ text: 'x'.repeat(50_000) }));
const KEEP = putOf('key', Buffer.alloc(0), { ignoreValue: true });

function computed(computation: Computation, operand: string): Write {
  return putOf('key', Buffer.from(operand), { update: { computation, ttlMs: 0 } });
}

function txn(success: readonly Operation[], failure: readonly Operation[] = [], operand = 0): TxnOperation {
  const compare = { key: 'missing', rangeEnd: undefined, target: 'version', result: 'equal', operand } as const;
  return { kind: 'txn', compares: [compare], success, failure };
}

type Write = Command['operation'];

function times(count: number, write: Write): Write[] {
  return Array.from({ length: count }, () => write);
}

function leads({ replica }: VirtualMember): boolean {
  return replica?.raft.role === 'leader';
}

/** Submits all writes at once. Returns the kind of each response, or the code of its error. */
function burst(cluster: VirtualCluster, member: VirtualMember, writes: readonly Write[]): string[] {
  const answers = writes.map((write) => member.execute(write));
  cluster.until(() => answers.every(({ result }) => result !== undefined));
  return answers.map(({ result }) => {
    if (result?.ok !== true) return result?.code ?? '';
    return result.value.kind === 'error' ? result.value.code : result.value.kind;
  });
}

/** The writes have filled the store up to the last value, and no further. */
function assertFull(cluster: VirtualCluster): void {
  cluster.catchUp();
  const { bytes } = cluster.theLeader.store;
  assert.ok(bytes <= QUOTA_BYTES && bytes > 0.85 * QUOTA_BYTES, `${bytes} bytes`);
}

describe('concurrent writes under a quota', () => {
  const SMALL: Readonly<Record<string, Write>> = {
    'puts that keep the value': KEEP,
    appends: computed('append', ' '),
    merges: computed('merge', '{"n":1}'),
    'puts in the failure branch of a nested transaction': txn([txn([], [KEEP], 1)]),
  };

  for (const [name, write] of Object.entries(SMALL)) {
    it(`writes are rejected once the quota is reached: ${name}`, () => {
      const cluster = new VirtualCluster(3, { quotaBytes: QUOTA_BYTES });
      const [follower] = cluster.followers as [VirtualMember];
      follower.ask(putOf('key', DOCUMENT));
      const outcomes = burst(cluster, follower, times(100, write));
      assert.deepEqual(outcomes, [...Array(18).fill(write.kind), ...Array(82).fill('no-space')]);
      assertFull(cluster);
    });
  }

  it('the quota is enforced when writes copy a value that has not been applied yet', () => {
    const cluster = new VirtualCluster(3, { quotaBytes: QUOTA_BYTES });
    burst(cluster, cluster.theLeader, [putOf('key', DOCUMENT), ...times(100, KEEP)]);
    assertFull(cluster);
  });

  it('the quota is enforced when all writes append to the same key', () => {
    const cluster = new VirtualCluster(3, { quotaBytes: QUOTA_BYTES });
    burst(cluster, cluster.theLeader, times(300, computed('append', 'x'.repeat(200))));
    assertFull(cluster);
  });

  it('the quota is enforced when a new leader inherits unapplied entries', () => {
    const cluster = new VirtualCluster(3, { quotaBytes: QUOTA_BYTES });
    const former = cluster.theLeader;
    const { followers } = cluster;
    former.ask(putOf('key', DOCUMENT));
    cluster.catchUp();
    cluster.network.setLatency(5, 5);
    const lastIndex = (former.replica?.raft.lastIndex ?? 0) + 15;
    for (const write of times(15, KEEP)) former.execute(write);
    cluster.until(() => followers.every(({ replica }) => replica?.raft.lastIndex === lastIndex));
    former.kill();
    cluster.until(() => followers.some(leads));
    const next = followers.find(leads) as VirtualMember;
    assert.equal(next.store.get('key')?.version, 1, 'the inherited entries are not applied yet');
    burst(cluster, next, times(15, KEEP));
    assertFull(cluster);
  });

  it('large transactions raise no alarm if their conditions fail', () => {
    const cluster = new VirtualCluster(3, { quotaBytes: QUOTA_BYTES });
    const leader = cluster.theLeader;
    const lost = txn([putOf('key', DOCUMENT)], [], 1);
    const remove = { kind: 'delete', key: 'key', rangeEnd: undefined, returnPrevious: false } as const;
    const outcomes = burst(cluster, leader, [...times(100, lost), putOf('key', DOCUMENT), remove]);
    assert.deepEqual(outcomes, [...Array(100).fill('txn'), 'put', 'delete']);
    assert.deepEqual([leader.store.alarms(), leader.store.keyCount], [[], 0]);
  });

  it('a pending large write does not delay writes to other keys', () => {
    for (const large of [putOf('other', Buffer.alloc(MiB)), txn([putOf('other', Buffer.alloc(MiB))])]) {
      const member = new VirtualCluster(1, { quotaBytes: 16 * MiB }).theLeader;
      const { raft } = member.replica ?? assert.fail();
      const { lastIndex } = raft;
      for (const write of [large, ...times(200, computed('merge', '{"n":1}'))]) member.execute(write);
      assert.equal(raft.lastIndex - lastIndex, 201);
    }
  });

  it('writes fail with a busy error when too much data is waiting to be committed', () => {
    const cluster = new VirtualCluster(1, { quotaBytes: QUOTA_BYTES, limits: { uncommittedBytesMax: 2_000_000 } });
    const outcomes = burst(cluster, cluster.theLeader, times(100, txn([putOf('key', DOCUMENT)], [], 1)));
    assert.deepEqual(outcomes, [...Array(19 + 40).fill('txn'), ...Array(41).fill('busy')]);
  });

  it('a transaction that exceeds the free space does not cause other writes to fail', () => {
    const cluster = new VirtualCluster(1, { quotaBytes: 16 * MiB });
    const member = cluster.theLeader;
    const keys = Array.from({ length: 9 }, (_, n) => `k${n}`);
    for (const key of keys) member.ask(putOf(key, Buffer.alloc(MiB)));
    const copies = txn(keys.map((key) => ({ ...KEEP, key })));
    assert.deepEqual(burst(cluster, member, [copies, putOf('key', DOCUMENT)]), ['no-space', 'put']);
    assert.deepEqual(member.store.alarms(), []);
  });

  it('queued writes do not delay a lease renewal', () => {
    const cluster = new VirtualCluster(3, { quotaBytes: QUOTA_BYTES });
    const leader = cluster.theLeader;
    leader.grant(1n, 10);
    const writes = times(100, txn([putOf('key', DOCUMENT)], [], 1)).map((write) => leader.execute(write));
    assert.equal(leader.ask({ kind: 'lease-renew', lease: 1n, timeMs: 0 }).kind, 'lease');
    assert.equal(writes.at(-1)?.result, undefined);
  });

  it('queued writes do not block operations that free space in a full store', () => {
    const cluster = new VirtualCluster(3, { quotaBytes: QUOTA_BYTES });
    const leader = cluster.theLeader;
    leader.grant(1n, 100);
    const remove = { kind: 'delete', key: 'key', rangeEnd: undefined, returnPrevious: false } as const;
    const frees: Write[] = [
      txn([remove]),
      remove,
      { kind: 'lease-revoke', lease: 1n },
      { kind: 'compact', revision: 20 },
    ];
    const outcomes = burst(cluster, leader, [putOf('key', DOCUMENT), ...times(30, KEEP), ...frees]);
    assert.deepEqual(outcomes.slice(-5), ['no-space', 'txn', 'delete', 'lease-end', 'compact']);
    cluster.until(() => leader.store.alarms().length === 0);
    assert.equal(leader.put('a', 'b').kind, 'put');
  });
});

describe('small but expensive requests', () => {
  const ALL = { key: 'k', rangeEnd: 'l' };
  const many = Array.from({ length: 999 }, (_, n) => putOf(`k${n}`, Buffer.alloc(0)));
  const scan = { ...ALL, target: 'mod', result: 'greater', operand: 0 } as const;
  const COSTLY: Readonly<Record<string, Write>> = {
    merges: computed('merge', '{"n":1}'),
    'merges that are refused': computed('merge', '{'),
    'puts that keep the value': KEEP,
    'comparisons of a range': {
      kind: 'txn',
      compares: Array.from({ length: 15 }, () => scan),
      success: [],
      failure: [],
    },
  };

  function filled(snapshotLogBytesMin: number): VirtualCluster {
    const cluster = new VirtualCluster(1, { snapshotLogBytesMin, limits: { committedBytesPerTurnMax: 100_000 } });
    cluster.theLeader.ask(txn([putOf('key', DOCUMENT), ...many]));
    return cluster;
  }

  /** Returns the number of writes that each turn applies. */
  function turnsOf(cluster: VirtualCluster, writes: readonly Write[]): number[] {
    const member = cluster.theLeader;
    member.turnDelayMs = 2;
    const answers = writes.map((write) => member.execute(write));
    const counts = new Set([0]);
    cluster.until(() => counts.add(answers.filter(({ result }) => result?.ok).length).has(writes.length));
    return [...counts].slice(1).map((count, at) => count - ([...counts][at] ?? 0));
  }

  for (const [name, write] of Object.entries(COSTLY)) {
    it(`at most two requests are applied per batch: ${name}`, () => {
      const perTurn = name.startsWith('merges') ? 1 : 2;
      assert.deepEqual(turnsOf(filled(32 * MiB), times(10, write)), Array(10 / perTurn).fill(perTurn));
    });

    it(`a burst of expensive requests triggers an early snapshot: ${name}`, () => {
      const cluster = filled(MiB);
      const { snapshots } = cluster.theLeader.replica ?? assert.fail();
      burst(cluster, cluster.theLeader, times(25, write));
      cluster.run(1_000);
      const { takenTotal } = snapshots;
      assert.ok(takenTotal > 0);
      cluster.theLeader.put('a', 'b');
      cluster.run(1_000);
      assert.equal(snapshots.takenTotal, takenTotal);
    });
  }

  it('large range deletes are applied two at a time', () => {
    const cluster = filled(32 * MiB);
    const prefixes = ['a', 'b', 'c', 'd'];
    for (const prefix of prefixes) cluster.theLeader.ask(txn(many.map((put) => ({ ...put, key: prefix + put.key }))));
    const writes = prefixes.map((key): Write => ({ kind: 'delete', key, rangeEnd: `${key}z`, returnPrevious: false }));
    assert.deepEqual(turnsOf(cluster, writes), [2, 2]);
  });

  it('new requests wait while too much work is pending, even if no quota is set', () => {
    const cluster = new VirtualCluster(1);
    const member = cluster.theLeader;
    const { raft } = member.replica ?? assert.fail();
    member.ask(putOf('key', Buffer.alloc(MiB)));
    const { lastIndex } = raft;
    const answers = times(70, KEEP).map((write) => member.execute(write));
    assert.equal(raft.lastIndex - lastIndex, 65);
    cluster.until(() => answers.every(({ result }) => result?.ok));
  });

  it('requests are replayed in batches at startup to keep memory use low', () => {
    const cluster = new VirtualCluster(1);
    const member = cluster.theLeader;
    member.ask(putOf('key', DOCUMENT));
    const compactions = Array.from({ length: 20 }, (_, n): Write => ({ kind: 'compact', revision: 20 * (n + 1) }));
    burst(
      cluster,
      member,
      compactions.flatMap((compaction) => [...times(20, KEEP), compaction]),
    );
    member.put('later', 'this write takes the commit index to the disk');
    member.kill();
    let peakBytes = 0;
    // oxlint-disable-next-line typescript/unbound-method -- the spy passes `this` on
    const { apply } = StateMachine.prototype;
    const spy = mock.method(
      StateMachine.prototype,
      'apply',
      function (this: StateMachine, ...given: Parameters<StateMachine['apply']>) {
        peakBytes = Math.max(peakBytes, this.bytes);
        return apply.apply(this, given);
      },
    );
    member.start();
    cluster.until(() => cluster.leader !== undefined);
    spy.mock.restore();
    assert.equal(member.store.get('key')?.version, 401);
    assert.ok(peakBytes < 5 * MiB, `${peakBytes} bytes`);
  });
});

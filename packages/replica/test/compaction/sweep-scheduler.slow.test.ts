/**
 * Tests that neither readers nor the sweep fill a member's quota, and that the member aborts readers that hold too
 * much.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StoreError } from '@quorate/member';
import { backupOf } from '@quorate/member/internal';
import { AbortedRead, putOf, type RangeWalk } from '@quorate/state-machine';
import { ALL, del, put, txn } from '@quorate/testkit/common/store';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const KiB = 1024;
const QUOTA = { quotaBytes: 200 * KiB, historyBytesMax: 40 * KiB };

/** Overwrites 100 KiB of live data. Fails if a put is refused. */
function overwrite(cluster: VirtualCluster, rounds = 1): void {
  for (let n = 0; n < 20 * rounds; n++) {
    assert.equal(cluster.theLeader.ask(putOf(`key${n % 20}`, new Uint8Array(5 * KiB))).kind, 'put');
    cluster.run(20);
  }
}

function stalledList({ store }: VirtualMember): RangeWalk {
  const walk = store.walkRange(ALL);
  assert.ok(!('kind' in walk));
  walk.retain();
  return walk;
}

test('a slow snapshot does not cause the store to exceed its quota', () => {
  const cluster = new VirtualCluster(1, QUOTA);
  overwrite(cluster);
  const { store } = cluster.theLeader;
  const [snapshot, hash] = [store.freeze(), store.stateHash()];
  overwrite(cluster, 5);
  assert.equal(snapshot.stateHash(), hash);
});

test('the oldest stalled backup is aborted when backups pin too much memory', () => {
  const cluster = new VirtualCluster(1, QUOTA);
  const { store, replica } = cluster.theLeader;
  assert.ok(replica !== undefined);
  const backups = Array.from({ length: 8 }, () => {
    overwrite(cluster);
    assert.ok(store.bytes + store.pinnedBytes < 2.1 * QUOTA.quotaBytes, `${store.pinnedBytes} bytes are pinned`);
    const backup = backupOf({ clusterId: 1, memberId: 1 }, replica.state);
    backup.next();
    return backup;
  });
  assert.throws(() => backups[0]?.next(), new StoreError('busy', 'rejected', 'the snapshot was read too slowly'));
  while (backups[6]?.next() !== undefined);
});

test('a list operation is aborted when a snapshot replaces the store', () => {
  const cluster = new VirtualCluster(3, { limits: { logMemoryStepBytes: 512 } });
  const [follower] = cluster.followers as [VirtualMember];
  const { store } = follower;
  const list = stalledList(follower);
  cluster.network.partition([cluster.members.filter((member) => member !== follower).map(({ id }) => id)]);
  for (let n = 0; n < 300; n++) cluster.theLeader.put(`key${n % 7}`, 'x'.repeat(100));
  assert.equal(list.isAborted, false);
  cluster.network.heal();
  cluster.until(() => follower.store !== store);
  assert.equal(list.isAborted, true);
});

test('compacted versions are freed fast enough to keep up with heavy writes', () => {
  const cluster = new VirtualCluster(1, { historyBytesMax: 1e9 });
  const leader = cluster.theLeader;
  const write = (batch: number): void => {
    const puts = Array.from({ length: 100 }, (_, n) => putOf(`key${(100 * batch + n) % 20_000}`, new Uint8Array(8)));
    leader.execute(txn([], puts));
  };
  for (let batch = 0; batch < 200; batch++) write(batch);
  cluster.until(() => leader.store.keyCount === 20_000);
  const { bytes } = leader.store;
  for (let round = 0; round < 20; round++) {
    for (let batch = 0; batch < 40; batch++) write(40 * round + batch);
    leader.ask(putOf('last', new Uint8Array(0)));
    leader.ask({ kind: 'compact', revision: leader.store.revision });
    assert.ok(leader.store.bytes < 1.3 * bytes, `${leader.store.bytes} bytes after round ${round}, ${bytes} before`);
  }
});

test('the memory of compacted revisions is freed immediately when the store is full', () => {
  const cluster = new VirtualCluster(1, { quotaBytes: 2048 * KiB });
  const leader = cluster.theLeader;
  for (let batch = 0; batch < 200; batch++) {
    leader.ask(
      txn(
        [],
        Array.from({ length: 100 }, (_, n) => putOf(`key${100 * batch + n}`, new Uint8Array(8))),
      ),
    );
  }
  leader.ask(del('key', 'kez'));
  leader.ask(putOf('last', new Uint8Array(0)));
  leader.ask({ kind: 'compact', revision: leader.store.revision });
  assert.ok(cluster.until(() => leader.store.bytes <= 1536 * KiB) < 20);
});

/** Puts new keys with empty values until the store is full. */
function fillWithKeys(leader: VirtualMember, keyBytes: number): void {
  for (let batch = 0; ; batch++) {
    const puts = Array.from({ length: 10 }, (_, n) => put(`key${batch}/${n}`.padEnd(keyBytes, '.'), ''));
    if (leader.ask(txn([], puts)).kind === 'error') return;
  }
}

/** Watches all keys from `key` on. With `isRead` false, the sink takes one batch and no more. */
function watchFrom({ replica }: VirtualMember, key: string, isRead: boolean): { events: number; isCompacted: boolean } {
  const seen = { events: 0, isCompacted: false };
  const options = { key, rangeEnd: '\0', startRevision: 0, previous: false, noPut: false, noDelete: false };
  replica?.watches.watch(options, {
    events: ({ length }) => {
      seen.events += length;
      return isRead;
    },
    compacted: () => {
      seen.isCompacted = true;
    },
  });
  return seen;
}

for (const [limit, keyBytes, options] of [
  ['quota', 400, QUOTA],
  ['heap quota', 10, { ...QUOTA, heapQuotaBytes: 30 * KiB }],
] as const) {
  test(`deleting all keys clears the alarm after the ${limit} was reached`, () => {
    const cluster = new VirtualCluster(3, options);
    const leader = cluster.theLeader;
    fillWithKeys(leader, keyBytes);
    const { revision } = leader.store;
    const seen = watchFrom(leader, 'key9/', true);
    leader.ask(del('key', 'kez'));
    cluster.until(() => leader.store.alarms().length === 0);
    assert.deepEqual(leader.ask(put('next', '')), { kind: 'put', revision: revision + 3, previous: undefined });
    cluster.until(() => cluster.members.every(({ store }) => store.bytes < KiB));
    assert.deepEqual(seen, { events: 11, isCompacted: false });
  });
}

test('background cleanup creates no new revisions when the store is full of live keys', () => {
  const cluster = new VirtualCluster(1, QUOTA);
  const leader = cluster.theLeader;
  fillWithKeys(leader, 400);
  leader.ask(del('key0/', 'key00'));
  const { revision } = leader.store;
  leader.ask({ kind: 'compact', revision });
  cluster.run(3_000);
  assert.deepEqual([leader.store.revision, leader.store.alarms().length], [revision, 1]);
});

test('a watch whose client never reads does not exhaust the heap quota', () => {
  const cluster = new VirtualCluster(1, {
    quotaBytes: 1024 * KiB,
    historyBytesMax: 40 * KiB,
    heapQuotaBytes: 80 * KiB,
  });
  const leader = cluster.theLeader;
  const seen = watchFrom(leader, 'job', false);
  for (let job = 0; job < 300; job++) {
    const key = `job${job}`.padEnd(400, '.');
    assert.equal(leader.ask(put(key, '')).kind, 'put');
    leader.ask(del(key));
    cluster.run(20);
  }
  const { compactRevision } = leader.store;
  assert.ok(compactRevision > 2 && seen.events === 1, `compacted at ${compactRevision}`);
});

test('the memory that readers can pin is limited even when the quota is disabled', () => {
  const cluster = new VirtualCluster(1, { quotaBytes: -1, heapQuotaBytes: 100 * KiB });
  const leader = cluster.theLeader;
  overwrite(cluster);
  leader.ask(del('key', 'kez'));
  leader.ask({ kind: 'compact', revision: leader.store.revision });
  cluster.until(() => leader.store.bytes < 10 * KiB);
  const { bytes, heapBytes } = leader.store.readers.limits();
  assert.equal(Math.round((bytes - 256 * KiB * KiB) / (100 * KiB)), 1);
  assert.ok(heapBytes <= 150 * KiB, `${heapBytes} bytes of heap`);
});

test('an aborted incremental range read throws, and does not count as done', () => {
  const { store } = new VirtualCluster(1).theLeader;
  const slices = store.rangeInSlices(ALL);
  assert.ok(!('kind' in slices));
  store.readers.abortAll();
  assert.throws(() => slices.next(), AbortedRead);
  assert.equal(slices.isDone, false);
});

/**
 * Tests deleting thousands of keys at once. All members must agree, watchers must see every event, and other writes
 * must not stall.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import {
  encodeCommand,
  type LeaseId,
  nextSlice,
  type Operation,
  putOf,
  type RangeWalk,
  rangeOf,
  type StoreEvent,
} from '@quorate/state-machine';
import { RESULT_HEAP_BYTES } from '../src/common/limits.js';
import { VirtualCluster, type VirtualMember } from './virtual-cluster.js';

const KEYS = 3_000;
const BATCH = 100;
const EVERYTHING = { kind: 'delete', key: 'k', rangeEnd: 'l', returnPrevious: false } as const;

function name(number: number): string {
  return `k${String(number).padStart(4, '0')}`;
}

function fill(member: VirtualMember, lease: LeaseId = 0n): void {
  for (let from = 0; from < KEYS; from += BATCH) {
    const success: Operation[] = [];
    for (let number = from; number < from + BATCH; number++) {
      success.push(putOf(name(number), Buffer.from('x'), { lease }));
    }
    assert.equal(member.ask({ kind: 'txn', compares: [], success, failure: [] }).kind, 'txn');
  }
}

/** Collects the events of a watcher that sees every key. */
function watch(member: VirtualMember): StoreEvent[] {
  const events: StoreEvent[] = [];
  const options = { key: 'a', rangeEnd: 'z', startRevision: 0, previous: false, noPut: false, noDelete: false };
  const add = (more: readonly StoreEvent[]): boolean => {
    events.push(...more);
    return true;
  };
  member.replica?.watches.watch(options, { events: add, compacted: () => assert.fail('the watch was compacted') });
  return events;
}

function checkEqual(cluster: VirtualCluster): void {
  cluster.catchUp();
  const [hash] = cluster.members.map(({ store }) => store.stateHash());
  for (const { store } of cluster.members) assert.equal(store.stateHash(), hash);
}

describe('large deletions', () => {
  it('a large deletion does not block small writes', () => {
    const cluster = new VirtualCluster(3);
    const { theLeader: leader, followers } = cluster;
    const [follower, other] = followers as [VirtualMember, VirtualMember];
    fill(leader);
    cluster.catchUp();
    const seen = [watch(leader), watch(follower)];
    const beganMs = cluster.nowMs;
    const deletion = follower.execute(EVERYTHING);
    const put = leader.execute(putOf(name(7), Buffer.from('new')));
    cluster.until(() => deletion.result !== undefined && put.result !== undefined);
    assert.ok(cluster.nowMs - beganMs < 100, `${cluster.nowMs - beganMs} ms`);
    assert.equal(cluster.leader, leader);
    // Restart one member. It replays the deletion from its log, so its key tree gets a different shape, but its
    // contents must be the same.
    other.kill();
    other.start();
    cluster.run(500);
    checkEqual(cluster);
    const isPutLast = leader.store.get(name(7)) !== undefined;
    assert.equal(leader.store.keyCount, isPutLast ? 1 : 0);
    for (const events of seen) {
      const deleted = events.filter(({ type }) => type === 'delete').map(({ keyValue }) => keyValue.key);
      assert.deepEqual(
        deleted,
        Array.from({ length: KEYS }, (_, number) => name(number)),
      );
      const revisions = events.map(({ keyValue }) => keyValue.modRevision);
      assert.deepEqual(
        revisions,
        revisions.toSorted((a, b) => a - b),
      );
      assert.equal(events.length, KEYS + 1);
    }
  });

  it('a snapshot omits deleted keys that have not been cleaned up yet', () => {
    const cluster = new VirtualCluster(3, { limits: { logMemoryStepBytes: 16 } });
    const { theLeader: leader, followers } = cluster;
    const [follower] = followers as [VirtualMember];
    follower.kill();
    fill(leader);
    // Give the leader time to drop the beginning of its log, so that the follower will need a snapshot.
    cluster.run(500);
    leader.ask(EVERYTHING);
    for (let number = 0; number < 50; number++) leader.put(name(number * 50), 'again');
    follower.start();
    cluster.until(() => follower.replica?.state.store.revision === leader.store.revision);
    assert.equal(follower.replica?.snapshots.exchangedWith(leader.id).received, 1);
    checkEqual(cluster);
    assert.equal(follower.store.keyCount, 50);
  });

  it('revoking a lease with many keys deletes all of them', () => {
    const cluster = new VirtualCluster(3);
    const { theLeader: leader } = cluster;
    leader.grant(5n, 60);
    fill(leader, 5n);
    const { revision } = leader.store;
    const seen = watch(leader);
    assert.deepEqual(leader.ask({ kind: 'lease-revoke', lease: 5n }), {
      kind: 'lease-end',
      revision: revision + 1,
      ended: [5n],
    });
    cluster.run(200);
    assert.equal(seen.length, KEYS);
    checkEqual(cluster);
    assert.equal(leader.store.keyCount, 0);
  });
});

const lists = (limit: number): Operation[] => [rangeOf('k', 'l', { limit: 500 }), rangeOf('k', 'l', { limit })];
const txn = (...success: Operation[]) => ({ kind: 'txn', compares: [], success, failure: [] }) as const;

describe('memory limit for command results', () => {
  /** A memory quota that is large enough for the stored keys, but limits a command to 1,000 results or events. */
  const SMALL_HEAP = { heapQuotaBytes: 1_000 * RESULT_HEAP_BYTES };
  const put = putOf('a', Buffer.from('x'));

  for (const [what, operation, keyCount] of [
    ['a deletion that returns the keys', { ...EVERYTHING, returnPrevious: true }, 0],
    ['a transaction with ranges', txn(put, ...lists(501)), KEYS + 1],
  ] as const) {
    it(`a command whose response is too large is applied but returns an error: ${what}`, () => {
      for (const isForwarded of [false, true]) {
        const cluster = new VirtualCluster(3, SMALL_HEAP);
        fill(cluster.theLeader);
        const call = (isForwarded ? (cluster.followers[0] as VirtualMember) : cluster.theLeader).execute(operation);
        cluster.until(() => call.result !== undefined);
        assert.ok(call.result?.ok === false);
        assert.equal(call.result.code, 'answer-too-large');
        assert.match(call.result.message, /^applied, but its answer has more than 1000 key-values/);
        checkEqual(cluster);
        assert.equal(cluster.theLeader.store.keyCount, keyCount);
      }
    });
  }

  it('a response that is exactly at the limit is allowed', () => {
    const cluster = new VirtualCluster(3, SMALL_HEAP);
    fill(cluster.theLeader);
    for (const member of cluster.members) {
      const response = member.ask(txn(...lists(500), put));
      assert.ok(response.kind === 'txn');
      const lengths = response.responses.map((one) => (one.kind === 'range' ? one.keyValues.length : one.kind));
      assert.deepEqual(lengths, [500, 500, 'put']);
    }
  });

  it('watch events are delivered during a batch of commands to stay within the limit', () => {
    const cluster = new VirtualCluster(1);
    const leader = cluster.theLeader;
    const { store, replica } = leader;
    const storeRevisions: number[] = [];
    const options = { key: 'k', rangeEnd: 'l', startRevision: 0, previous: false, noPut: false, noDelete: false };
    replica?.watches.watch(options, { events: () => storeRevisions.push(store.revision) > 0, compacted: () => {} });
    const puts = Array.from({ length: KEYS }, (_, number) => putOf(name(number), Buffer.from('x')));
    const calls = [1, 2, 3, 4].map(() => leader.execute(txn(...puts)));
    cluster.until(() => calls.every(({ result }) => result !== undefined));
    assert.deepEqual(storeRevisions, [3, 3, 5, 5]);
  });

  it('only watchers that would receive too many events are cancelled', () => {
    const cluster = new VirtualCluster(3, SMALL_HEAP);
    const leader = cluster.theLeader;
    fill(leader);
    const { revision } = leader.store;
    const seen: Record<string, string[]> = {};
    const open = (label: string, key: string, rangeEnd: string, startRevision = 0): void => {
      const notes: string[] = [];
      seen[label] = notes;
      const options = { key, rangeEnd, startRevision, previous: true, noPut: false, noDelete: false };
      leader.replica?.watches.watch(options, {
        events: (events) => notes.push(...events.map(({ keyValue }) => keyValue.key)) > 0,
        compacted: (from) => void notes.push(`from ${from - revision}`),
      });
    };
    open('all', 'a', 'z');
    open('below', 'a', 'b');
    open('above', 'x', 'z');
    open('few', name(7), name(9));
    open('untouched', 'k0007/', 'k00070');
    for (const operation of [put, EVERYTHING, putOf('y', Buffer.from('x'))]) leader.execute(operation);
    cluster.run(200);
    open('returning', 'a', 'z', revision + 1);
    open('after', 'a', 'z', revision + 3);
    cluster.run(200);
    const ended = ['a', 'from 3'];
    assert.deepEqual(seen, {
      all: ended,
      below: ['a'],
      above: ['y'],
      few: [name(7), name(8)],
      untouched: [],
      returning: ended,
      after: ['y'],
    });
  });
});

describe('deletions that return previous values', () => {
  for (const role of ['leader', 'follower'] as const) {
    it(`the ${role} that received the request streams the deleted values`, () => {
      const cluster = new VirtualCluster(3);
      fill(cluster.theLeader);
      const member = role === 'leader' ? cluster.theLeader : (cluster.followers[0] as VirtualMember);
      const command = encodeCommand(nodePlatform, {
        operation: { ...EVERYTHING, returnPrevious: true },
        limits: undefined,
      });
      const walks: RangeWalk[] = [];
      member.replica?.submit(command, {
        done: () => assert.fail('answered at once'),
        long: (answer) => {
          walks.push(...answer.walks.values());
          for (const walk of walks) walk.retain();
        },
      });
      member.put(name(0), 'again');
      member.ask({ kind: 'compact', revision: member.store.revision });
      checkEqual(cluster);
      const [walk] = walks;
      assert.ok(walk !== undefined && walks.length === 1);
      const found: string[] = [];
      while (!walk.isDone) {
        found.push(...nextSlice(walk).map(({ key, value }) => `${key}=${Buffer.from(value).toString()}`));
      }
      assert.deepEqual(
        found,
        Array.from({ length: KEYS }, (_, number) => `${name(number)}=x`),
      );
      walk.release();
      for (const { store } of cluster.members) assert.equal(store.viewCount, 0);
    });
  }
});

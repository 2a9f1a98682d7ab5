/** Tests the shares of the room that rate limits may take. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type AuthChange,
  type Author,
  type Command,
  encodeCommand,
  StateMachine,
  SYSTEM,
} from '@quorate/state-machine';
import { platform, put, txn } from '@quorate/testkit/common/store';
import { hasSpaceForRateLimits } from '../../src/admission/rate-limit-memory.js';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

let lease = 0n;

function newStore(): StateMachine {
  const store = new StateMachine(platform);
  store.raiseClusterVersion(7);
  return store;
}

/** Checks new names that begin with `name` until the room is used up. Returns the number of checks that fitted. */
function fill(store: StateMachine, name: string, kind: 'slots' | 'tokens', author: Author = SYSTEM): number {
  for (let count = 0; ; count++) {
    const key = `quorate/limits/${name}/${++lease}/${kind === 'tokens' ? 'bucket' : ''}`;
    const operation = put(key, '', { lease, update: { computation: undefined, ttlMs: 1_000, [kind]: 5 } });
    if (!hasSpaceForRateLimits(store, [operation], { bytes: 1e9, heapBytes: 100_000 - store.heapBytes }, author)) {
      return count;
    }
    assert.equal(store.apply({ operation, limits: undefined, timeMs: 0, author }).response.kind, 'put');
  }
}

test('window-based rate limiters may use 50% of the heap limit, and token buckets may use 55%', () => {
  for (const length of [10, 900]) {
    const store = newStore();
    fill(store, 'x'.repeat(length), 'slots');
    assert.ok(store.heapBytes > 48_000 && store.heapBytes < 52_000, `${store.heapBytes} bytes`);
    fill(store, 'x'.repeat(length), 'tokens');
    assert.ok(store.heapBytes > 53_000 && store.heapBytes < 57_000, `${store.heapBytes} bytes`);
  }
});

test('other users can still create rate limiters after one user exhausts the rate limiter memory', () => {
  const store = newStore();
  const change = (one: AuthChange): void =>
    assert.notEqual(store.apply({ operation: { kind: 'auth', ...one }, limits: undefined }).response.kind, 'error');
  for (const user of ['root', 'anna', 'bert', 'cleo', 'dora']) {
    change({ change: 'add-user', user, passwordHash: '' });
    change({ change: 'add-role', role: user });
    change({ change: 'grant-role', user, role: user });
    change({
      change: 'grant-permission',
      role: user,
      type: 'readwrite',
      key: `${user}/`,
      rangeEnd: `${user}0`,
    });
  }
  change({ change: 'enable', tokenKey: new Uint8Array(32) });
  const fillAs = (user: string, kind: 'slots' | 'tokens'): number =>
    fill(store, user, kind, { user, revision: store.auth.revision });
  fillAs('anna', 'slots');
  fillAs('anna', 'tokens');
  assert.ok(fillAs('bert', 'slots') > 10);
  assert.ok(fillAs('cleo', 'tokens') > 10);
  fillAs('dora', 'tokens');
  assert.ok(store.heapBytes < 66_000, `${store.heapBytes} bytes`);
});

function newBucket(ttlMs = 600_000) {
  const update = { computation: undefined, ttlMs, tokens: 5 };
  return put(`quorate/limits/${String(++lease).padStart(6, '0')}/bucket`, '', { lease, update });
}

/** Submits all operations at once, and returns the kind of each response. */
function atOnce(cluster: VirtualCluster, { replica }: VirtualMember, operations: Command['operation'][]): string[] {
  const kinds: string[] = [];
  for (const operation of operations) {
    replica?.execute(encodeCommand(platform, { operation, limits: undefined }), (result) => {
      kinds.push(result.ok ? result.value.kind : result.code);
    });
  }
  cluster.until(() => kinds.length === operations.length);
  return kinds;
}

for (const position of ['the leader', 'a follower']) {
  const start = () => {
    const cluster = new VirtualCluster(3, { quotaBytes: 100_000 });
    const member = position === 'the leader' ? cluster.theLeader : (cluster.followers[0] as VirtualMember);
    const ask = (operations: Command['operation'][]): string[] => atOnce(cluster, member, operations);
    const addBuckets = (length: number): number =>
      ask(Array.from({ length }, () => newBucket())).filter((kind) => kind === 'put').length;
    return { cluster, ask, addBuckets };
  };

  test(`no more rate limits fit at once than in sequence, at ${position}`, () => {
    const inSequence = start();
    let count = 0;
    while (inSequence.addBuckets(1) === 1) count++;
    const concurrent = start().addBuckets(2 * count);
    assert.ok(concurrent > count / 2 && concurrent <= count, `${concurrent} and ${count}`);
  });

  test(`rate limits that are already applied do not count twice, at ${position}`, () => {
    // A new second begins with a date entry. While that is pending, the applied checks keep their reservations.
    const { cluster, addBuckets } = start();
    assert.equal(addBuckets(100), 100);
    assert.equal(addBuckets(75), 75);
    cluster.run(1_000);
    assert.equal(addBuckets(20), 20);
  });

  test(`a rate limit that fits is not refused for what pending writes might store, at ${position}`, () => {
    const { ask, addBuckets } = start();
    assert.equal(addBuckets(50), 50);
    // Without comparisons, a transaction never takes the branch with the put.
    const unused = txn([], [], [put('k', 'x'.repeat(80_000))]);
    assert.deepEqual(ask([unused, newBucket()]), ['txn', 'put']);
  });
}

test('a flood of rate limits at their share is refused at once, and does not hold up other writes', () => {
  const cluster = new VirtualCluster(3, {
    quotaBytes: 300_000,
    historyMode: 'periodic',
    historyRetentionMs: 300_000,
    historyBytesMax: 75_000,
  });
  cluster.network.setLatency(5, 5);
  const [checks, puts] = [new Set<string>(), [] as number[]];
  const submit = (operation: Command['operation'], done: (kind: string) => void): void =>
    cluster.theLeader.replica?.execute(encodeCommand(platform, { operation, limits: undefined }), (result) =>
      done(result.ok ? result.value.kind : result.code),
    );
  for (let step = 0; step < 200; step++) {
    // Keys keep expiring, so that a little space is free again after each round trip.
    for (let check = 0; check < 50; check++) submit(newBucket(2_000), (kind) => checks.add(kind));
    const startedMs = cluster.nowMs;
    submit(put('k', ''), (kind) => puts.push(kind === 'put' ? cluster.nowMs - startedMs : Number.POSITIVE_INFINITY));
    cluster.run(10);
  }
  cluster.until(() => puts.length === 200);
  assert.deepEqual([...checks].toSorted(), ['error', 'put']);
  assert.ok(Math.max(...puts) < 50, `${Math.max(...puts)} ms`);
});

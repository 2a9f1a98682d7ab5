/**
 * Tests the leases that live in typed arrays: against a model, through snapshots and sweeps, and for their limits and
 * their charge.
 */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { apply, del, load, platform, put, serialise } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import {
  type Command,
  costOf,
  encodeCommand,
  LEASES_MAX,
  type LeaseId,
  type LeaseInfo,
  StateMachine,
} from '../../src/index.js';
import { LeaseRows } from '../../src/keyspace/lease-rows.js';
import { compareByDeadline, keyTtlLease, PACKED_LEASE_BYTES } from '../../src/keyspace/leases.js';

const lasting = (key: string, lease: LeaseId, ttlMs = 60_000) =>
  put(key, '', { lease, update: { computation: undefined, ttlMs } });
const name = (number: number): string => `key${1_000 + number}`;
const grant = (lease: LeaseId) => ({ kind: 'lease-grant', lease, ttlSeconds: 60, timeMs: 0 }) as const;

function open(clusterVersion: number): StateMachine {
  const store = new StateMachine(platform, { markedKeysMin: 8 });
  store.raiseClusterVersion(clusterVersion);
  return store;
}

function sweep(store: StateMachine): void {
  apply(store, { kind: 'compact', revision: store.revision });
  while (store.sweep(1_000));
}

/** A store beside a model of its leases: a Map in grant order, and the lease of each key. */
class Pair {
  store: StateMachine;
  readonly #leases = new Map<LeaseId, { info: LeaseInfo; readonly keys: Set<string> }>();
  readonly #leaseOf = new Map<string, LeaseId>();
  #timeMs = 0;
  #ids = 0n;

  constructor(clusterVersion: number) {
    this.store = open(clusterVersion);
  }

  get infos(): LeaseInfo[] {
    return Array.from(this.#leases.values(), ({ info }) => info);
  }

  put(key: string, ttlMs: number): void {
    const id = this.#newId();
    this.#run(lasting(key, id, ttlMs));
    const own = this.#leases.get(this.#leaseOf.get(key) ?? 0n);
    if (own?.info.ttlMs !== undefined && own.keys.size === 1) {
      own.info = keyTtlLease(own.info.lease, ttlMs, this.#timeMs);
      return;
    }
    this.#leases.set(id, { info: keyTtlLease(id, ttlMs, this.#timeMs), keys: new Set() });
    this.#move(key, id);
  }

  grant(key: string): void {
    const lease = this.#newId();
    this.#run({ ...grant(lease), ttlSeconds: 1, timeMs: this.#timeMs });
    this.#leases.set(lease, { info: { lease, ttlSeconds: 1, deadlineMs: this.#timeMs + 1_000 }, keys: new Set() });
    this.#run(put(key, '', { lease }));
    this.#move(key, lease);
  }

  /** Gives `key` the lease of `other`, or none. */
  attach(key: string, other: string): void {
    const lease = this.#leaseOf.get(other) ?? 0n;
    this.#run(put(key, '', { lease }));
    this.#move(key, lease);
  }

  delete(key: string): void {
    this.#run(del(key));
    this.#move(key, 0n);
  }

  deletePrefix(prefix: string): void {
    this.#run(del(prefix, `${prefix}~`));
    for (const key of this.#leaseOf.keys()) if (key.startsWith(prefix)) this.#move(key, 0n, false);
  }

  /** Names every lease, so that the store decides which have expired or are abandoned. */
  expire(afterMs: number): void {
    this.#timeMs += afterMs;
    const timeMs = this.#timeMs;
    const due = this.infos.filter(({ deadlineMs }) => deadlineMs <= timeMs).toSorted(compareByDeadline);
    assert.deepEqual(
      this.store.leasesDue(timeMs, Infinity),
      due.map(({ lease }) => lease),
    );
    this.#run({ kind: 'lease-expire', leases: [...this.#leases.keys()], timeMs });
    for (const [lease, { info, keys }] of this.#leases) {
      if (info.deadlineMs > timeMs && (info.ttlMs === undefined || keys.size > 0)) continue;
      for (const key of keys) this.#leaseOf.delete(key);
      this.#leases.delete(lease);
    }
  }

  check(): void {
    const { store } = this;
    store.checkInvariants();
    assert.deepEqual([...store.keyspace.leases.freeze()], this.infos);
    for (const [lease, { keys }] of this.#leases) assert.deepEqual(store.leaseKeys(lease), [...keys].toSorted());
    const all = [...this.#leases.values()];
    const abandoned = all.filter(({ info, keys }) => info.ttlMs !== undefined && keys.size === 0);
    assert.deepEqual(new Set(store.abandonedLeases(Infinity)), new Set(abandoned.map(({ info }) => info.lease)));
    let bytes = 0;
    for (const { info, keys } of all) {
      const isLight = store.clusterVersion >= 7 && info.ttlMs !== undefined && keys.size <= 1;
      bytes += isLight ? PACKED_LEASE_BYTES : 384 + 24 * keys.size;
    }
    assert.equal(store.bytes - store.keyspace.bytes - store.keyspace.changes.bytes, bytes);
  }

  /** Continues with a store that is loaded from a snapshot. */
  reload(): void {
    const { store } = this;
    this.check();
    const frozen = store.freeze();
    this.store = load(serialise(frozen), 4_096, { markedKeysMin: 8 });
    frozen.release();
    assert.equal(this.store.stateHash(), store.stateHash());
    const [before, after] = [store, this.store].map((one) => one.keyspace.leases.heapBytesAt(one.clusterVersion));
    assert.equal(after, before);
  }

  /** The ids differ in either half, and have either sign. */
  #newId(): LeaseId {
    const count = ++this.#ids;
    return count % 3n === 0n ? -count : count << (32n * (count % 2n));
  }

  #run(operation: Command['operation']): void {
    const { response } = this.store.apply({ operation, limits: undefined, timeMs: this.#timeMs });
    assert.notEqual(response.kind, 'error');
  }

  #move(key: string, to: LeaseId, endsLease = true): void {
    const from = this.#leaseOf.get(key) ?? 0n;
    if (from === to) return;
    const left = this.#leases.get(from);
    left?.keys.delete(key);
    if (endsLease && left?.keys.size === 0 && left.info.ttlMs !== undefined) this.#leases.delete(from);
    this.#leases.get(to)?.keys.add(key);
    if (to === 0n) this.#leaseOf.delete(key);
    else this.#leaseOf.set(key, to);
  }
}

/** Runs thousands of steps from one seed, because blocks merge and keys move only in a store of some size. */
function walk(clusterVersion: number, seed: number): void {
  let state = seed;
  const below = (bound: number): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
  const anyKey = (): string => `${below(20) + 10}/${below(100) + 100}`.padEnd(below(50) === 0 ? 130 : 0, 'x');
  const pair = new Pair(clusterVersion);
  const frozen: [Iterable<LeaseInfo>, LeaseInfo[]][] = [];
  for (let step = 1; step <= 6_000; step++) {
    const choice = below(1_000);
    if (choice < 650) pair.put(anyKey(), 1 + below(1_000));
    else if (choice < 800) pair.attach(anyKey(), anyKey());
    else if (choice < 840) pair.grant(anyKey());
    else if (choice < 992) pair.delete(anyKey());
    else if (choice < 995) pair.deletePrefix(anyKey().slice(0, 1 + below(12)));
    else if (choice < 997) pair.expire(below(500));
    else if (choice < 999) sweep(pair.store);
    else pair.reload();
    if (step % 1_000 === 0) frozen.push([pair.store.keyspace.leases.freeze(), pair.infos]);
  }
  pair.check();
  for (const [view, infos] of frozen) assert.deepEqual([...view], infos);
}

for (const clusterVersion of [6, 7]) {
  test(`leases match a reference model under random operations at cluster version ${clusterVersion}`, () => {
    fc.assert(
      fc.property(fc.noShrink(fc.noBias(fc.nat())), (seed) => walk(clusterVersion, seed)),
      { numRuns: 3 },
    );
  });
}

test('a lease still lists its keys after garbage collection has moved them in memory', () => {
  const store = open(7);
  for (let number = 1; number <= 1_000; number++) apply(store, lasting(name(number), BigInt(number)));
  apply(store, put(name(301), '', { lease: 300n }));
  const handleOf = (key: string) => store.keyspace.versions.keyHandle(store.keyspace.tree.find(key));
  const before = [200, 300, 301].map((number) => handleOf(name(number)));
  for (let number = 1; number <= 1_000; number++) if (number % 100 > 1) apply(store, del(name(number)));
  for (const key of ['a', 'b']) {
    apply(store, put(key, ''));
    sweep(store);
  }
  for (const number of [200, 300, 301]) assert.ok(!before.includes(handleOf(name(number))));
  apply(store, del(name(300)));
  assert.deepEqual([store.leaseKeys(200n), store.leaseKeys(300n)], [[name(200)], [name(301)]]);
  store.checkInvariants();
});

test('the memory allocated for leases stays within the estimate as leases are removed', () => {
  const { leases } = open(7).keyspace;
  const count = 60_000;
  for (let number = 1; number <= count; number++) leases.grant(keyTtlLease(BigInt(number), 1_000, 0));
  for (const kept of [2, 4, 16]) {
    for (let number = 1; number <= count; number++) {
      if (number % kept !== 0 && leases.has(BigInt(number))) leases.end(BigInt(number));
    }
    assert.ok(leases.allocatedBytes <= leases.bytesAt(7) + 65_536, `${leases.allocatedBytes} bytes`);
  }
  leases.check();
});

/** Without a seed, the low half of such an id cancels its high half in the hash. */
function collidingId(high: number): LeaseId {
  const once = Math.imul(high ^ (high >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return (BigInt(high) << 32n) | BigInt((twice ^ (twice >>> 16)) >>> 0);
}

/** Counts the fields that a search for the last of 1,000 such ids reads. */
function readsWith(hashSeed: number): number {
  const rows = new LeaseRows({ ...platform, hashSeed });
  for (let high = 1; high <= 1_000; high++) rows.add(keyTtlLease(collidingId(high), 1_000, 0));
  const field = mock.method(rows, 'field');
  assert.equal(rows.id(rows.find(collidingId(1_000))), collidingId(1_000));
  return field.mock.callCount();
}

test('the hash seed spreads out lease ids that were chosen to collide', () => {
  assert.ok(readsWith(0) >= 1_000);
  assert.equal(readsWith(12_345), 2);
});

test('leases() omits the leases created for key TTLs if the list would be too large', () => {
  const store = new StateMachine({ ...platform, heapBytes: 100_000 });
  store.raiseClusterVersion(7);
  apply(store, grant(-1n));
  for (let number = 1; number < 100; number++) apply(store, lasting(name(number), BigInt(number)));
  assert.equal(store.leases().length, 100);
  apply(store, lasting(name(100), 100n));
  assert.deepEqual(store.leases(), [store.lease(-1n)]);
});

test("a put's memory estimate covers the cost of attaching a second key to a lease", () => {
  const store = open(7);
  apply(store, lasting('a'.repeat(128), 1n));
  const command = { operation: put('b', '', { lease: 1n }), limits: undefined };
  const cost = costOf(platform, encodeCommand(platform, command), () => 0, 7);
  const { bytes, heapBytes } = store;
  store.apply(command);
  assert.ok(store.bytes - bytes > 300 && store.bytes - bytes <= cost.bytes);
  assert.ok(store.heapBytes - heapBytes <= cost.heapBytes);
});

test('from cluster version 7, leases created for key TTLs do not count towards the lease limit', () => {
  const store = open(6);
  const { leases } = store.keyspace;
  for (let number = 1; number <= LEASES_MAX; number++) leases.grant(keyTtlLease(BigInt(number), 1_000, 0));
  const attempts = () => [grant(-1n), lasting('session', -2n)].map((operation) => apply(store, operation).kind);
  assert.deepEqual(attempts(), ['error', 'error']);
  store.raiseClusterVersion(7);
  assert.deepEqual(attempts(), ['lease', 'put']);
  assert.deepEqual(
    store.leases().map(({ lease }) => lease),
    [-1n],
  );
  // Three million such leases must leave most of the default quota, 2 GiB, to their keys and values.
  assert.ok(3 * store.bytes < 2 ** 31 / 5);
  assert.equal(load(serialise(store.freeze())).leaseCount, LEASES_MAX + 2);
});

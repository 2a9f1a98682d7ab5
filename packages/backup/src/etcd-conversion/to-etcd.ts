/** Turns a frozen state into a database that etcd restores, in slices of bounded work. */

import { writeAppendix } from '@quorate/etcd-files/appendix';
import { authBuckets, coversKeys } from '@quorate/etcd-files/auth-rows';
import { type OutputBucket, type OutputRow, PAUSE, rowOf, writeBolt } from '@quorate/etcd-files/bolt-writer';
import { encodeFields } from '@quorate/etcd-files/fields';
import { encodeRevision, keyRowsOf } from '@quorate/etcd-files/key-rows';
import { nodePlatform } from '@quorate/io/node';
import { LOCKED_HASH } from '@quorate/io/passwords';
import { type FrozenState, framedState } from '@quorate/replica';
import type { FrozenStore } from '@quorate/state-machine';
import { sortRowIndexes } from '@quorate/state-machine/snapshot/version-order';
import type { ClusterAndMemberIds } from '@quorate/wal';

/** Number of leases that are handled between two pauses. */
const SLICE_LEASES = 4096;
const NAMES_SHOWN_MAX = 20;

/**
 * Yields the database and an appendix with Quorate's own metadata, without the padding and the SHA-256 that end a
 * snapshot. A piece may be empty.
 *
 * The bbolt buckets for members are empty, because a restore fills them. The file names no version of etcd, so that 3.4
 * to 3.7 all take it.
 */
export function* etcdDatabaseOf(ids: ClusterAndMemberIds, state: FrozenState): Generator<Uint8Array, void> {
  const { store } = state;
  const versions = yield* withPauseChunks(store.orderVersions());
  const leases = yield* withPauseChunks(sortLeases(store.control.leases));

  const compactionKeys = store.compactRevision === 0 ? [] : ['finishedCompactRev', 'scheduledCompactRev'];
  const meta = compactionKeys.map((name) => rowOf(Buffer.from(name), encodeRevision(store.compactRevision)));
  yield* writeBolt([
    emptyBucket('alarm'),
    ...authBuckets(store.control.auth, LOCKED_HASH),
    emptyBucket('cluster'),
    { name: 'key', rows: () => keyRowsOf(versions) },
    { name: 'lease', rows: () => leaseRows(leases) },
    emptyBucket('members'),
    emptyBucket('members_removed'),
    { name: 'meta', rows: () => meta.values() },
  ]);

  yield* writeAppendix(versions, framedState(nodePlatform, ids, state.metadata, state.chunks({ hasKeys: false })));
}

function emptyBucket(name: string): OutputBucket {
  return { name, rows: () => [].values() };
}

function* withPauseChunks<T>(work: Generator<void, T>): Generator<Uint8Array, T> {
  for (let step = work.next(); ; step = work.next()) {
    if (step.done === true) return step.value;
    yield PAUSE;
  }
}

/** The leases in typed arrays, because their objects might not fit the heap. `order` has their indexes sorted by id. */
interface SortedLeases {
  readonly ids: BigInt64Array;
  readonly seconds: Float64Array;
  readonly order: Uint32Array;
}

/** Sorts by the bytes of the id, as bbolt needs, so negative ids come last. */
function* sortLeases(all: FrozenStore['control']['leases']): Generator<void, SortedLeases> {
  const { size } = all;
  const [ids, seconds] = [new BigInt64Array(size), new Float64Array(size)];
  const [lows, highs] = [new Uint32Array(size), new Uint32Array(size)];

  let at = 0;
  for (const { lease, ttlSeconds } of all) {
    ids[at] = lease;
    seconds[at] = ttlSeconds;
    lows[at] = Number(BigInt.asUintN(32, lease));
    highs[at] = Number(BigInt.asUintN(32, lease >> 32n));
    if (++at % SLICE_LEASES === 0) yield;
  }

  const order = yield* sortRowIndexes(size, [
    [lows, 2 ** 32 - 1],
    [highs, 2 ** 32 - 1],
  ]);
  return { ids, seconds, order };
}

/**
 * The rows omit RemainingTTL, because an etcd without lease checkpoints would use it instead of the TTL at every
 * renewal.
 */
function* leaseRows({ ids, seconds, order }: SortedLeases): Generator<OutputRow, void> {
  for (const index of order) {
    const lease = ids[index] as bigint;
    const key = Buffer.allocUnsafe(8);
    key.writeBigInt64BE(lease);
    yield rowOf(
      key,
      encodeFields([
        [1, lease],
        [2, BigInt(seconds[index] as number)],
      ]),
    );
  }
}

/** Returns one warning for each kind of data that etcd loses when it restores this state. */
export function conversionWarnings({ control }: FrozenStore): readonly string[] {
  let [ttlKeyCount, ownedLeaseCount] = [0, 0];
  for (const { ttlMs, user } of control.leases) {
    if (ttlMs !== undefined) ttlKeyCount++;
    if (user !== undefined) ownedLeaseCount++;
  }

  const lockedOut = [...control.auth.users.values()].filter(
    ({ passwordHash }) => passwordHash !== LOCKED_HASH && !/^(?:$|\$2)/.test(passwordHash),
  );
  const roles = [...control.auth.roles.values()].filter(({ permissions }) => !permissions.every(coversKeys));

  const losses: readonly (readonly [number, string])[] = [
    [
      lockedOut.length,
      `these users need a new password, because etcd supports only bcrypt hashes: ${namesOf(lockedOut)}`,
    ],
    [roles.length, `these roles lose their backup and monitor permissions: ${namesOf(roles)}`],
    [control.leases.size, 'every lease restarts with its full TTL'],
    [ttlKeyCount, 'keys with ttlMs restart with their full TTL, rounded up to whole seconds'],
    [ownedLeaseCount, 'leases lose their owner'],
    [control.alarms.length, 'the alarms are cleared'],
    [1, 'changes lose their timestamp and author'],
  ];
  return losses.flatMap(([count, loss]) => (count > 0 ? [loss] : []));
}

function namesOf(all: readonly { readonly name: string }[]): string {
  const names = all.slice(0, NAMES_SHOWN_MAX).map(({ name }) => Buffer.from(name, 'latin1').toString());
  return `${names.join(', ')}${all.length > names.length ? ` and ${all.length - names.length} more` : ''}`;
}

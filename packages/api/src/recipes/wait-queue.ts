/**
 * The wait queue underlying locks, semaphores and elections.
 *
 * Each participant writes a key `<name>/<lease ID in hex>`, attached to that lease. The participants with the oldest keys are the holders.
 * The others wait for an older key to be deleted. If a process dies, its key is deleted when the lease expires.
 *
 * The layout matches etcd's `concurrency` package, so Go programs and `etcdctl lock` share the same queue.
 */
import { CALL } from '../arguments/call-options.js';
import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { textOf } from '../arguments/values.js';
import { pause } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { cancelled, linked } from '../common/signals.js';
import type { KeyValue } from '../store/backend.js';
import type { BasicStore } from '../store/basic-store.js';
import type { Lease } from '../store/leases.js';
import { op, when } from '../store/operations.js';
import type { WatchOptions } from '../store/watches.js';
import { deadlineOf } from './deadline.js';
import { persist } from './retry.js';

export interface HoldOptions {
  /** Lease TTL in milliseconds: if this process dies, others can take over after this time. Default: 10,000. */
  readonly ttlMs?: number;
  /** Maximum milliseconds to wait for other processes before rejecting with `conflict`. Default: no limit. */
  readonly waitMs?: number;
  /**
   * Timeout in milliseconds for acquiring the lock, not for holding it. Default: no limit.
   * The error is `conflict` if the time ran out while waiting for other processes, or `timeout` if the store did not answer.
   */
  readonly deadlineMs?: number;
  /** Ends the wait when aborted. */
  readonly signal?: AbortSignal;
}

export const HOLD: Table<HoldOptions> = { ttlMs: checks.storedTime(1), waitMs: checks.milliseconds(0), ...CALL };

const TTL_MS = 10_000;

/** A lock, leadership or semaphore permit. Held until it is released or its lease expires. */
export interface Hold extends AsyncDisposable {
  readonly name: string;
  readonly key: string;
  /** Revision at which the key was created. Increases with each new holder, so it can serve as a fencing token. */
  readonly revision: number;
  /**
   * This signal fires in three cases:
   * - The lock is released.
   * - The lock's lease expires. The signal fires before another process can take over, unless this process is paused (see lock.ts).
   * - Someone else deletes the lock's key. The signal fires shortly afterwards.
   */
  readonly signal: AbortSignal;
  /**
   * Releases the lock, so that the next waiter takes over. If the store is unreachable, the handover happens when the lease expires
   * (`ttlMs`). The call is idempotent and never rejects.
   */
  release(): Promise<void>;
}

const RELEASED = new StoreError('lock-lost', 'rejected', 'the lock was released');
/** Delay before a lock holder starts watching for the deletion of its key. Most locks are released sooner and never need the watch. */
const GUARDED_AFTER_MS = 1_000;
/** Maximum time that a cancelled call waits for its key to be removed from the wait queue. */
const ABANDON_MS = 100;

function holdOf(
  store: BasicStore,
  lease: Lease,
  { name, key, revision }: Pick<Hold, 'name' | 'key' | 'revision'>,
): Hold {
  const holding = linked(lease.signal, store.closing);
  const { signal } = holding;
  const stopTimer = store.clock.after(GUARDED_AFTER_MS, () => void guard(), true);
  const guard = async (): Promise<void> => {
    const isDeleted = await deletion(store, { key, startRevision: revision + 1, signal }).catch(() => false);
    if (isDeleted) holding.abort(new StoreError('lock-lost', 'rejected', `${key} was deleted`));
  };
  const release = async (): Promise<void> => {
    stopTimer();
    holding.abort(RELEASED);
    holding.end();
    lease.stopKeepAlive();
    const ends = linked(lease.signal, store.closed);
    try {
      await persist(store, ends.signal, () => lease.revoke({ signal: ends.signal }));
    } catch {
      // Ignore the error: the lease has already ended, so there is nothing to release.
    } finally {
      ends.end();
    }
  };
  return { name, key, revision, signal, release, [Symbol.asyncDispose]: release };
}

/** Releases a lock that is no longer needed, or leaves the lock's queue of waiters. Waits at most ABANDON_MS for this to complete. */
export async function abandon(store: BasicStore, hold: Hold): Promise<void> {
  const done = new AbortController();
  const released = hold.release().finally(() => done.abort());
  await Promise.race([released, pause(store.clock, ABANDON_MS, done.signal)]);
}

/**
 * Returns the participants in queue order.
 * Ignores other keys under `name`, such as user data or the keys of a lock with a nested name.
 */
export function queueOf(name: string, keyValues: Iterable<KeyValue>): readonly KeyValue[] {
  return Array.from(keyValues)
    .filter(({ key, lease }) => {
      const digits = textOf(key).slice(name.length + 1);
      return /^[0-9a-f]{1,16}$/.test(digits) && BigInt(`0x${digits}`) === lease;
    })
    .toSorted((one, other) => one.createRevision - other.createRevision);
}

export interface Participation {
  /** Maximum number of concurrent holders. Default: 1. */
  readonly holdersMax?: number;
  /** Value of this participant's key, visible to other processes. Default: empty. */
  readonly value?: string;
  /** Called each time this process joins or rejoins the queue of waiters. */
  readonly joined?: () => void;
}

/** Joins the wait queue and resolves when this process is among the first `holdersMax` participants. */
export async function acquire(
  store: BasicStore,
  name: string,
  options: HoldOptions,
  { holdersMax = 1, value = '', joined }: Participation = {},
): Promise<Hold> {
  const { ttlMs = TTL_MS, waitMs } = options;
  const isPatient = waitMs !== 0;
  return await patiently(store, name, options, async (signal, waits) => {
    for (;;) {
      const hold = await enter(store, name, ttlMs, value, signal);
      if (hold !== undefined) joined?.();
      // If the lease expires during the wait, rejoin at the back of the queue.
      if (hold !== undefined && (await becomesHolder(store, hold, { holdersMax, isPatient, waits }, signal)))
        return hold;
      if (signal.aborted) throw signal.reason;
    }
  });
}

/**
 * Runs `work` until it finishes, the caller aborts, or the time runs out (`waitMs` or `deadlineMs`).
 *
 * `work` can call `waits(description)` to say what it is waiting for. If the time runs out after that call, the error is a `conflict` that
 * includes the description.
 */
export async function patiently<Result>(
  store: BasicStore,
  name: string,
  { waitMs = Infinity, deadlineMs = Infinity, signal }: HoldOptions,
  work: (signal: AbortSignal, waits: (forWhat: string) => void) => Promise<Result>,
): Promise<Result> {
  const ends = linked(signal, store.closing);
  // `waitMs: 0` means "try once". Do not treat it as a timeout of 0 ms, because even one attempt needs a round trip to the store.
  const limitMs = Math.min(waitMs === 0 ? Infinity : waitMs, deadlineMs);
  const deadline = deadlineOf(store, name, ends, limitMs);
  let others = '';
  try {
    return await work(ends.signal, (whom) => {
      others = whom;
    });
  } catch (error) {
    if (deadline.isMissed() && others !== '') {
      throw new StoreError('conflict', 'rejected', `${name}: ${others} after ${limitMs} ms`);
    }
    deadline.throwIfMissed();
    if (signal?.aborted === true) throw cancelled(signal);
    if (store.closing.aborted) throw store.closing.reason;
    throw error;
  } finally {
    deadline.clear();
    ends.end();
  }
}

/**
 * Joins the queue of waiters by writing a key attached to a new lease. Returns undefined if the lease ends or the caller aborts before the
 * key is written.
 */
async function enter(
  store: BasicStore,
  name: string,
  ttlMs: number,
  value: string,
  signal: AbortSignal,
): Promise<Hold | undefined> {
  const lease = await store.leases.unused({ ttlMs, signal });
  const key = `${name}/${lease.id.toString(16)}`;
  const ends = linked(signal, lease.signal);
  let hold: Hold | undefined;
  try {
    // Retrying this write after a lost response is safe, because no other process uses the key: its name contains the lease id.
    const txn = store
      .txn()
      .when(when.absent(key))
      .do(op.put(key, value, { lease: lease.id }))
      .otherwise(op.get(key));
    const done = await persist(store, ends.signal, () => txn.commit({ signal: ends.signal })).catch(withoutLease);
    const [present] = done?.results ?? [];
    const revision = present?.kind === 'range' ? present.keyValues[0]?.createRevision : done?.revision;
    if (revision !== undefined && !signal.aborted) hold = holdOf(store, lease, { name, key, revision });
    return hold;
  } finally {
    ends.end();
    // Remove this process's key from the queue of waiters. The key may have been written even though no response arrived.
    if (hold === undefined) await abandon(store, holdOf(store, lease, { name, key, revision: 0 }));
  }
}

/**
 * Ignores a `lease-not-found` error and rethrows all others. A waiter whose lease was revoked can then rejoin the queue with a new lease.
 */
function withoutLease(error: unknown): undefined {
  if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
}

interface Waiting {
  readonly holdersMax: number;
  readonly isPatient: boolean;
  readonly waits: (forWhat: string) => void;
}

/**
 * Waits until this process is among the first `holdersMax` waiters in the queue. Returns false if the process's lease ends first. If the wait
 * fails, the process leaves the queue.
 */
async function becomesHolder(
  store: BasicStore,
  hold: Hold,
  { holdersMax, isPatient, waits }: Waiting,
  signal: AbortSignal,
): Promise<boolean> {
  const ends = linked(signal, hold.signal);
  let isHeld = false;
  try {
    while (!ends.signal.aborted) {
      // Do not use `keysOnly`: etcd 3.7 would omit the lease IDs from the result.
      const read = await persist(store, ends.signal, () =>
        store.kv.range({ prefix: `${hold.name}/`, signal: ends.signal }),
      );
      const queue = queueOf(hold.name, read?.keyValues ?? []);
      const before = queue.findIndex(({ key }) => textOf(key) === hold.key);
      if (read === undefined || before === -1) break;
      if (before < holdersMax) {
        isHeld = !hold.signal.aborted;
        break;
      }
      if (!isPatient) throw new StoreError('conflict', 'rejected', `${hold.name} is held by others`);
      waits('still held by others');
      // For an exclusive lock, watch only the waiter just ahead in the queue, so that a release wakes one waiter instead of all.
      const awaited = holdersMax === 1 ? { key: queue[before - 1]?.key ?? '' } : { prefix: `${hold.name}/` };
      await deletion(store, { ...awaited, startRevision: read.revision + 1, signal: ends.signal });
    }
    return isHeld;
  } finally {
    ends.end();
    if (!isHeld) await abandon(store, hold);
  }
}

/** Returns true once a watched key is deleted. Returns false if the watch ends first or its start revision has been compacted. */
async function deletion(store: BasicStore, options: WatchOptions): Promise<boolean> {
  try {
    for await (const _ of store.watch({ ...options, noPut: true })) return true;
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'compacted') throw error;
  }
  return false;
}

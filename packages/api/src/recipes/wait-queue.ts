/**
 * The wait queue underlying locks, semaphores and elections.
 *
 * Each participant writes a key `<name>/<lease ID in hex>`, attached to that lease (wait-queue-entry.ts). The participants with the oldest
 * keys are the holders. If a process dies, its key is deleted when the lease expires. The layout matches etcd's `concurrency` package, so
 * Go programs and `etcdctl lock` share the same queue.
 *
 * The write that joins the queue also counts the keys ahead, so a free lock needs no other request. A waiter asks its member to report when
 * the waiter becomes a holder (watch/wait-queues.ts in @quorate/store). etcd cannot do that: there a waiter reads the entries just ahead,
 * and reads again when one of them is deleted.
 */
import { CALL } from '../arguments/call-options.js';
import type { Table } from '../arguments/checks.js';
import { checks } from '../arguments/kinds.js';
import { type KeyRange, prefixRange } from '../arguments/selection.js';
import { textOf } from '../arguments/values.js';
import { bounded } from '../common/bounds.js';
import { pause } from '../common/clock.js';
import { StoreError } from '../common/errors.js';
import { cancelled, linked, onAbort } from '../common/signals.js';
import { withCaller } from '../common/stacks.js';
import type { KeyValue } from '../store/backend.js';
import { BasicStore } from '../store/basic-store.js';
import { LeasePool, type PooledLease } from '../store/lease-pool.js';
import { when } from '../store/operations.js';
import { admitted } from './admission.js';
import { deadlineOf } from './deadline.js';
import { deletion, discard, type Hold, WaitQueuePlace } from './place.js';
import { isGap, isPassing, persist } from './retry.js';

export type { Hold };

export interface HoldOptions {
  /** Lease TTL in milliseconds: if this process dies, others can take over after this time. Default: 10,000. */
  readonly ttlMs?: number;
  /** Maximum milliseconds to wait for other processes before rejecting with `conflict`. Default: no limit. */
  readonly waitMs?: number;
  /**
   * Timeout in milliseconds for acquiring the lock, not for holding it. Default: no limit. The error is `conflict` if the time ran out
   * while waiting for other processes, or `timeout` if the store did not respond.
   */
  readonly deadlineMs?: number;
  /** Ends the wait when aborted. */
  readonly signal?: AbortSignal;
}

export const HOLD: Table<HoldOptions> = { ttlMs: checks.storedTime(1), waitMs: checks.milliseconds(0), ...CALL };

const TTL_MS = 10_000;

/** Maximum time that a cancelled call waits for its key to be removed from the wait queue. */
const ABANDON_MS = 100;
/** Milliseconds for which waiters read the queue themselves after a server turned out to lack lock notifications. It may be upgraded. */
const UNREPORTED_MS = 60_000;
const UNREPORTED_UNTIL = new WeakMap<BasicStore, number>();

/** Releases a lock that is no longer needed, or leaves the lock's queue of waiters. Waits at most ABANDON_TIMEOUT_MS. */
export async function abandon(store: BasicStore, hold: Pick<Hold, 'release'>): Promise<void> {
  const done = new AbortController();
  const released = hold.release().finally(() => done.abort(null));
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
      return lease !== 0n && /^[0-9a-f]{1,16}$/.test(digits) && BigInt(`0x${digits}`) === lease;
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
export function acquire(
  store: BasicStore,
  name: string,
  options: HoldOptions,
  { holdersMax = 1, value = '', joined }: Participation = {},
): Promise<WaitQueuePlace> {
  const { ttlMs = TTL_MS, waitMs, deadlineMs } = options;
  const isPatient = waitMs !== 0;
  const ttlSeconds = Math.ceil(ttlMs / 1000);
  const outlastsOutage = isPatient || deadlineMs !== undefined;
  const wait = (spentMs: number): Promise<WaitQueuePlace> =>
    patiently(store, name, { ...options, spentMs }, async (signal, waits) => {
      for (;;) {
        const entered = await enter(store, { name, value, ttlSeconds, outlastsOutage }, signal);
        if (entered === undefined) throw signal.reason;
        const { place, keysAhead } = entered;
        let isHeld = false;
        try {
          joined?.();
          const isFirst =
            keysAhead < holdersMax || (await becomesHolder(store, place, { holdersMax, isPatient, waits }, signal));
          isHeld = isFirst && !signal.aborted && place.loss === undefined;
        } finally {
          if (!isHeld) await abandon(store, place);
        }
        // A waiter that has lost its key joins again at the back of the queue.
        if (!isHeld) continue;
        place.guard();
        return place;
      }
    });
  const limitMs = Math.min(waitMs ?? Infinity, deadlineMs ?? Infinity);
  return limitMs === 0 || limitMs === Infinity
    ? wait(0)
    : admitted(store, name, { limitMs, signal: options.signal }, wait);
}

/**
 * Runs `work` until it finishes, the caller aborts, or the time runs out (`waitMs` or `deadlineMs`, less `spentMs`).
 *
 * `work` can call `onWaiting(description)` to say what it is waiting for. If the time runs out after that call, the error is a `conflict`
 * that includes the description.
 */
export async function patiently<Result>(
  store: BasicStore,
  name: string,
  { waitMs = Infinity, deadlineMs = Infinity, signal, spentMs = 0 }: HoldOptions & { readonly spentMs?: number },
  work: (signal: AbortSignal, waits: (forWhat: string) => void) => Promise<Result>,
): Promise<Result> {
  // `waitMs: 0` means "try once". Do not treat it as a timeout of 0 ms, because even one attempt needs a round trip to the store.
  const limitMs = Math.min(waitMs === 0 ? Infinity : waitMs, deadlineMs);
  const ends = signal === undefined && limitMs === Infinity ? undefined : linked(signal, store.closing);
  const deadline = ends && deadlineOf(store, name, ends, Math.ceil(limitMs - spentMs));
  let others = '';
  try {
    return await work(ends?.signal ?? store.closing, (whom) => {
      others = whom;
    });
  } catch (error) {
    if (deadline?.isMissed() === true && others !== '') {
      throw new StoreError('conflict', 'rejected', `${name}: ${others} after ${limitMs} ms`);
    }
    deadline?.throwIfMissed();
    if (signal?.aborted === true) throw cancelled(signal);
    if (store.closing.aborted) throw withCaller(store.closing.reason);
    throw error;
  } finally {
    deadline?.clear();
    ends?.end();
  }
}

interface Joining {
  readonly name: string;
  readonly value: string;
  readonly ttlSeconds: number;
  /** Whether to try again after transient errors. A call that tries once and has no deadline must not wait for ever. */
  readonly outlastsOutage: boolean;
}

interface Entered {
  readonly place: WaitQueuePlace;
  /** Number of older keys in the queue's range: an upper bound on the participants ahead. */
  readonly keysAhead: number;
}

/** Joins the queue, and tries again after transient errors. Returns undefined if the signal is aborted first. */
function enter(store: BasicStore, joining: Joining, signal: AbortSignal): Promise<Entered | undefined> {
  const pool = LeasePool.of(store);
  const attempt = async (idle: PooledLease | undefined): Promise<Entered> => {
    try {
      return await write(store, joining, idle ?? (await pool.grant(joining.ttlSeconds, signal)), signal);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      // Anybody may revoke an idle lease, or spoil it by attaching a key that this user cannot write.
      if (idle !== undefined && !signal.aborted && (needsNewLease(error) || error.kind === 'denied'))
        return await attempt(undefined);
      // A key that was written goes away with its lease, so the application has nothing to check.
      throw error.outcome === 'unknown'
        ? new StoreError('unavailable', 'rejected', error.message, { cause: error })
        : error;
    }
  };
  const mayPass = (error: unknown): boolean => needsNewLease(error) || (joining.outlastsOutage && isPassing(error));
  return persist(store, signal, () => attempt(pool.take(joining.ttlSeconds)), mayPass);
}

/** Whether the error concerns one lease only, so that another lease may do. */
function needsNewLease(error: unknown): boolean {
  return error instanceof StoreError && (error.code === 'lease-not-found' || error.kind === 'lock-lost');
}

/** Writes the key of a new queue entry. A failure revokes the lease, because the key may have been written or may be written later. */
async function write(
  store: BasicStore,
  { name, value, outlastsOutage }: Joining,
  lease: PooledLease,
  signal: AbortSignal,
): Promise<Entered> {
  const key = `${name}/${lease.digits}`;
  try {
    const keyBytes = checks.key('key', key);
    const put = { key: keyBytes, value: checks.bytes('value', value), lease: lease.granted.id };
    const success = [{ requestRange: { ...placesOf(name), countOnly: true } }, { requestPut: put }];
    // Closing the store ends a request anyway, so only another signal is worth a listener.
    const call = signal === store.closing ? {} : { signal };
    // An existing key would keep its create revision, and so overtake the waiters that joined since.
    const request = BasicStore.backendOf(store).txn({ compare: [when.absent(keyBytes)], success }, call);
    const { revision, succeeded, results } = await lease.unlessLost(request);
    if (!succeeded) throw new StoreError('lock-lost', 'rejected', `${key} exists already`);
    const keysAhead = results[0]?.kind === 'range' ? results[0].count : Infinity;
    return { place: new WaitQueuePlace(store, { name, key, revision, keyBytes, lease }), keysAhead };
  } catch (error) {
    const discarded = discard(store, lease);
    // The next attempt must not find this attempt's key ahead, so it waits for the revocation.
    if (outlastsOutage && isPassing(error))
      await bounded(store.clock, { signal }, 'rejected', () => discarded).catch(() => {});
    await abandon(store, { release: () => discarded });
    throw error;
  }
}

/** The keys below a name that begin with a hexadecimal digit. Most of an application's own keys are outside this range. */
function placesOf(name: string): KeyRange {
  return { key: checks.key('key', `${name}/0`), rangeEnd: checks.key('key', `${name}/g`) };
}

interface Waiting {
  readonly holdersMax: number;
  readonly isPatient: boolean;
  readonly waits: (forWhat: string) => void;
}

/** Waits until the entry is among the first `holdersMax` in the queue. Returns false if its key is lost or the signal is aborted first. */
async function becomesHolder(
  store: BasicStore,
  place: WaitQueuePlace,
  waiting: Waiting,
  signal: AbortSignal,
): Promise<boolean> {
  const { holdersMax, isPatient, waits } = waiting;
  if (isPatient) waits('still held by others');
  const look = async (): Promise<boolean> =>
    (isPatient && (await isReportedHolder(store, place, holdersMax, signal))) ||
    (await readsUntilHolder(store, place, waiting, signal));
  return (await persist(store, signal, look)) === true;
}

/** Returns true when the member reports that the entry holds the lock. After any other outcome, the caller must read the queue. */
async function isReportedHolder(
  store: BasicStore,
  place: WaitQueuePlace,
  holdersMax: number,
  signal: AbortSignal,
): Promise<boolean> {
  if (store.clock.nowMs() < (UNREPORTED_UNTIL.get(store) ?? -Infinity)) return false;
  const range = prefixRange(checks.key('key', `${place.name}/`));
  const ends = new AbortController();
  // An abort without a reason would build an error with a stack.
  const end = (): void => ends.abort(null);
  const stops = [onAbort(signal, end), onAbort(place.leaseSignal, end)];
  const settings = { startRevision: place.revision, previous: false, noPut: false, noDelete: false, holdersMax };
  try {
    if (ends.signal.aborted) return false;
    for await (const { events } of BasicStore.backendOf(store).watch(range, { ...settings, signal: ends.signal })) {
      const [event] = events;
      if (event === undefined) continue;
      const { key, version } = event.keyValue;
      if (event.type !== 'put' || textOf(key) !== place.key) return false;
      // A lock notification has version 0. A real put event means that the server ignored `holdersMax` and opened an ordinary watch.
      if (version !== 0) UNREPORTED_UNTIL.set(store, store.clock.nowMs() + UNREPORTED_MS);
      return version === 0;
    }
  } catch (error) {
    if (!isGap(error)) throw error;
  } finally {
    for (const stop of stops) stop();
    end();
  }
  return false;
}

/** Like waitUntilHolder(), but reads the queue instead of relying on the server's notification. */
async function readsUntilHolder(
  store: BasicStore,
  place: WaitQueuePlace,
  { holdersMax, isPatient }: Waiting,
  signal: AbortSignal,
): Promise<boolean> {
  const ends = linked(signal, place.signal);
  place.guard();
  try {
    while (!ends.signal.aborted) {
      const { ahead, revision } = await readAhead(store, place, holdersMax, ends.signal);
      if (ahead === undefined || ahead.length < holdersMax) return ahead !== undefined;
      if (!isPatient) throw new StoreError('conflict', 'rejected', `${place.name} is held by others`);
      await deletion(store, `${place.name}/`, ahead, revision, ends.signal);
    }
  } catch (error) {
    if (!ends.signal.aborted) throw error;
  } finally {
    ends.end();
  }
  return false;
}

/** Reads the keys of up to `count` entries just ahead of `entry`. `ahead` is undefined if the entry's own key is gone. */
async function readAhead(
  store: BasicStore,
  place: WaitQueuePlace,
  count: number,
  signal: AbortSignal,
): Promise<{ readonly ahead: readonly string[] | undefined; readonly revision: number }> {
  const newestFirst = { sortTarget: 'CREATE', sortOrder: 'DESCEND', maxCreateRevision: place.revision } as const;
  // Unrelated keys may use up the limit, so repeat with a larger limit until enough queue entries are found.
  for (let limit = count + 1; ; limit *= 16) {
    // Do not use `keysOnly`: etcd 3.7 would omit the lease IDs from the result.
    const request = { ...placesOf(place.name), ...newestFirst, limit };
    const { keyValues, more, revision } = await BasicStore.backendOf(store).range(request, { signal });
    const keys = queueOf(place.name, keyValues).map(({ key }) => textOf(key));
    const before = keys.indexOf(place.key);
    if (more && before < count) continue;
    return { ahead: before === -1 ? undefined : keys.slice(Math.max(0, before - count), before), revision };
  }
}

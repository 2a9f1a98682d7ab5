/**
 * The wait queue underlying locks, semaphores and elections.
 *
 * Each participant writes a key `<name>/<lease ID in hex>`, attached to that lease (wait-queue-entry.ts). The
 * participants with the oldest keys are the holders. If a process dies, its key is deleted when the lease expires. The
 * layout matches etcd's `concurrency` package, so Go programs and `etcdctl lock` share the same queue.
 *
 * The write that joins the queue also counts the keys ahead, so a free lock needs no other request. A waiter asks its
 * member to report when the waiter becomes a holder (watch/wait-queues.ts in @quorate/state-machine). etcd cannot do
 * that: there a waiter reads the entries just ahead, and reads again when one of them is deleted.
 */

import { onAbort } from '@quorate/runtime/on-abort';
import { CALL_OPTION_CHECKS } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { type KeyRange, prefixRange } from '@quorate/store/arguments/selection';
import { checks } from '@quorate/store/arguments/store-checks';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue } from '@quorate/store/backend/backend';
import { when } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { bounded } from '@quorate/store/common/bounds';
import { pause } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';
import { cancelledError, linkSignals } from '@quorate/store/common/signals';
import { withCallerStack } from '@quorate/store/common/stacks';
import { LeasePool, type PooledLease } from '@quorate/store/lease-pool';
import { startDeadline } from '../common/deadline.js';
import { isHistoryGap, isTransient, retryUntilAborted } from '../common/retry.js';
import { withLoadShedding } from './load-shedding.js';
import { batchersOf, discardLease, type Hold, WaitQueueEntry, waitForDeletion } from './wait-queue-entry.js';

export type { Hold };

export interface HoldOptions {
  /** Lease TTL in milliseconds: if this process dies, others can take over after this time. Default: 10,000. */
  readonly ttlMs?: number | undefined;
  /** Maximum milliseconds to wait for other processes before rejecting with `conflict`. Default: no limit. */
  readonly waitMs?: number | undefined;
  /**
   * Timeout in milliseconds for acquiring the lock, not for holding it. Default: no limit. The error is `conflict` if
   * the time ran out while waiting for other processes, or `timeout` if the store did not respond.
   */
  readonly deadlineMs?: number | undefined;
  /** Ends the wait when aborted. */
  readonly signal?: AbortSignal | undefined;
}

export const HOLD_CHECKS: OptionChecks<HoldOptions> = {
  ttlMs: checks.ttlMs(1),
  waitMs: checks.milliseconds(0),
  ...CALL_OPTION_CHECKS,
};

const TTL_MS = 10_000;

/** Maximum time that a cancelled call waits for its key to be removed from the wait queue. */
const ABANDON_TIMEOUT_MS = 100;
/**
 * Milliseconds for which waiters read the queue themselves after a server turned out to lack lock notifications. It may
 * be upgraded.
 */
const NOTIFICATION_RETRY_MS = 60_000;
const NO_NOTIFICATIONS_UNTIL = new WeakMap<BasicStore, number>();

/**
 * Releases a lock that is no longer needed, or leaves the lock's queue of waiters. Waits at most ABANDON_TIMEOUT_MS.
 */
export async function abandon(store: BasicStore, hold: Pick<Hold, 'release'>): Promise<void> {
  const done = new AbortController();
  const released = hold.release().finally(() => done.abort(null));
  await Promise.race([released, pause(store.clock, ABANDON_TIMEOUT_MS, done.signal)]);
}

/**
 * Returns the participants in queue order.
 * Ignores other keys under `name`, such as user data or the keys of a lock with a nested name.
 */
export function queueOf(name: string, keyValues: Iterable<KeyValue>): readonly KeyValue[] {
  return Array.from(keyValues)
    .filter(({ key, lease }) => {
      const digits = decodeUtf8(key).slice(name.length + 1);
      return lease !== 0n && /^[0-9a-f]{1,16}$/.test(digits) && BigInt(`0x${digits}`) === lease;
    })
    .toSorted((one, other) => one.createRevision - other.createRevision);
}

export interface AcquireSettings {
  /** Maximum number of concurrent holders. Default: 1. */
  readonly holdersMax?: number;
  /** Value of this participant's key, visible to other processes. Default: empty. */
  readonly value?: string;
  /** Called each time this process joins or rejoins the queue of waiters. */
  readonly onJoined?: () => void;
}

/** Joins the wait queue and resolves when this process is among the first `holdersMax` participants. */
export function acquire(
  store: BasicStore,
  name: string,
  options: HoldOptions,
  { holdersMax = 1, value = '', onJoined }: AcquireSettings = {},
): Promise<WaitQueueEntry> {
  const { ttlMs = TTL_MS, waitMs, deadlineMs } = options;
  const mayWait = waitMs !== 0;
  const ttlSeconds = Math.ceil(ttlMs / 1000);
  const retriesOnOutage = mayWait || deadlineMs !== undefined;

  const wait = (spentMs: number): Promise<WaitQueueEntry> =>
    withWaitTimeout(store, name, { ...options, spentMs }, async (signal, onWaiting) => {
      for (;;) {
        const entered = await joinQueue(store, { name, value, ttlSeconds, retriesOnOutage }, signal);
        if (entered === undefined) throw signal.reason;
        const { entry, keysAhead } = entered;

        let isHeld = false;
        try {
          onJoined?.();
          const isFirst =
            keysAhead < holdersMax || (await waitUntilHolder(store, entry, { holdersMax, mayWait, onWaiting }, signal));
          isHeld = isFirst && !signal.aborted && entry.lossReason === undefined;
        } finally {
          if (!isHeld) await abandon(store, entry);
        }

        // A waiter that has lost its key joins again at the back of the queue.
        if (!isHeld) continue;
        entry.watchForDeletion();
        return entry;
      }
    });

  const limitMs = Math.min(waitMs ?? Infinity, deadlineMs ?? Infinity);
  return limitMs === 0 || limitMs === Infinity
    ? wait(0)
    : withLoadShedding(store, name, { limitMs, signal: options.signal }, wait);
}

/**
 * Runs `work` until it finishes, the caller aborts, or the time runs out (`waitMs` or `deadlineMs`, less `spentMs`).
 *
 * `work` can call `onWaiting(description)` to say what it is waiting for. If the time runs out after that call, the
 * error is a `conflict` that includes the description.
 */
export async function withWaitTimeout<Result>(
  store: BasicStore,
  name: string,
  { waitMs = Infinity, deadlineMs = Infinity, signal, spentMs = 0 }: HoldOptions & { readonly spentMs?: number },
  work: (signal: AbortSignal, onWaiting: (forWhat: string) => void) => Promise<Result>,
): Promise<Result> {
  // `waitMs: 0` means "try once". Do not treat it as a timeout of 0 ms, because even one attempt needs a round trip to
  // the store.
  const limitMs = Math.min(waitMs === 0 ? Infinity : waitMs, deadlineMs);
  const controller = signal === undefined && limitMs === Infinity ? undefined : linkSignals(signal, store.closing);
  const deadline = controller && startDeadline(store, name, controller, Math.ceil(limitMs - spentMs));
  let waitingFor = '';

  try {
    return await work(controller?.signal ?? store.closing, (description) => {
      waitingFor = description;
    });
  } catch (error) {
    if (deadline?.isMissed() === true && waitingFor !== '') {
      throw new StoreError('conflict', 'rejected', `${name}: timed out after ${limitMs} ms, ${waitingFor}`);
    }
    deadline?.throwIfMissed();
    if (signal?.aborted === true) throw cancelledError(signal);
    if (store.closing.aborted) throw withCallerStack(store.closing.reason);
    throw error;
  } finally {
    deadline?.clear();
    controller?.end();
  }
}

interface JoinSettings {
  readonly name: string;
  readonly value: string;
  readonly ttlSeconds: number;
  /** Whether to try again after transient errors. A call that tries once and has no deadline must not wait for ever. */
  readonly retriesOnOutage: boolean;
}

interface JoinedQueue {
  readonly entry: WaitQueueEntry;
  /** Number of older keys in the queue's range: an upper bound on the participants ahead. */
  readonly keysAhead: number;
}

/** Joins the queue, and tries again after transient errors. Returns undefined if the signal is aborted first. */
function joinQueue(store: BasicStore, settings: JoinSettings, signal: AbortSignal): Promise<JoinedQueue | undefined> {
  const pool = LeasePool.of(store);
  const attempt = async (idle: PooledLease | undefined): Promise<JoinedQueue> => {
    try {
      return await writeEntry(store, settings, idle ?? (await pool.grant(settings.ttlSeconds, signal)), signal);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      // Anybody may revoke an idle lease, or spoil it by attaching a key that this user cannot write.
      if (idle !== undefined && !signal.aborted && (needsNewLease(error) || error.kind === 'denied')) {
        return await attempt(undefined);
      }
      // A key that was written goes away with its lease, so the application has nothing to check.
      throw error.outcome === 'unknown'
        ? new StoreError(error.code === 'no-space' ? 'no-space' : 'unavailable', 'rejected', error.message, {
            cause: error,
          })
        : error;
    }
  };

  const shouldRetry = (error: unknown): boolean =>
    needsNewLease(error) || (settings.retriesOnOutage && isTransient(error));
  return retryUntilAborted(store, signal, () => attempt(pool.take(settings.ttlSeconds)), shouldRetry);
}

/** Whether the error concerns one lease only, so that another lease may do. */
function needsNewLease(error: unknown): boolean {
  return error instanceof StoreError && (error.code === 'lease-not-found' || error.kind === 'lock-lost');
}

/**
 * Writes the key of a new queue entry. A failure revokes the lease, because the key may have been written or may be
 * written later.
 */
async function writeEntry(
  store: BasicStore,
  { name, value, retriesOnOutage }: JoinSettings,
  lease: PooledLease,
  signal: AbortSignal,
): Promise<JoinedQueue> {
  const key = `${name}/${lease.hexId}`;
  try {
    const keyBytes = checks.key('key', key);
    const put = { key: keyBytes, value: checks.bytes('value', value), lease: lease.granted.id };
    const success = [{ requestRange: { ...queueRangeOf(name), countOnly: true } }, { requestPut: put }];

    // Closing the store ends a request anyway, so only another signal is worth a listener.
    const call = signal === store.closing ? {} : { signal };
    const { joins, releases } = batchersOf(store);
    // A lock that this store has just released must be free.
    releases.flush(name);
    // An existing key would keep its create revision, and so overtake the waiters that joined since.
    const request = joins.txn(name, { compare: [when.absent(keyBytes)], success }, call);
    const { revision, succeeded, results } = await lease.unlessLost(request);
    if (!succeeded) throw new StoreError('lock-lost', 'rejected', `${key} already exists`);

    const keysAhead = results[0]?.kind === 'range' ? results[0].count : Infinity;
    return { entry: new WaitQueueEntry(store, { name, key, revision, keyBytes, lease }), keysAhead };
  } catch (error) {
    const discarded = discardLease(store, lease);
    // The next attempt must not find this attempt's key ahead, so it waits for the revocation.
    if (retriesOnOutage && isTransient(error)) {
      await bounded(store.clock, { signal }, 'rejected', () => discarded).catch(() => {});
    }
    await abandon(store, { release: () => discarded });
    throw error;
  }
}

/**
 * The keys below a name that begin with a hexadecimal digit. Most of an application's own keys are outside this range.
 */
function queueRangeOf(name: string): KeyRange {
  return { key: checks.key('key', `${name}/0`), rangeEnd: checks.key('key', `${name}/g`) };
}

interface WaitSettings {
  readonly holdersMax: number;
  readonly mayWait: boolean;
  readonly onWaiting: (forWhat: string) => void;
}

/**
 * Waits until the entry is among the first `holdersMax` in the queue. Returns false if its key is lost or the signal is
 * aborted first.
 */
async function waitUntilHolder(
  store: BasicStore,
  entry: WaitQueueEntry,
  waiting: WaitSettings,
  signal: AbortSignal,
): Promise<boolean> {
  const { holdersMax, mayWait, onWaiting } = waiting;
  if (mayWait) onWaiting('still waiting for its holder to release it');
  const check = async (): Promise<boolean> =>
    (mayWait && (await waitForNotification(store, entry, holdersMax, signal))) ||
    (await readUntilHolder(store, entry, waiting, signal));
  return (await retryUntilAborted(store, signal, check)) === true;
}

/**
 * Returns true when the member reports that the entry holds the lock. After any other outcome, the caller must read the
 * queue.
 */
async function waitForNotification(
  store: BasicStore,
  entry: WaitQueueEntry,
  holdersMax: number,
  signal: AbortSignal,
): Promise<boolean> {
  if (store.clock.nowMs() < (NO_NOTIFICATIONS_UNTIL.get(store) ?? -Infinity)) return false;

  const range = prefixRange(checks.key('key', `${entry.name}/`));
  const controller = new AbortController();
  // An abort without a reason would build an error with a stack.
  const end = (): void => controller.abort(null);
  const stops = [onAbort(signal, end), onAbort(entry.leaseSignal, end)];
  const settings = { startRevision: entry.revision, previous: false, noPut: false, noDelete: false, holdersMax };

  try {
    if (controller.signal.aborted) return false;
    for await (const { events } of BasicStore.backendOf(store).watch(range, {
      ...settings,
      signal: controller.signal,
    })) {
      const [event] = events;
      if (event === undefined) continue;
      const { key, version } = event.keyValue;
      if (event.type !== 'put' || decodeUtf8(key) !== entry.key) return false;

      // A lock notification has version 0. A real put event means that the server ignored `holdersMax` and opened an
      // ordinary watch.
      if (version !== 0) NO_NOTIFICATIONS_UNTIL.set(store, store.clock.nowMs() + NOTIFICATION_RETRY_MS);
      return version === 0;
    }
  } catch (error) {
    if (!isHistoryGap(error)) throw error;
  } finally {
    for (const stop of stops) stop();
    end();
  }
  return false;
}

/** Like waitUntilHolder(), but reads the queue instead of relying on the server's notification. */
async function readUntilHolder(
  store: BasicStore,
  entry: WaitQueueEntry,
  { holdersMax, mayWait }: WaitSettings,
  signal: AbortSignal,
): Promise<boolean> {
  const controller = linkSignals(signal, entry.signal);
  entry.watchForDeletion();

  try {
    while (!controller.signal.aborted) {
      const { ahead, revision } = await readEntriesAhead(store, entry, holdersMax, controller.signal);
      if (ahead === undefined || ahead.length < holdersMax) return ahead !== undefined;
      if (!mayWait) throw new StoreError('conflict', 'rejected', `${entry.name} is held by others`);
      await waitForDeletion(store, `${entry.name}/`, ahead, revision, controller.signal);
    }
  } catch (error) {
    if (!controller.signal.aborted) throw error;
  } finally {
    controller.end();
  }
  return false;
}

/**
 * Reads the keys of up to `count` entries just ahead of `entry`. `ahead` is undefined if the entry's own key is gone.
 */
async function readEntriesAhead(
  store: BasicStore,
  entry: WaitQueueEntry,
  count: number,
  signal: AbortSignal,
): Promise<{ readonly ahead: readonly string[] | undefined; readonly revision: number }> {
  const newestFirst = { sortTarget: 'CREATE', sortOrder: 'DESCEND', maxCreateRevision: entry.revision } as const;
  // Unrelated keys may use up the limit, so repeat with a larger limit until enough queue entries are found.
  for (let limit = count + 1; ; limit *= 16) {
    // Do not use `keysOnly`: etcd 3.7 would omit the lease IDs from the result.
    const request = { ...queueRangeOf(entry.name), ...newestFirst, limit };
    const { keyValues, more, revision } = await BasicStore.backendOf(store).range(request, { signal });
    const keys = queueOf(entry.name, keyValues).map(({ key }) => decodeUtf8(key));
    const before = keys.indexOf(entry.key);
    if (more && before < count) continue;
    return { ahead: before === -1 ? undefined : keys.slice(Math.max(0, before - count), before), revision };
  }
}

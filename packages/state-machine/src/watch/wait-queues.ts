/**
 * Wakes the waiters of locks, semaphores and elections, one for each hand-over.
 *
 * A lock key in the wait queue `NAME` is a key `NAME/<lease ID in hex>` that has this lease. The oldest `holdersMax`
 * lock keys are the holders. A client cannot learn cheaply when its lock key becomes a holder: it must read the older
 * lock keys again after each deletion. So a member reads the lock keys once, follows them with one watcher, and
 * notifies each waiter. Nothing of this is replicated or stored.
 *
 * A waiter is a watch of the prefix `NAME/` with `holdersMax`, which starts at the create revision of its lock key. It
 * gets one of these:
 * - A put of its key with version 0, which no real put has: the lock key is a holder.
 * - The event that ended its lock key.
 * - WatchSink.compacted(), if the lock key ended before the watch began, or if the member missed changes.
 *
 * A watch that this module declines is an ordinary one, as at etcd. Its first event is the real put of the lock key,
 * which tells the client to read the queue itself.
 */
import { type Key, type KeyValue, NO_LEASE, rangeOf } from '../model/types.js';
import type { StateMachine } from '../state-machine.js';
import { HASHED_CHARS_MAX } from './range-index.js';
import type { WatchEvent, Watcher, WatchHubDependencies, WatchOptions, WatchSink } from './types.js';

/**
 * Maximum number of keys that are read to load a wait queue. The read is synchronous, so other requests wait for it.
 */
const KEYS_MAX = 50_000;
/** Share of the heap that all queues together may take. Neither the quota nor a caller's budget counts them. */
const HEAP_SHARE = 1 / 16;
/** Estimated heap bytes of a queue with its watcher, and of a LockKey, without their key strings. */
const QUEUE_BYTES = 2048;
const LOCK_KEY_BYTES = 256;
const LEASE_DIGITS_MAX = 16;
const HEX_DIGITS = /^[0-9a-f]{1,16}$/;
const NO_VALUE = new Uint8Array(0);

export interface WaitQueuesDependencies extends WatchHubDependencies {
  store(): StateMachine;
  /** Opens an ordinary watcher. */
  watch(options: WatchOptions, sink: WatchSink): Watcher;
}

export class WaitQueues {
  /** Number of open waiters. */
  waiters = 0;
  readonly #deps: WaitQueuesDependencies;
  /** The queues by prefix. A queue stays until it is empty or evicted, so that its lock keys are read only once. */
  readonly #queues = new Map<Key, WaitQueue>();
  /** The queues without a waiter. */
  readonly #idleQueues = new Set<WaitQueue>();
  #bytes = 0;
  /**
   * Deferred notifications for new waiters whose outcome was known at once. A sink must not be called before its
   * watcher is returned.
   */
  #pendingNotifications: (() => void)[] = [];

  constructor(deps: WaitQueuesDependencies) {
    this.#deps = deps;
  }

  get hasWork(): boolean {
    return this.#pendingNotifications.length > 0;
  }

  poll(): void {
    const notifications = this.#pendingNotifications;
    if (notifications.length === 0) return;
    this.#pendingNotifications = [];
    for (const notify of notifications) notify();
  }

  /** Opens a waiter. Returns undefined if the watch must be an ordinary one. */
  wait({ key, rangeEnd, startRevision, holdersMax = 0 }: WatchOptions, sink: WatchSink): Watcher | undefined {
    if (holdersMax <= 0 || startRevision === 0 || !key.endsWith('/') || rangeEnd !== `${key.slice(0, -1)}0`) {
      return undefined;
    }
    if (key.length + LEASE_DIGITS_MAX > HASHED_CHARS_MAX) return undefined;

    this.#queues.get(key)?.endIfUnused(holdersMax);
    const queue = this.#queues.get(key) ?? this.#open(key, holdersMax);
    if (queue?.holdersMax !== holdersMax) return undefined;

    this.waiters += 1;
    this.#idleQueues.delete(queue);
    const waiter = new Waiter(startRevision, sink, this.#deps, () => {
      this.waiters -= 1;
      queue.remove(waiter);
    });

    const notify = queue.add(waiter);
    if (notify !== undefined && this.#pendingNotifications.push(notify) === 1) this.#deps.requestTurn();
    return waiter;
  }

  #open(prefix: Key, holdersMax: number): WaitQueue | undefined {
    const store = this.#deps.store();
    const range = { key: `${prefix}0`, rangeEnd: `${prefix}g` };
    const counted = store.range(rangeOf(range.key, range.rangeEnd, { countOnly: true }));
    if (counted.kind !== 'range' || counted.count > KEYS_MAX) return undefined;
    if (!this.#ensureCapacity(bytesOf(prefix, counted.count))) return undefined;

    const read = store.range(rangeOf(range.key, range.rangeEnd, { keysOnly: true }));
    if (read.kind !== 'range') return undefined;

    // The closures below last as long as the queue, so they must not mention `read`.
    const startRevision = read.revision + 1;
    const queue = new WaitQueue(prefix, holdersMax, read, {
      watch: (sink) =>
        this.#deps.watch({ ...range, startRevision, previous: false, noPut: false, noDelete: false }, sink),
      onResize: (bytes) => {
        this.#bytes += bytes;
        return bytes <= 0 || this.#ensureCapacity(0);
      },
      onIdle: () => this.#idleQueues.add(queue),
      onEnd: () => {
        this.#queues.delete(prefix);
        this.#idleQueues.delete(queue);
      },
    });

    this.#queues.set(prefix, queue);
    return queue;
  }

  /** Whether `bytes` more fit into the queues' memory limit. Evicts the queues without a waiter if necessary. */
  #ensureCapacity(bytes: number): boolean {
    const bytesMax = HEAP_SHARE * this.#deps.store().keyspace.heapLimitBytes - bytes;
    if (this.#bytes > bytesMax) for (const queue of this.#idleQueues) queue.end();
    return this.#bytes <= bytesMax;
  }
}

function bytesOf(prefix: Key, lockKeys: number): number {
  return QUEUE_BYTES + lockKeys * LOCK_KEY_BYTES + (lockKeys + 3) * prefix.length;
}

interface LockKey extends Pick<KeyValue, 'key' | 'createRevision' | 'lease'> {
  isHolder: boolean;
  /** The neighbours in the WaitingList, while this key is not a holder. */
  previous: LockKey | undefined;
  next: LockKey | undefined;
}

/**
 * A linked list of the lock keys that are waiting, oldest first. A Set would not do: a new iterator passes every
 * deleted entry again, and a long-lived one keeps all of the Set's earlier tables in memory.
 */
class WaitingList {
  size = 0;
  first: LockKey | undefined;
  #last: LockKey | undefined;

  add(lockKey: LockKey): void {
    lockKey.previous = this.#last;
    if (this.#last === undefined) this.first = lockKey;
    else this.#last.next = lockKey;
    this.#last = lockKey;
    this.size += 1;
  }

  delete(lockKey: LockKey): void {
    const { previous, next } = lockKey;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    lockKey.previous = undefined;
    lockKey.next = undefined;
    this.size -= 1;
  }
}

interface WaitQueueDependencies {
  /** Watches the queue's keys from the revision after the read. */
  watch(sink: WatchSink): Watcher;
  /** Reports a change in the queue's size. Returns false if the growth exceeds the memory limit. */
  onResize(bytes: number): boolean;
  onIdle(): void;
  onEnd(): void;
}

class WaitQueue implements WatchSink {
  readonly holdersMax: number;
  readonly #prefix: Key;
  readonly #deps: WaitQueueDependencies;
  readonly #watcher: Watcher;
  readonly #loadedRevision: number;
  readonly #lockKeys = new Map<Key, LockKey>();
  /** The lock keys by create revision. */
  readonly #byCreateRevision = new Map<number, LockKey>();
  /** The lock keys that are not holders. */
  readonly #waiting = new WaitingList();
  /** The waiters by the create revision of their lock key. A lock key has several while a client reconnects. */
  readonly #waiters = new Map<number, Set<Waiter>>();
  #bytes = 0;
  #isEnded = false;

  constructor(
    prefix: Key,
    holdersMax: number,
    read: { readonly keyValues: readonly KeyValue[]; readonly revision: number },
    deps: WaitQueueDependencies,
  ) {
    this.holdersMax = holdersMax;
    this.#prefix = prefix;
    this.#deps = deps;
    this.#loadedRevision = read.revision;

    const lockKeys = read.keyValues.filter((found) => this.#isLockKey(found));
    for (const lockKey of lockKeys.toSorted((one, other) => one.createRevision - other.createRevision)) {
      this.#addLockKey(lockKey);
    }
    this.#promoteWaiting();

    this.#watcher = deps.watch(this);
    this.#reportSize();
  }

  /** The last revision whose changes are in this queue. */
  get #revision(): number {
    return Math.max(this.#loadedRevision, this.#watcher.revision);
  }

  /** Adds a waiter. If its outcome is known already, returns a function that reports the outcome. */
  add(waiter: Waiter): (() => void) | undefined {
    const { createRevision } = waiter;
    this.#waiters.set(createRevision, (this.#waiters.get(createRevision) ?? new Set<Waiter>()).add(waiter));
    const lockKey = this.#byCreateRevision.get(createRevision);
    const revision = this.#revision;
    if (lockKey?.isHolder === true) return () => this.#wake(lockKey);
    // The lock key is gone only if this member has reached its create revision. A lagging member has yet to see the
    // key.
    return lockKey === undefined && createRevision <= revision ? () => waiter.compacted(revision + 1) : undefined;
  }

  remove(waiter: Waiter): void {
    const waiters = this.#waiters.get(waiter.createRevision);
    waiters?.delete(waiter);
    if (waiters?.size === 0) this.#waiters.delete(waiter.createRevision);
    if (this.#waiters.size === 0 && !this.#isEnded) this.#deps.onIdle();
    this.#endIfEmpty();
  }

  /** Ends this queue if it has no waiters and a different `holdersMax`, so that a new queue can replace it. */
  endIfUnused(holdersMax: number): void {
    if (holdersMax !== this.holdersMax && this.#waiters.size === 0) this.end();
  }

  events(events: readonly WatchEvent[]): boolean {
    // Update the whole queue before calling any sink, because a sink may open or close waiters.
    const ends: (readonly [LockKey, WatchEvent])[] = [];
    for (const event of events) {
      const lockKey = this.#lockKeys.get(event.keyValue.key);
      const isLockKey = event.type === 'put' && this.#isLockKey(event.keyValue);
      if (lockKey === undefined && isLockKey) this.#addLockKey(event.keyValue);
      if (lockKey === undefined || isLockKey) continue;
      this.#removeLockKey(lockKey);
      ends.push([lockKey, event]);
    }

    const promoted = this.#promoteWaiting();
    for (const [lockKey, event] of ends) this.#notify(lockKey, event);
    for (const lockKey of promoted) this.#wake(lockKey);

    this.#endIfEmpty();
    // If the queue exceeds the memory limit, end its waiters as compacted. Their clients then read the queue
    // themselves.
    if (!this.#reportSize()) this.compacted(this.#revision + 1);
    return true;
  }

  compacted(compactRevision: number): void {
    this.end();
    for (const waiters of this.#waiters.values()) for (const waiter of waiters) waiter.compacted(compactRevision);
  }

  #isLockKey({ key, lease }: KeyValue): boolean {
    if (lease === NO_LEASE) return false;
    const digits = key.slice(this.#prefix.length);
    return HEX_DIGITS.test(digits) && BigInt(`0x${digits}`) === lease;
  }

  #addLockKey({ key, createRevision, lease }: KeyValue): void {
    const lockKey = { key, createRevision, lease, isHolder: false, previous: undefined, next: undefined };
    this.#lockKeys.set(key, lockKey);
    this.#byCreateRevision.set(createRevision, lockKey);
    this.#waiting.add(lockKey);
  }

  #removeLockKey(lockKey: LockKey): void {
    if (!lockKey.isHolder) this.#waiting.delete(lockKey);
    lockKey.isHolder = false;
    this.#lockKeys.delete(lockKey.key);
    this.#byCreateRevision.delete(lockKey.createRevision);
  }

  /** Promotes the oldest waiting lock keys to holders, up to `holdersMax`, and returns them. */
  #promoteWaiting(): readonly LockKey[] {
    const promoted: LockKey[] = [];
    while (this.#waiting.first !== undefined && this.#lockKeys.size - this.#waiting.size < this.holdersMax) {
      const lockKey = this.#waiting.first;
      this.#waiting.delete(lockKey);
      lockKey.isHolder = true;
      promoted.push(lockKey);
    }
    return promoted;
  }

  #wake(lockKey: LockKey): void {
    const { key, createRevision, lease, isHolder } = lockKey;
    if (!isHolder || !this.#waiters.has(createRevision)) return;
    const keyValue = { key, value: NO_VALUE, createRevision, modRevision: this.#revision, version: 0, lease };
    this.#notify(lockKey, { type: 'put', keyValue, previous: undefined });
  }

  #notify({ createRevision }: LockKey, event: WatchEvent): void {
    for (const waiter of this.#waiters.get(createRevision) ?? []) waiter.notify(event);
  }

  #endIfEmpty(): void {
    if (this.#lockKeys.size === 0 && this.#waiters.size === 0) this.end();
  }

  /** Reports the change in the queue's size, and returns whether the queue still fits into the memory limit. */
  #reportSize(): boolean {
    const before = this.#bytes;
    this.#bytes = this.#isEnded ? 0 : bytesOf(this.#prefix, this.#lockKeys.size);
    return this.#deps.onResize(this.#bytes - before);
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#reportSize();
    this.#watcher.close();
    this.#deps.onEnd();
  }
}

/** A waiter ignores backpressure, because it gets only one small event. */
class Waiter implements Watcher {
  /** A waiter reports no progress, so that a client resumes it at the create revision of its lock key. */
  readonly isSynced = false;
  readonly isBehind = false;
  readonly createRevision: number;
  revision: number;
  readonly #sink: WatchSink;
  readonly #deps: WatchHubDependencies;
  readonly #onClose: () => void;
  #isNotified = false;
  #isClosed = false;

  constructor(createRevision: number, sink: WatchSink, deps: WatchHubDependencies, onClose: () => void) {
    this.createRevision = createRevision;
    this.revision = createRevision - 1;
    this.#sink = sink;
    this.#deps = deps;
    this.#onClose = onClose;
  }

  /** Delivers the outcome. The waiter counts towards the hub's limit until its client closes it. */
  notify(event: WatchEvent): void {
    this.#report(() => {
      this.revision = event.keyValue.modRevision;
      this.#sink.events([event], this.revision);
    });
  }

  compacted(compactRevision: number): void {
    this.#report(() => {
      this.close();
      this.#sink.compacted(compactRevision);
    });
  }

  resume(): void {}

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onClose();
  }

  #report(callSink: () => void): void {
    if (this.#isNotified || this.#isClosed) return;
    this.#isNotified = true;
    try {
      callSink();
    } catch (error) {
      this.close();
      this.#deps.faulted(error);
    }
  }
}

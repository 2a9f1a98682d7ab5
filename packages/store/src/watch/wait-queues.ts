/**
 * Wakes the waiters of locks, semaphores and elections, one for each hand-over.
 *
 * A lock key in the wait queue `NAME` is a key `NAME/<lease ID in hex>` that has this lease. The oldest `holdersMax` lock keys are the
 * holders. A client cannot learn cheaply when its lock key becomes a holder: it must read the older lock keys again after each deletion. So
 * a member reads the lock keys once, follows them with one watcher, and notifies each waiter. Nothing of this is replicated or stored.
 *
 * A waiter is a watch of the prefix `NAME/` with `holdersMax`, which starts at the create revision of its lock key. It gets one of these:
 * - A put of its key with version 0, which no real put has: the lock key is a holder.
 * - The event that ended its lock key.
 * - WatchSink.compacted(), if the lock key ended before the watch began, or if the member missed changes.
 *
 * A watch that this module declines is an ordinary one, as at etcd. Its first event is the real put of the lock key, which tells the client
 * to read the queue itself.
 */
import { type Key, type KeyValue, NO_LEASE, rangeOf } from '../model/types.js';
import type { Store } from '../store.js';
import { HASHED_CHARS_MAX } from './range-index.js';
import type { WatchEvent, Watcher, WatchHubOwner, WatchOptions, WatchSink } from './types.js';

/** Maximum number of keys that are read to load a wait queue. The read is synchronous, so other requests wait for it. */
const KEYS_MAX = 50_000;
/** Share of the heap that all queues together may take. Neither the quota nor a caller's budget counts them. */
const HEAP_SHARE = 1 / 16;
/** Estimated heap bytes of a queue with its watcher, and of a LockKey, without their key strings. */
const QUEUE_BYTES = 2048;
const PLACE_BYTES = 256;
const LEASE_DIGITS_MAX = 16;
const HEX_DIGITS = /^[0-9a-f]{1,16}$/;
const NO_VALUE = new Uint8Array(0);

export interface WaitQueuesOwner extends WatchHubOwner {
  store(): Store;
  /** Opens an ordinary watcher. */
  watch(options: WatchOptions, sink: WatchSink): Watcher;
}

export class WaitQueues {
  /** Number of open waiters. */
  waiters = 0;
  readonly #owner: WaitQueuesOwner;
  /** The queues by prefix. A queue stays until it is empty or evicted, so that its lock keys are read only once. */
  readonly #queues = new Map<Key, WaitQueue>();
  /** The queues without a waiter. */
  readonly #idle = new Set<WaitQueue>();
  #bytes = 0;
  /** Deferred notifications for new waiters whose outcome was known at once. A sink must not be called before its watcher is returned. */
  #due: (() => void)[] = [];

  constructor(owner: WaitQueuesOwner) {
    this.#owner = owner;
  }

  get hasWork(): boolean {
    return this.#due.length > 0;
  }

  poll(): void {
    const due = this.#due;
    if (due.length === 0) return;
    this.#due = [];
    for (const settle of due) settle();
  }

  /** Opens a waiter. Returns undefined if the watch must be an ordinary one. */
  wait({ key, rangeEnd, startRevision, holdersMax = 0 }: WatchOptions, sink: WatchSink): Watcher | undefined {
    if (holdersMax <= 0 || startRevision === 0 || !key.endsWith('/') || rangeEnd !== `${key.slice(0, -1)}0`)
      return undefined;
    if (key.length + LEASE_DIGITS_MAX > HASHED_CHARS_MAX) return undefined;
    this.#queues.get(key)?.endIfUnused(holdersMax);
    const queue = this.#queues.get(key) ?? this.#open(key, holdersMax);
    if (queue?.holdersMax !== holdersMax) return undefined;
    this.waiters += 1;
    this.#idle.delete(queue);
    const waiter = new Waiter(startRevision, sink, this.#owner, () => {
      this.waiters -= 1;
      queue.remove(waiter);
    });
    const settle = queue.add(waiter);
    if (settle !== undefined && this.#due.push(settle) === 1) this.#owner.requestTurn();
    return waiter;
  }

  #open(prefix: Key, holdersMax: number): WaitQueue | undefined {
    const store = this.#owner.store();
    const range = { key: `${prefix}0`, rangeEnd: `${prefix}g` };
    const counted = store.range(rangeOf(range.key, range.rangeEnd, { countOnly: true }));
    if (counted.kind !== 'range' || counted.count > KEYS_MAX) return undefined;
    if (!this.#hasRoom(bytesOf(prefix, counted.count))) return undefined;
    const read = store.range(rangeOf(range.key, range.rangeEnd, { keysOnly: true }));
    if (read.kind !== 'range') return undefined;
    // The closures below last as long as the queue, so they must not mention `read`.
    const startRevision = read.revision + 1;
    const queue = new WaitQueue(prefix, holdersMax, read, {
      watch: (sink) =>
        this.#owner.watch({ ...range, startRevision, previous: false, noPut: false, noDelete: false }, sink),
      resized: (bytes) => {
        this.#bytes += bytes;
        return bytes <= 0 || this.#hasRoom(0);
      },
      idle: () => this.#idle.add(queue),
      ended: () => {
        this.#queues.delete(prefix);
        this.#idle.delete(queue);
      },
    });
    this.#queues.set(prefix, queue);
    return queue;
  }

  /** Whether `bytes` more fit into the queues' memory limit. Evicts the queues without a waiter if necessary. */
  #hasRoom(bytes: number): boolean {
    const bytesMax = HEAP_SHARE * this.#owner.store().keyspace.heapLimitBytes - bytes;
    if (this.#bytes > bytesMax) for (const queue of this.#idle) queue.end();
    return this.#bytes <= bytesMax;
  }
}

function bytesOf(prefix: Key, places: number): number {
  return QUEUE_BYTES + places * PLACE_BYTES + (places + 3) * prefix.length;
}

interface Place extends Pick<KeyValue, 'key' | 'createRevision' | 'lease'> {
  isHolder: boolean;
  /** The neighbours in the WaitingList, while this key is not a holder. */
  ahead: Place | undefined;
  behind: Place | undefined;
}

/**
 * A linked list of the lock keys that are waiting, oldest first. A Set would not do: a new iterator passes every deleted entry again, and a
 * long-lived one keeps all of the Set's earlier tables in memory.
 */
class Line {
  size = 0;
  first: Place | undefined;
  #last: Place | undefined;

  add(place: Place): void {
    place.ahead = this.#last;
    if (this.#last === undefined) this.first = place;
    else this.#last.behind = place;
    this.#last = place;
    this.size += 1;
  }

  delete(place: Place): void {
    const { ahead, behind } = place;
    if (ahead === undefined) this.first = behind;
    else ahead.behind = behind;
    if (behind === undefined) this.#last = ahead;
    else behind.ahead = ahead;
    place.ahead = undefined;
    place.behind = undefined;
    this.size -= 1;
  }
}

interface WaitQueueOwner {
  /** Watches the queue's keys from the revision after the read. */
  watch(sink: WatchSink): Watcher;
  /** Reports a change in the queue's size. Returns false if the growth exceeds the memory limit. */
  resized(bytes: number): boolean;
  idle(): void;
  ended(): void;
}

class WaitQueue implements WatchSink {
  readonly holdersMax: number;
  readonly #prefix: Key;
  readonly #owner: WaitQueueOwner;
  readonly #watcher: Watcher;
  readonly #readAt: number;
  readonly #places = new Map<Key, Place>();
  /** The lock keys by create revision. */
  readonly #created = new Map<number, Place>();
  /** The lock keys that are not holders. */
  readonly #waiting = new Line();
  /** The waiters by the create revision of their lock key. A lock key has several while a client reconnects. */
  readonly #waiters = new Map<number, Set<Waiter>>();
  #bytes = 0;
  #isEnded = false;

  constructor(
    prefix: Key,
    holdersMax: number,
    read: { readonly keyValues: readonly KeyValue[]; readonly revision: number },
    owner: WaitQueueOwner,
  ) {
    this.holdersMax = holdersMax;
    this.#prefix = prefix;
    this.#owner = owner;
    this.#readAt = read.revision;
    const places = read.keyValues.filter((found) => this.#isPlace(found));
    for (const place of places.toSorted((one, other) => one.createRevision - other.createRevision)) this.#enter(place);
    this.#admit();
    this.#watcher = owner.watch(this);
    this.#weigh();
  }

  /** The last revision whose changes are in this queue. */
  get #revision(): number {
    return Math.max(this.#readAt, this.#watcher.revision);
  }

  /** Adds a waiter. If its outcome is known already, returns a function that reports the outcome. */
  add(waiter: Waiter): (() => void) | undefined {
    const { createRevision } = waiter;
    this.#waiters.set(createRevision, (this.#waiters.get(createRevision) ?? new Set<Waiter>()).add(waiter));
    const place = this.#created.get(createRevision);
    const revision = this.#revision;
    if (place?.isHolder === true) return () => this.#wake(place);
    // The lock key is gone only if this member has reached its create revision. A lagging member has yet to see the key.
    return place === undefined && createRevision <= revision ? () => waiter.compacted(revision + 1) : undefined;
  }

  remove(waiter: Waiter): void {
    const waiters = this.#waiters.get(waiter.createRevision);
    waiters?.delete(waiter);
    if (waiters?.size === 0) this.#waiters.delete(waiter.createRevision);
    if (this.#waiters.size === 0 && !this.#isEnded) this.#owner.idle();
    this.#endIfEmpty();
  }

  /** Ends this queue if it has no waiters and a different `holdersMax`, so that a new queue can replace it. */
  endIfUnused(holdersMax: number): void {
    if (holdersMax !== this.holdersMax && this.#waiters.size === 0) this.end();
  }

  events(events: readonly WatchEvent[]): boolean {
    // Update the whole queue before calling any sink, because a sink may open or close waiters.
    const ends: (readonly [Place, WatchEvent])[] = [];
    for (const event of events) {
      const place = this.#places.get(event.keyValue.key);
      const isPlace = event.type === 'put' && this.#isPlace(event.keyValue);
      if (place === undefined && isPlace) this.#enter(event.keyValue);
      if (place === undefined || isPlace) continue;
      this.#leave(place);
      ends.push([place, event]);
    }
    const admitted = this.#admit();
    for (const [place, event] of ends) this.#tell(place, event);
    for (const place of admitted) this.#wake(place);
    this.#endIfEmpty();
    // If the queue exceeds the memory limit, end its waiters as compacted. Their clients then read the queue themselves.
    if (!this.#weigh()) this.compacted(this.#revision + 1);
    return true;
  }

  compacted(compactRevision: number): void {
    this.end();
    for (const waiters of this.#waiters.values()) for (const waiter of waiters) waiter.compacted(compactRevision);
  }

  #isPlace({ key, lease }: KeyValue): boolean {
    if (lease === NO_LEASE) return false;
    const digits = key.slice(this.#prefix.length);
    return HEX_DIGITS.test(digits) && BigInt(`0x${digits}`) === lease;
  }

  #enter({ key, createRevision, lease }: KeyValue): void {
    const place = { key, createRevision, lease, isHolder: false, ahead: undefined, behind: undefined };
    this.#places.set(key, place);
    this.#created.set(createRevision, place);
    this.#waiting.add(place);
  }

  #leave(place: Place): void {
    if (!place.isHolder) this.#waiting.delete(place);
    place.isHolder = false;
    this.#places.delete(place.key);
    this.#created.delete(place.createRevision);
  }

  /** Promotes the oldest waiting lock keys to holders, up to `holdersMax`, and returns them. */
  #admit(): readonly Place[] {
    const admitted: Place[] = [];
    while (this.#waiting.first !== undefined && this.#places.size - this.#waiting.size < this.holdersMax) {
      const place = this.#waiting.first;
      this.#waiting.delete(place);
      place.isHolder = true;
      admitted.push(place);
    }
    return admitted;
  }

  #wake(place: Place): void {
    const { key, createRevision, lease, isHolder } = place;
    if (!isHolder || !this.#waiters.has(createRevision)) return;
    const keyValue = { key, value: NO_VALUE, createRevision, modRevision: this.#revision, version: 0, lease };
    this.#tell(place, { type: 'put', keyValue, previous: undefined });
  }

  #tell({ createRevision }: Place, event: WatchEvent): void {
    for (const waiter of this.#waiters.get(createRevision) ?? []) waiter.tell(event);
  }

  #endIfEmpty(): void {
    if (this.#places.size === 0 && this.#waiters.size === 0) this.end();
  }

  /** Reports the change in the queue's size, and returns whether the queue still fits into the memory limit. */
  #weigh(): boolean {
    const before = this.#bytes;
    this.#bytes = this.#isEnded ? 0 : bytesOf(this.#prefix, this.#places.size);
    return this.#owner.resized(this.#bytes - before);
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#weigh();
    this.#watcher.close();
    this.#owner.ended();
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
  readonly #owner: WatchHubOwner;
  readonly #closed: () => void;
  #isTold = false;
  #isClosed = false;

  constructor(createRevision: number, sink: WatchSink, owner: WatchHubOwner, closed: () => void) {
    this.createRevision = createRevision;
    this.revision = createRevision - 1;
    this.#sink = sink;
    this.#owner = owner;
    this.#closed = closed;
  }

  /** Delivers the outcome. The waiter counts towards the hub's limit until its client closes it. */
  tell(event: WatchEvent): void {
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
    this.#closed();
  }

  #report(callSink: () => void): void {
    if (this.#isTold || this.#isClosed) return;
    this.#isTold = true;
    try {
      callSink();
    } catch (error) {
      this.close();
      this.#owner.faulted(error);
    }
  }
}

/**
 * The watch hub of a member: reports each change of the store to its watchers, as etcd v3 does.
 *
 *     apply -> publish(events)  delivers events to the sinks of matching synced watchers
 *              poll()           watchers that are behind read the store's history, a slice at a time (catch-up.ts)
 *     gather()                  buffers published events until deliver(), so that several commands
 *                               need only one sink call
 *     watch()                   opens a watcher, which must catch up unless it starts after the frontier
 *                               or a waiter for a lock, which gets one event (wait-queues.ts)
 *     sink backpressure         pauses the watcher; resume() continues where it stopped
 *
 * The hub buffers nothing for slow sinks; their watchers catch up from the store's history instead. A slow or dead
 * client therefore uses no extra memory and delays no one. It misses events only if they are compacted first: see
 * WatchSink.compacted().
 *
 * The *frontier* is the last published revision. The hub uses the frontier rather than the store's revision, which may
 * include commands whose events have not been published yet.
 */

import { assert } from '@quorate/common/assert';
import type { HeldHistory } from '../history/held-history.js';
import { EVERY_KEY_FROM } from '../keyspace/cursor.js';
import type { KeyRange, StoreEvent } from '../model/types.js';
import type { StateMachine } from '../state-machine.js';
import { CatchUp } from './catch-up.js';
import { furthestBehind, type ListedWatcher } from './listing.js';
import {
  WATCH_LIMITS,
  type WatchEvent,
  type Watcher,
  type WatchHubDependencies,
  type WatchLimits,
  type WatchOptions,
  type WatchSink,
  type WatchStats,
} from './types.js';
import { WaitQueues } from './wait-queues.js';
import { type GroupEvents, HubWatcher, type WatcherDependencies, WatcherSet } from './watcher-set.js';

/**
 * Maximum encoded size of a merged batch of events. Larger batches would span several HTTP/2 frames, which is slower
 * than sending two messages.
 */
const MERGED_BATCH_BYTES_MAX = 14 * 1024;
/** Encoded size of an event, excluding its key and value. */
const EVENT_BYTES = 48;

interface Publication {
  readonly events: readonly StoreEvent[];
  readonly revision: number;
  readonly isPartial: boolean;
  /** Ranges whose watchers must read the command's events from `history`. Undefined for most commands. */
  readonly deferred: { readonly ranges: readonly KeyRange[]; readonly history: HeldHistory } | undefined;
}

export class WatchHub {
  readonly limits: WatchLimits;
  readonly #source: () => StateMachine;
  readonly #deps: WatchHubDependencies;
  readonly #catchUp: CatchUp;
  readonly #watcherDeps: WatcherDependencies;
  readonly #waitQueues: WaitQueues;
  #synced: WatcherSet;
  #publishedRevision: number;
  #watcherCount = 0;
  /** Watchers paused by backpressure from their sinks. */
  readonly #paused = new Set<HubWatcher>();
  /** The watchers that setSuspended() has paused. Undefined unless delivery is suspended. */
  #suspendedWatchers: Set<HubWatcher> | undefined;
  #eventsDelivered = 0;
  /**
   * Event batches that were published but not yet delivered. Batches wait here after a call of gather(), or when a sink
   * applies a command during a delivery.
   */
  readonly #publications: Publication[] = [];
  #isPublishing = false;
  #isGathering = false;
  /**
   * Watchers that became synced after a command ran, but before its events were published. The command may have omitted
   * the events of keys that nobody was watching yet, so these watchers could miss events.
   *
   * Each watcher maps to the store's revision at the time it became synced. Only revisions up to that one can be
   * affected.
   */
  readonly #syncedBeforePublish = new Map<HubWatcher, number>();
  #isPolling = false;

  /** `source` is a function because installing a snapshot replaces the store object. */
  constructor(source: () => StateMachine, deps: WatchHubDependencies, limits: Partial<WatchLimits> = {}) {
    this.limits = { ...WATCH_LIMITS, ...limits };
    for (const [name, limit] of Object.entries(this.limits)) {
      assert(Number.isSafeInteger(limit) && limit > 0, () => `limit ${name} must be a positive integer, got ${limit}`);
    }

    this.#source = source;
    this.#deps = deps;
    this.#publishedRevision = source().revision;
    this.#synced = new WatcherSet(this.#publishedRevision + 1, true);

    this.#catchUp = new CatchUp({
      limits: this.limits,
      store: source,
      publishedRevision: () => this.#publishedRevision,
      syncedWatchers: () => this.#synced,
      pauseIfFull: (watcher, isRetry) => this.#pauseIfFull(watcher, isRetry),
      prepare: (watcher, events) => this.#prepare(watcher, events),
      sendEvents: (watcher, events, through) => this.#sendEvents(watcher, events, through),
      deliverMatch: (watcher, match, through) => this.#deliverMatch(watcher, match, through),
      caughtUp: (watcher) => this.#notifyCaughtUp(watcher),
      endCompacted: (watcher, revision) => this.#endCompacted(watcher, revision),
    });

    this.#watcherDeps = {
      revision: () => this.revision,
      publishedRevision: () => this.#publishedRevision,
      isSuspended: () => this.#suspendedWatchers !== undefined,
      resume: (watcher) => this.#resume(watcher),
      close: (watcher) => this.#close(watcher),
    };

    this.#waitQueues = new WaitQueues({
      store: source,
      watch: (options, sink) => this.watch(options, sink),
      requestTurn: () => deps.requestTurn(),
      faulted: (error) => deps.faulted(error),
    });
  }

  /** The last revision that all synced watchers have received. */
  get revision(): number {
    return this.#synced.position - 1;
  }

  /** Whether the hub has reached its maximum number of watchers. */
  get isFull(): boolean {
    return this.#watcherCount + this.#waitQueues.waiters >= this.limits.watchersMax;
  }

  /** Whether poll() has something to do. */
  get hasWork(): boolean {
    return this.#catchUp.hasWork || this.#waitQueues.hasWork;
  }

  /** Number of events delivered, counted once per watcher. */
  get eventsDelivered(): number {
    return this.#eventsDelivered;
  }

  get stats(): WatchStats {
    return {
      watchers: this.#watcherCount + this.#waitQueues.waiters,
      slowWatchers: this.#watcherCount - this.#synced.size,
      pendingWatchers: this.#catchUp.pending,
      eventsDelivered: this.#eventsDelivered,
    };
  }

  /** Number of revisions still to deliver, summed over all watchers that are behind. */
  get pendingRevisions(): number {
    let sum = this.#catchUp.pendingRevisions;
    for (const { next } of this.#paused) sum += this.#publishedRevision + 1 - next;
    return sum;
  }

  /**
   * The oldest revision still needed by a watcher that is catching up, or undefined if none is catching up. Paused
   * watchers are ignored.
   *
   * The result is a lower bound: the exact value may be up to WatchLimits.cohortRevisions higher.
   */
  get lowestRevisionNeeded(): number | undefined {
    return this.#catchUp.lowestRevision;
  }

  get neededRevisions(): { readonly revision: number | undefined; readonly pausedRevision: number | undefined } {
    return { revision: this.lowestRevisionNeeded, pausedRevision: this.lowestRevisionPaused };
  }

  /** The earliest revision that paused watchers still need; undefined if there are none. */
  get lowestRevisionPaused(): number | undefined {
    let lowest: number | undefined;
    for (const { next } of this.#paused) lowest = Math.min(next, lowest ?? next);
    return lowest;
  }

  /**
   * Lists up to `count` watchers, beginning with those that are furthest behind. The waiters of one lock count as one
   * watcher.
   */
  listSlowest(count: number): readonly ListedWatcher[] {
    const found = furthestBehind([this.#paused, this.#catchUp.watchers()], count);
    for (const watcher of this.#synced.all()) {
      if (found.length >= count) break;
      found.push(watcher);
    }
    return found.map((watcher) => ({
      key: watcher.key,
      rangeEnd: watcher.rangeEnd,
      behind: this.#publishedRevision - watcher.revision,
      isPaused: this.#paused.has(watcher),
      client: watcher.sink.client,
    }));
  }

  /**
   * Opens a watcher. The sink is never called before this method returns.
   *
   * The caller must ensure that the key range is not empty, that the start revision is a non-negative integer, and that
   * the hub is not full.
   */
  watch(options: WatchOptions, sink: WatchSink): Watcher {
    const { key, rangeEnd, startRevision } = options;
    assert(!this.isFull, () => `cannot have more than ${this.limits.watchersMax} watchers`);
    assert(
      rangeEnd === undefined || rangeEnd === EVERY_KEY_FROM || key < rangeEnd,
      () => 'cannot watch an empty range',
    );
    assert(
      Number.isSafeInteger(startRevision) && startRevision >= 0,
      () => `invalid watch start revision ${startRevision}`,
    );

    const waiter = this.#waitQueues.wait(options, sink);
    if (waiter !== undefined) return waiter;

    const store = this.#source();
    if (this.#watcherCount === 0) {
      // Nothing is published while there are no watchers, so skip ahead to the store's current revision.
      this.#skipTo(store.revision);
      this.#enableEvents(store);
    }

    // A watch without a start revision must skip every applied change, including changes that have not been published
    // yet.
    const next = startRevision === 0 ? Math.max(store.revision, this.#publishedRevision) + 1 : startRevision;
    const watcher = new HubWatcher(this.#watcherDeps, options, next, sink);
    this.#watcherCount++;
    this.#assignToSet(watcher);
    return watcher;
  }

  /**
   * Publishes one command's events. Call this for every command that changed something, before applying the next
   * command.
   *
   * `revision` is the store's revision after the command. `isPartial` means that `events` may omit changes to keys that
   * nobody was watching or that lie in `ranges` (see `deferred` in the type Applied).
   */
  publish(events: readonly StoreEvent[], revision: number, isPartial = false, ranges?: readonly KeyRange[]): void {
    // Hold the history at once, because the next command may be a compaction.
    const from = (this.#publications.at(-1)?.revision ?? this.#publishedRevision) + 1;
    const isDeferred = ranges !== undefined && ranges.length > 0;
    const deferred = isDeferred ? { ranges, history: this.#source().holdHistory(from) } : undefined;
    this.#publications.push({ events, revision, isPartial, deferred });
    if (!this.#isGathering) this.deliver();
  }

  /**
   * Suspends or resumes delivery. While suspended, each watcher pauses before its next event. Afterwards it catches up
   * from the history.
   */
  setSuspended(isSuspended: boolean): void {
    const suspended = this.#suspendedWatchers;
    this.#suspendedWatchers = isSuspended ? (suspended ?? new Set()) : undefined;
    if (!isSuspended) for (const watcher of suspended ?? []) this.#resume(watcher);
  }

  /** Buffers published events until deliver(), so that the events of several commands are delivered together. */
  gather(): void {
    this.#isGathering = true;
  }

  /** Calls the sinks with all published events. */
  deliver(): void {
    this.#isGathering = false;
    if (this.#isPublishing) return;
    this.#isPublishing = true;
    try {
      for (let next = this.#nextPublication(); next !== undefined; next = this.#nextPublication()) {
        this.#deliverPublication(next);
      }
    } finally {
      this.#isPublishing = false;
    }
  }

  /**
   * Call this after a snapshot has replaced the store. Watchers then read the revisions that they missed from the new
   * store's history [B73].
   *
   * - Events that were already read from the old store are still delivered.
   * - All watchers that were up to date catch up together, as one group. This includes watchers with a future start
   *   revision [B80].
   */
  onStoreReplaced(): void {
    assert(!this.#isPublishing && !this.#isPolling, () => 'cannot replace the store from within a sink callback');
    this.deliver();

    const store = this.#source();
    assert(
      store.revision >= this.#publishedRevision,
      () => `the revision went backwards from ${this.#publishedRevision} to ${store.revision}`,
    );

    if (this.#watcherCount > 0) this.#enableEvents(store);
    else store.collectEvents = false;
    this.#catchUp.capHeldHistories();
    if (store.revision === this.#publishedRevision) return;

    const set = this.#synced;
    this.#publishedRevision = store.revision;
    this.#synced = new WatcherSet(this.#publishedRevision + 1, true);
    if (set.size > 0) {
      set.isSynced = false;
      this.#requestTurnUnless(this.#catchUp.hasWork);
      this.#catchUp.enterSet(set);
    }
  }

  /**
   * Lets lagging watchers catch up, and returns true if work remains.
   *
   * `budget` is the approximate number of steps; a step reads one change or calls one sink. Even the smallest budget
   * makes some progress.
   *
   * Catching up is skipped if this method is called from a sink, or between gather() and deliver().
   */
  poll(budget: number): boolean {
    if (this.#isPolling || this.#isPublishing || this.#isGathering) return this.hasWork;
    this.#isPolling = true;
    try {
      this.#waitQueues.poll();
      this.#catchUp.run(budget);
    } finally {
      this.#isPolling = false;
    }
    return this.hasWork;
  }

  #enableEvents(store: StateMachine): void {
    store.collectEvents = true;
    store.eventsMax = this.limits.eventsPerRevisionMax;
    store.deferredKeysMin = this.limits.eventsAtOnceMax;
    store.watchedWithin = (range) => this.#synced.within(range);
  }

  /**
   * Returns the next batch of events to deliver, merging queued batches where possible. A merged batch stays within
   * MERGED_BATCH_BYTES_MAX and within the size limits for catch-up batches.
   *
   * A batch that may omit events (`isPartial`) is never merged.
   */
  #nextPublication(): Publication | undefined {
    const waiting = this.#publications;
    while (waiting[0] !== undefined && waiting[0].revision <= this.#publishedRevision) {
      waiting.shift()?.deferred?.history.reader.release();
    }

    const [first, second] = waiting;
    if (first === undefined || second === undefined || first.isPartial || second.isPartial) return waiting.shift();

    const { changesPerReadMax, bytesPerCallMax } = this.limits;
    const withPrevious = this.#synced.wantsPrevious;
    const events: StoreEvent[] = [];
    let { revision } = first;
    let bytes = 0;
    let joined = 0;

    for (const publication of waiting) {
      for (const { keyValue, previous } of publication.events) {
        bytes += keyValue.key.length + keyValue.value.length;
        if (withPrevious && previous !== undefined) bytes += previous.value.length;
      }
      const changes = events.length + publication.events.length;
      const isFull =
        changes > changesPerReadMax ||
        bytes > bytesPerCallMax ||
        bytes + EVENT_BYTES * changes > MERGED_BATCH_BYTES_MAX;
      if (joined > 0 && (isFull || publication.isPartial)) break;

      // Avoid push(...events): a large deletion could exceed the limit on the number of arguments.
      for (const event of publication.events) events.push(event);
      revision = publication.revision;
      joined += 1;
    }

    waiting.splice(0, joined);
    return { events, revision, isPartial: false, deferred: undefined };
  }

  /**
   * Delivers the events of one or more commands to the up-to-date watchers, then advances those watchers to the last
   * command's revision.
   */
  #deliverPublication({ events, revision, isPartial, deferred }: Publication): void {
    if (this.#watcherCount === 0) {
      deferred?.history.reader.release();
      this.#skipTo(revision);
      return;
    }

    const first = events[0]?.keyValue.modRevision;
    // Check that no revision is skipped, because all watchers would miss its events. The check does not apply if
    // `isPartial` is set: the events of unwatched keys may then have been left out on purpose.
    assert(
      isPartial || first === this.#publishedRevision + 1,
      () => `revisions are not consecutive: published ${first} after ${this.#publishedRevision}`,
    );
    assert(
      isPartial || events.at(-1)?.keyValue.modRevision === revision,
      () => `published events must end at revision ${revision}`,
    );

    let late = this.#syncedBeforePublish.size === 0 ? [] : this.#removeWatchersMissingEvents(revision, isPartial);
    if (deferred !== undefined) {
      // A large deletion has too many events to deliver at once. Its watchers get them later, and all other watchers
      // stay up to date.
      this.#requestTurnUnless(this.#catchUp.hasWork);
      const watchers = this.#synced.removeWatchersOf(deferred.ranges, revision);
      this.#catchUp.addDeferred(watchers, deferred.history, this.#publishedRevision + 1);
    }

    let matches = this.#synced.match(events, this.limits.pairsAtOnceMax);
    if (typeof matches === 'number') {
      // These keys have too many watchers to serve at once, so those watchers catch up from the history.
      late = [...late, ...this.#synced.removeWatchersOf([boundingRange(events)], revision)];
      matches = [];
    }

    // Record the revision as published before calling any sink. If a sink then opens a watcher at this revision, the
    // new watcher reads the revision's events from the history.
    this.#publishedRevision = revision;
    for (const match of matches) {
      for (const watcher of match.group.watchers) this.#deliverMatch(watcher, match, revision);
    }
    this.#synced.position = this.#publishedRevision + 1;
    for (const watcher of late) if (!watcher.isClosed) this.#assignToSet(watcher);
  }

  /**
   * Finds the watchers that could miss events of `revision`, removes them from the synced (up-to-date) set, and returns
   * them. These watchers must catch up from the store's history instead.
   *
   * A command may create events only for the keys that are watched when the command runs (`isPartial`). The events are
   * published later, and a watcher that joined the synced set in between may need the omitted events.
   */
  #removeWatchersMissingEvents(revision: number, isPartial: boolean): readonly HubWatcher[] {
    const late: HubWatcher[] = [];
    for (const [watcher, through] of this.#syncedBeforePublish) {
      if (isPartial && watcher.set === this.#synced && watcher.next <= revision) {
        this.#synced.remove(watcher);
        late.push(watcher);
      }
      if (through <= revision) this.#syncedBeforePublish.delete(watcher);
    }
    return late;
  }

  /** Skips revisions that nobody watches. */
  #skipTo(revision: number): void {
    this.#publishedRevision = Math.max(this.#publishedRevision, revision);
    this.#synced.position = this.#publishedRevision + 1;
  }

  /** Assigns a watcher to the synced set or to a catch-up cohort. The watcher must not already be in a set. */
  #assignToSet(watcher: HubWatcher): void {
    if (watcher.next > this.#publishedRevision) {
      this.#synced.add(watcher);
      const { revision } = this.#source();
      if (watcher.next <= revision) this.#syncedBeforePublish.set(watcher, revision);
      return;
    }
    this.#requestTurnUnless(this.#catchUp.hasWork);
    this.#catchUp.enter(watcher);
  }

  #requestTurnUnless(hadWork: boolean): void {
    if (!hadWork) this.#deps.requestTurn();
  }

  /**
   * Calls a watcher's sink with the undelivered events that pass the watcher's filter.
   *
   * - The watcher's `next` revision is advanced before the call, so no event is repeated, whatever the sink does.
   * - If the sink is full, the watcher is paused. Its events are not buffered, so no buffer can overflow and lose them
   *   [B74].
   */
  #deliverMatch(watcher: HubWatcher, { selection }: GroupEvents, through: number): void {
    if (watcher.next > through) return;
    const events = selection.eventsFor(watcher.filter, watcher.next);
    if (events.length === 0 || !this.#pauseIfFull(watcher, false)) this.#sendEvents(watcher, events, through);
  }

  #sendEvents(watcher: HubWatcher, events: readonly WatchEvent[], through: number): void {
    if (this.#suspendedWatchers !== undefined && events.length > 0) {
      this.#suspendedWatchers.add(watcher);
      this.#pause(watcher);
      return;
    }

    watcher.next = through + 1;
    if (events.length === 0) return;

    this.#eventsDelivered += events.length;
    let wantsMore = true;
    try {
      wantsMore = watcher.sink.events(events, through);
    } catch (error) {
      this.#fail(watcher, error);
    }
    if (!wantsMore) this.#pause(watcher);
  }

  #prepare(watcher: HubWatcher, events: readonly WatchEvent[]): boolean {
    try {
      return watcher.sink.prepare?.(events) === true;
    } catch (error) {
      this.#fail(watcher, error);
      return false;
    }
  }

  /** Returns true if the watcher can take no events: its sink is full or has thrown an error. */
  #pauseIfFull(watcher: HubWatcher, isRetry: boolean): boolean {
    try {
      if (watcher.sink.isFull?.(isRetry) !== true) return false;
      this.#pause(watcher);
    } catch (error) {
      this.#fail(watcher, error);
    }
    return true;
  }

  /** Pauses the watcher at its current position. Does nothing if the watcher is already closed. */
  #pause(watcher: HubWatcher): void {
    if (watcher.set !== undefined) {
      watcher.set.remove(watcher);
      this.#paused.add(watcher);
    }
  }

  /**
   * Notifies a watcher's sink that the watcher has caught up. Does nothing if another watcher's callback has meanwhile
   * paused or closed this watcher.
   */
  #notifyCaughtUp(watcher: HubWatcher): void {
    if (watcher.isBehind) return;
    try {
      watcher.sink.caughtUp?.(watcher.revision);
    } catch (error) {
      this.#fail(watcher, error);
    }
  }

  #endCompacted(watcher: HubWatcher, compactRevision: number): void {
    this.#close(watcher);
    try {
      watcher.sink.compacted(compactRevision);
    } catch (error) {
      this.#fail(watcher, error);
    }
  }

  #resume(watcher: HubWatcher): void {
    if (this.#paused.delete(watcher)) {
      this.#assignToSet(watcher);
      this.#notifyCaughtUp(watcher);
    }
  }

  #close(watcher: HubWatcher): void {
    if (watcher.isClosed) return;
    watcher.isClosed = true;
    this.#paused.delete(watcher);
    this.#suspendedWatchers?.delete(watcher);
    this.#syncedBeforePublish.delete(watcher);
    watcher.set?.remove(watcher);
    this.#catchUp.forget(watcher);
    this.#watcherCount--;
    if (this.#watcherCount === 0) this.#source().collectEvents = false;
  }

  #fail(watcher: HubWatcher, error: unknown): void {
    this.#close(watcher);
    this.#deps.faulted(error);
  }
}

/** Returns the smallest range that contains the keys of all events. `events` must not be empty. */
function boundingRange(events: readonly WatchEvent[]): KeyRange {
  const keys = events.map(({ keyValue }) => keyValue.key);
  const last = keys.reduce((one, other) => (one > other ? one : other));
  return { key: keys.reduce((one, other) => (one < other ? one : other)), rangeEnd: `${last}\0` };
}

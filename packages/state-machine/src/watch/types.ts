/**
 * Options and results of a watch, and the limits of the hub. Watches behave as in etcd:
 * docs/internals/etcd-contract.md.
 */
import type { KeyRange, StoreEvent } from '../model/types.js';

/** Options of a watch. The key range must not be empty. */
export interface WatchOptions extends KeyRange {
  /** First revision to report, past or future. 0 starts at the store's next revision. */
  readonly startRevision: number;
  /**
   * If true, each event includes the key's previous value. If false, an event may still include that value, because
   * events are shared with other watchers.
   */
  readonly previous: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  /**
   * Number of holders that a lock or semaphore allows. If above 0, the watcher gets one event, when the key that was
   * created at `startRevision` becomes a holder.
   */
  readonly holdersMax?: number | undefined;
}

/**
 * One change of one key. Watchers share the event object, so never modify it. `previous` is undefined if the key did
 * not exist or if the preceding revision has been compacted. Values point into the store's memory, so copy any value
 * that you keep.
 */
export type WatchEvent = StoreEvent;

/**
 * Receives a watcher's events. A sink's methods may apply commands, and may open, close or resume watchers. If a method
 * throws, the hub closes that sink's watcher and reports the error to the member. Other watchers are not affected.
 */
export interface WatchSink {
  /**
   * Receives the next batch of events that pass the watcher's filter. Events arrive in order and exactly once, and the
   * events of one revision arrive in the same batch. With this batch, the watcher has received all its events up to and
   * including `revision`.
   *
   * Do not change the array, because it is shared. Watchers with the same events and filter get the same array, one
   * after another. This lets their sinks encode the events only once.
   *
   * Return true to continue, or false to pause the watcher until resume() is called. This batch is not delivered again
   * in either case.
   */
  events(events: readonly WatchEvent[], revision: number): boolean;
  /**
   * Called repeatedly before events() receives a revision with many events, until it returns false. Each call should do
   * about a millisecond of the work for these events, such as encoding them, so that events() does not hold up other
   * requests.
   *
   * The watcher may be closed before events() is called, so keep prepared results in a WeakMap whose key is the array.
   * isFull() is checked only before the first call.
   */
  prepare?(events: readonly WatchEvent[]): boolean;
  /**
   * Called before each events() call. Return true to pause the watcher; events() is then not called.
   *
   * Implement this method if several watchers write to one queue. Without it, each watcher would add one more batch to
   * a queue that is already full.
   *
   * `isRetry` means that a large revision has been read again, because the sink was full the first time. Reading takes
   * many turns, so a busy queue may be full at the end of every reading. Such a queue should take the batch if it has
   * had free space in the meantime.
   */
  isFull?(isRetry: boolean): boolean;
  /**
   * Called when a lagging or paused watcher has caught up to `revision`. Later events are delivered live.
   *
   * The call may happen inside resume(). A watcher that is up to date when it is opened gets no initial call.
   */
  caughtUp?(revision: number): void;
  /**
   * Called when the hub closes the watcher because its next revision cannot be delivered. There are two possible
   * causes:
   * - The revision has been compacted.
   * - The revision has too many events to fit in memory.
   *
   * The client must then read its keys again. A new watch can start at `compactRevision` or later.
   */
  compacted(compactRevision: number): void;
  /** The client that receives the events, for lists of watchers. @internal */
  readonly client?: WatchClient | undefined;
}

/** @internal */
export interface WatchClient {
  readonly address: string | undefined;
  readonly user: string | undefined;
}

export interface Watcher {
  /**
   * True if the watcher has reached its start revision and receives events live. Send a progress notification only if
   * this is true.
   *
   * A progress notification for a whole watch stream must not carry the store's revision. Use the lowest `revision`
   * among the stream's watchers.
   */
  readonly isSynced: boolean;
  /** Whether the watcher is catching up or paused. WatchSink.caughtUp() is called once it has caught up. */
  readonly isBehind: boolean;
  /** The last revision whose events have all been delivered. Accurate even in the middle of a delivery. */
  readonly revision: number;
  /** Resumes the watcher if it is paused. */
  resume(): void;
  /** Ends the watcher. A second call does nothing. */
  close(): void;
}

/** The callbacks that the hub needs from its member. */
export interface WatchHubDependencies {
  /**
   * Asks the member's main loop to call poll() soon, because watchers need to catch up. This callback may run inside
   * any method of the hub or of a watcher.
   */
  requestTurn(): void;
  /** Reports an error that a sink has thrown. */
  faulted(error: unknown): void;
}

export interface WatchLimits {
  /** Maximum number of watchers. Each takes 0.6 KB, or 0.2 KB if it shares its key range with other watchers. */
  readonly watchersMax: number;
  /**
   * Soft limit on the number of changes in one read of the history. The limit is exceeded only to finish a revision.
   * With 200, other requests wait less during a large revocation, but the watchers fall behind under load.
   */
  readonly changesPerReadMax: number;
  /** A revision with more events than this is delivered over several turns (large-revision.ts). */
  readonly eventsAtOnceMax: number;
  /**
   * Maximum number of (event, watched range) pairs to match without yielding, in addition to one pair for each range.
   * Thousands of ranges may overlap, so the number of events does not bound this work or its memory.
   */
  readonly pairsAtOnceMax: number;
  /**
   * Maximum number of events kept in memory for one revision. If a revision has more events, the watchers whose events
   * do not fit are closed: see WatchSink.compacted().
   */
  readonly eventsPerRevisionMax: number;
  /**
   * Soft limit on the bytes of keys and values per sink call during catch-up. The limit is exceeded only to finish a
   * revision.
   */
  readonly bytesPerCallMax: number;
  /**
   * Number of steps that one group of lagging watchers may take before the next group is served. A step reads one
   * change, calls one sink or moves one watcher to another group.
   */
  readonly sliceSteps: number;
  /**
   * Lagging watchers can catch up as one group (a cohort) if their positions differ by less than this many revisions. A
   * larger difference is allowed for watchers that lag far behind: see catch-up.ts.
   */
  readonly cohortRevisions: number;
}

export const WATCH_LIMITS: WatchLimits = {
  watchersMax: 1_000_000,
  changesPerReadMax: 1_000,
  eventsAtOnceMax: 1_000,
  pairsAtOnceMax: 100_000,
  eventsPerRevisionMax: Number.MAX_SAFE_INTEGER,
  bytesPerCallMax: 1024 * 1024,
  sliceSteps: 2_000,
  cohortRevisions: 1_024,
};

export interface WatchStats {
  readonly watchers: number;
  /** Number of watchers that are catching up or paused. */
  readonly slowWatchers: number;
  /** Number of watchers that wait for poll(). */
  readonly pendingWatchers: number;
  /** Number of events delivered, counted once per watcher. */
  readonly eventsDelivered: number;
}

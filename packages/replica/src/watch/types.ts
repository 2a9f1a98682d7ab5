/** Options and results of a watch, and the limits of the hub. Watches behave as in etcd: docs/etcd-contract.md. */
import type { KeyRange, StoreEvent } from '../store/index.js';

/** Options of a watch. The key range must not be empty. */
export interface WatchOptions extends KeyRange {
  /** First revision to report, past or future. 0 starts at the store's next revision. */
  readonly startRevision: number;
  /** Whether events must include the key's previous value. Watchers share events, so the value may be present even if this is false. */
  readonly previous: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

/**
 * One change of one key. Watchers share the event object, so never modify it. `previous` is undefined if the key did not exist or if the
 * preceding revision has been compacted. Values point into the store's memory, so copy any value that you keep.
 */
export type WatchEvent = StoreEvent;

/**
 * Receives a watcher's events. It may open, close and resume watchers and apply commands from within its methods. If it throws, its watcher
 * is closed and the error is reported to the hub's owner; other watchers are not affected.
 */
export interface WatchSink {
  /**
   * Receives the events that pass the watcher's filter, in order and exactly once. A revision is never split across calls. After this
   * call, every event up to `revision` has been delivered.
   *
   * Never change the array. All watchers with the same events and filter receive the same array, one after another, so its encoding can be
   * reused.
   *
   * Return false to pause the watcher until resume(). The events of this call still count as received.
   */
  events(events: readonly WatchEvent[], revision: number): boolean;
  /**
   * Backpressure check before each events() call. Returning true pauses the watcher without delivering the events. Sinks that share a queue
   * need this check; otherwise each of them would add a batch to a queue that is already full.
   */
  isFull?(): boolean;
  /**
   * Called when a lagging or paused watcher has caught up to `revision`. Later events are delivered live. May be called from
   * within resume(). Not called for a watcher that starts synced.
   */
  caughtUp?(revision: number): void;
  /** Called when the watcher is closed because the next revision that it needs has been compacted. */
  compacted(compactRevision: number): void;
}

export interface Watcher {
  /**
   * Whether the watcher has reached its start revision and receives events live. Send a progress notification only if this is true, and
   * report the lowest `revision` among the stream's watchers, not the store's revision.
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

/** The owner of the hub. */
export interface WatchHubOwner {
  /** Asks the owner to call poll() soon, because there is new work. Any method of the hub or of a watcher may call this. */
  requestTurn(): void;
  /** Reports an error that a sink has thrown. */
  faulted(error: unknown): void;
}

export interface WatchLimits {
  /** Maximum number of watchers. Each takes 0.6 KB, or 0.2 KB if it shares its key range with other watchers. */
  readonly watchersMax: number;
  /** Soft limit on the number of changes in one read of the history. The limit is exceeded only to finish a revision. */
  readonly changesPerReadMax: number;
  /** Soft limit on the bytes of keys and values per sink call during catch-up. The limit is exceeded only to finish a revision. */
  readonly bytesPerCallMax: number;
  /**
   * Steps of catch-up work that one cohort gets before the next is served. Reading a change, calling a sink or moving a watcher is one
   * step.
   */
  readonly sliceSteps: number;
  /**
   * Distance in revisions within which lagging watchers catch up together as a cohort. The distance grows for watchers that are far
   * behind: see catch-up.ts.
   */
  readonly cohortRevisions: number;
}

export const WATCH_LIMITS: WatchLimits = {
  watchersMax: 1_000_000,
  changesPerReadMax: 1_000,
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

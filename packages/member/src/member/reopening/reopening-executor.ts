/**
 * The executor of a member that is replaced within its process (reopening-member.ts). During the repair, requests wait
 * and watches pause, as they do while a cluster elects a leader.
 */

import { StoreError } from '@quorate/api';
import { clearTimer, nodePlatform, realSetTimeout } from '@quorate/io/node';
import {
  type Behind,
  type Failure,
  failure,
  type HistoryRoom,
  type LongListener,
  type Result,
  stopping,
} from '@quorate/replica';
import {
  type Command,
  decodeCommand,
  type ErrorResponse,
  encodeCommand,
  type Response,
  type StoreHash,
  type Watcher,
  type WatchOptions,
  type WatchSink,
} from '@quorate/state-machine';
import type { LiveOptions } from '../arguments/live-options.js';
import { type Consistency, type ExecutorHeader, type StateSnapshot, type StoreRights } from '../interface/api.js';
import { ForwardingExecutor } from '../interface/forwarding-executor.js';
import type { Reports } from '../reports/reports.js';
import type { LongWaiter, ServedExecutor, ServedStore } from '../user-executor.js';
import { ReopeningWatcher } from './reopening-watcher.js';

/** Maximum number of requests that wait for a repair. */
const WAITING_MAX = 10_000;
const BUSY = failure('busy', 'rejected', 'too many requests are waiting for this member to be repaired');
const REPAIR_TIMED_OUT = failure('timeout', 'rejected', 'this member is being repaired');

export interface ReopeningExecutorOptions {
  readonly requestTimeoutMs: number;
  /** Receives errors thrown by callbacks. */
  readonly faulted: (error: unknown) => void;
}

/** A member without peers needs no repair, and one that has this executor closes the inner member with its defaults. */
type LoneMemberOnly = 'bucketWait' | 'lastUploadMs';

/** The `Record` makes the compiler ask for each new method of a member's executor. */
export class ReopeningExecutor
  extends ForwardingExecutor
  implements Record<Exclude<keyof ServedExecutor, 'user' | 'awaitsRepair' | LoneMemberOnly>, unknown>, ServedExecutor
{
  readonly header: ExecutorHeader;
  readonly #options: ReopeningExecutorOptions;
  #executor: ServedExecutor;
  /** The requests that wait, or undefined unless a repair is under way or has failed. */
  #waiting: Set<() => void> | undefined;
  /** The revision that the member had reached when the repair began. */
  #lastRevision = 0;
  /** The changes of configure(), which the next member gets too. */
  #configured: LiveOptions | undefined;
  readonly #watchers = new Set<ReopeningWatcher>();
  readonly #leaderListeners = new Set<(leaderId: number) => void>();
  /** Undefined once the member has stopped for good. */
  #stopListeners: Set<() => void> | undefined = new Set();
  #repairError: Error | undefined;

  constructor(executor: ServedExecutor, options: ReopeningExecutorOptions) {
    super(() => this.#executor);
    this.#options = options;
    this.#executor = executor;

    const currentHeader = (): ExecutorHeader => this.#executor.header;
    this.header = {
      clusterId: executor.header.clusterId,
      get memberId(): number {
        return currentHeader().memberId;
      },
      get revision(): number {
        return currentHeader().revision;
      },
      get raftTerm(): number {
        return currentHeader().raftTerm;
      },
    };

    this.switchTo(executor);
  }

  get fileLoss(): Error | undefined {
    return this.#executor.fileLoss;
  }

  get haltError(): Error | undefined {
    return this.#executor.haltError ?? this.#repairError;
  }

  /** Switches to a new member. Requests go on waiting until resume(). */
  switchTo(executor: ServedExecutor): void {
    this.#executor = executor;
    if (this.#configured !== undefined) executor.configure?.(this.#configured);
    executor.onLeaderChange((leaderId) => this.#notifyLeaderChange(leaderId));
    executor.onStop(() => (executor.awaitsRepair === true ? this.#pause() : this.stop()));
  }

  /** Ends the repair. The new member must have caught up, or reads would go back in time. */
  resume(): void {
    if (this.#waiting === undefined || this.#stopListeners === undefined) return;
    for (const watcher of this.#watchers) this.#callSafely(() => watcher.attach(this.#executor));
    const waiting = this.#waiting;
    this.#waiting = undefined;
    for (const release of waiting) this.#callSafely(release);
  }

  /** Fails the waiting requests and notifies the stop listeners, because the member has stopped for good. */
  stop(repairError?: Error): void {
    this.#repairError = repairError;
    const listeners = this.#stopListeners ?? [];
    this.#stopListeners = undefined;
    for (const release of this.#waiting ?? []) this.#callSafely(release);
    this.#waiting?.clear();
    for (const listener of listeners) this.#callSafely(listener);
  }

  execute(command: Command, done: (result: Result<Response>) => void, long?: LongListener): void {
    if (this.#waiting === undefined) {
      this.#executor.execute(command, done, long);
      return;
    }
    // The caller may reuse the command's buffers.
    const copy = decodeCommand(nodePlatform, encodeCommand(nodePlatform, command));
    this.#wait(() => this.execute(copy, done, long), done);
  }

  put(command: Uint8Array, waiter: LongWaiter): void {
    if (this.#waiting === undefined) this.#executor.put(command, waiter);
    else this.#putLater(command, waiter);
  }

  read(consistency: Consistency, done: (result: Result<undefined>) => void): void {
    if (this.#waiting === undefined) this.#executor.read(consistency, done);
    else this.#readLater(consistency, done);
  }

  hash(revision: number, done: (result: Result<StoreHash | ErrorResponse>) => void): void {
    if (this.#waiting === undefined) this.#executor.hash(revision, done);
    else this.#wait(() => this.hash(revision, done), done);
  }

  watch(options: WatchOptions, sink: WatchSink): Watcher {
    const watcher = new ReopeningWatcher(options, sink, this.#watchers);
    if (this.#waiting === undefined) watcher.attach(this.#executor);
    else watcher.detach(this.#lastRevision);
    this.#watchers.add(watcher);
    return watcher;
  }

  configure(changes: LiveOptions): void {
    this.#executor.configure?.(changes);
    this.#configured = { ...this.#configured, ...changes };
  }

  snapshot(encode?: Parameters<ServedExecutor['snapshot']>[0]): StateSnapshot {
    if (this.#waiting !== undefined) throw new StoreError('busy', 'rejected', REPAIR_TIMED_OUT.message);
    return this.#executor.snapshot(encode);
  }

  get behind(): Behind | undefined {
    return this.#waiting === undefined ? this.#executor.behind : 'joining';
  }

  get hasPeers(): boolean | undefined {
    return this.#executor.hasPeers;
  }

  get reports(): Reports | undefined {
    return this.#executor.reports;
  }

  store(): ServedStore {
    return this.#executor.store();
  }

  rights(): StoreRights {
    return this.#executor.rights();
  }

  historyRoomOf(revision: number): HistoryRoom | undefined {
    return this.#executor.historyRoomOf?.(revision);
  }

  onLeaderChange(listener: (leaderId: number) => void): () => void {
    this.#leaderListeners.add(listener);
    return () => this.#leaderListeners.delete(listener);
  }

  onStop(listener: () => void): () => void {
    if (this.#stopListeners === undefined) listener();
    else this.#stopListeners.add(listener);
    return () => this.#stopListeners?.delete(listener);
  }

  /**
   * A listener that is added during a repair is never called. If the new member is quarantined, it still holds its
   * watch events back.
   */
  onQuarantine(listener: () => void): () => void {
    return (this.#waiting === undefined ? this.#executor.onQuarantine?.(listener) : undefined) ?? ((): void => {});
  }

  #pause(): void {
    if (this.#waiting !== undefined || this.#stopListeners === undefined) return;
    this.#waiting = new Set();
    this.#lastRevision = this.#executor.header.revision;
    for (const watcher of this.#watchers) watcher.detach();
    this.#notifyLeaderChange(0);
  }

  // These two are methods of their own, because a closure would cost put() and read() an allocation at every call.
  #putLater(command: Uint8Array, waiter: LongWaiter): void {
    this.#wait(
      () => this.put(command, waiter),
      (refusal) => waiter.done(refusal),
    );
  }

  #readLater(consistency: Consistency, done: (result: Result<undefined>) => void): void {
    this.#wait(() => this.read(consistency, done), done);
  }

  #wait(retry: () => void, refuse: (refusal: Failure) => void): void {
    const waiting = this.#waiting as Set<() => void>;
    if (this.#stopListeners === undefined || waiting.size >= WAITING_MAX) {
      refuse(this.#stopListeners === undefined ? stopping : BUSY);
      return;
    }

    const timer = realSetTimeout(() => {
      waiting.delete(release);
      this.#callSafely(() => refuse(REPAIR_TIMED_OUT));
    }, this.#options.requestTimeoutMs);
    const release = (): void => {
      clearTimer(timer);
      retry();
    };
    waiting.add(release);
  }

  #notifyLeaderChange(leaderId: number): void {
    for (const listener of this.#leaderListeners) this.#callSafely(() => listener(leaderId));
  }

  #callSafely(callback: () => void): void {
    try {
      callback();
    } catch (error) {
      this.#options.faulted(error);
    }
  }
}

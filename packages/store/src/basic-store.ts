/** The primitives that recipes are built on: keys and values, leases, watches and transactions. */

import { onAbort } from '@quorate/runtime/on-abort';
import type { Selecting } from './arguments/selection.js';
import { checks } from './arguments/store-checks.js';
import type { Backend } from './backend/backend.js';
import { instrumentBackend } from './backend/instrumented-backend.js';
import { type Clock, pause } from './common/clock.js';
import { linkSignals } from './common/signals.js';
import { Kv } from './kv/kv.js';
import { Txn } from './kv/txn.js';
import { StoreWatch, type WatchOptions } from './kv/watches.js';
import { Leases } from './leases/leases.js';
import { Writes } from './writes/writes.js';

/** Longest time in milliseconds that close() waits for running jobs, unless it is given a timeout. */
export const DRAIN_TIMEOUT_MS = 30_000;
/** Longest time in milliseconds that close() then waits for other work in the background, such as releasing locks. */
const CLEANUP_TIMEOUT_MS = 2_000;
/** Share of a given timeout after which locks are released although jobs still run. */
const DRAINING_SHARE = 0.9;
/**
 * Microtasks for which close() lets a library pass its calls to an adapter. Keyv does so only after some awaits. A
 * timer would never fire in a paused test store.
 */
const LIBRARY_MICROTASKS = 100;

export interface CloseOptions {
  /**
   * Longest wait for running jobs and for the release of locks, in milliseconds. Default: 30,000 for jobs, then 2,000
   * for the rest.
   */
  readonly timeoutMs?: number | undefined;
}

const checkTimeout = checks.optional(checks.milliseconds(0));

export class BasicStore {
  /** Reads and writes keys. */
  readonly kv: Kv;
  /** Grants and revokes leases. A key that is attached to a lease is deleted when the lease ends. */
  readonly leases: Leases;
  /** The clock that recipes use. In a `testStore`, the test advances it. */
  readonly clock: Clock;
  /** Name that identifies this process to other processes: host name and process ID. */
  readonly processName: string;
  /** The deadline in milliseconds of a call that has none of its own. A getter would fail in a Proxy. @internal */
  readonly defaultDeadlineMs: number;
  /** Callbacks with which close() waits for the adapters' writes. A method would fail in a Proxy. @internal */
  readonly flushes: Set<() => Promise<void>> = new Set();
  /** Each running schedule's functions, by name. A process's shared stores of a directory have one map. @internal */
  runningSchedules: Map<string, readonly unknown[]> = new Map();
  readonly #backend: Backend;
  readonly #writes: Writes;
  readonly #draining = new AbortController();
  readonly #closing = new AbortController();
  #runningJobs = 0;
  /** Aborted when the last running job ends after close() was called. */
  readonly #drained = new AbortController();
  #shutdown: Promise<void> | undefined;
  /** Background tasks. They stop on their own once `closing` is aborted. */
  readonly #tasks = new Set<Promise<unknown>>();
  /** Callbacks that release the locks acquired without a `work` callback. close() runs these callbacks. */
  readonly #closeHooks = new Set<() => Promise<void>>();

  constructor(given: Backend) {
    const backend = instrumentBackend(given);
    this.#backend = backend;
    this.leases = new Leases(backend.leases);
    this.#writes = new Writes(backend, this.leases);
    this.kv = new Kv(backend, this.#writes);
    this.clock = backend.clock;
    this.processName = backend.name;
    this.defaultDeadlineMs = backend.callTimeoutMs ?? Infinity;
    onAbort(backend.closed, () => {
      for (const stage of [this.#draining, this.#drained, this.#closing]) stage.abort(backend.closed.reason);
    });
  }

  /** Gives recipes the store's internal sender of writes with `fence` and `once`. @internal */
  static writesOf(store: BasicStore): Writes {
    return store.#writes;
  }

  /** Gives recipes the backend, for requests that the public API lacks. @internal */
  static backendOf(store: BasicStore): Backend {
    return store.#backend;
  }

  /** Aborted when close() is called or the store stops on its own. No job may start then. @internal */
  get draining(): AbortSignal {
    return this.#draining.signal;
  }

  /**
   * Registers a running job, and returns its result. close() keeps the whole store usable until the job ends. @internal
   */
  async running<Result>(job: Promise<Result>): Promise<Result> {
    this.#runningJobs += 1;
    try {
      return await job;
    } finally {
      this.#runningJobs -= 1;
      if (this.#runningJobs === 0 && this.#draining.signal.aborted) this.#drained.abort();
    }
  }

  /** Aborted after `draining`, once no job runs. Background tasks must then end. @internal */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** A signal that is aborted once the store accepts no more calls. @internal */
  get closed(): AbortSignal {
    return this.#backend.closed;
  }

  /** The error of a member that has stopped by itself. @internal */
  get stopError(): Error | undefined {
    return this.#backend.stopError?.();
  }

  /** Call this when a long-running call ends. An abort of one of `signals` means that the caller asked. @internal */
  throwIfStopped(...signals: readonly (AbortSignal | undefined)[]): void {
    const error = this.stopError;
    if (error !== undefined && !signals.some((signal) => signal?.aborted)) throw error;
  }

  /**
   * Registers `work` as a background task that close() waits for, and returns `work`. The task must stop once the
   * `closing` signal is aborted.
   * @internal
   */
  task<Result>(work: Promise<Result>): Promise<Result> {
    const settled = work.then(
      () => {},
      () => {},
    );
    this.#tasks.add(settled);
    void settled.then(() => this.#tasks.delete(settled));
    return work;
  }

  /** Registers a cleanup callback for close() to run. Returns a function that unregisters it. @internal */
  hold(release: () => Promise<void>): () => void {
    this.#closeHooks.add(release);
    return () => void this.#closeHooks.delete(release);
  }

  /**
   * Lets running jobs finish, then stops background tasks and releases locks, so that other processes need not wait for
   * the leases to expire. A second call waits for the first.
   */
  protected async leave(reason: unknown, timeoutMs?: number): Promise<void> {
    const checked = checkTimeout('timeoutMs', timeoutMs);
    if (!this.#draining.signal.aborted) {
      // The promise is stored before the abort, because a listener may call close() too.
      this.#shutdown = this.#drainAndRelease(reason, checked);
      this.#draining.abort(reason);
    }
    await this.#shutdown;
  }

  async #drainAndRelease(reason: unknown, timeoutMs: number | undefined): Promise<void> {
    const begunMs = this.clock.nowMs();
    // A handler that calls close() before its first `await` is not yet registered as running.
    await Promise.resolve();
    if (this.#runningJobs > 0) {
      await pause(
        this.clock,
        timeoutMs === undefined ? DRAIN_TIMEOUT_MS : DRAINING_SHARE * timeoutMs,
        this.#drained.signal,
      );
    }

    this.#closing.abort(reason);
    const done = linkSignals(this.#backend.closed);
    const all = Promise.allSettled([...this.#tasks, ...Array.from(this.#closeHooks, (release) => release())]);
    const waitMs = timeoutMs === undefined ? CLEANUP_TIMEOUT_MS : Math.max(0, begunMs + timeoutMs - this.clock.nowMs());
    const timeout = pause(this.clock, waitMs, done.signal);
    await Promise.race([all, timeout]);

    for (let turn = 0; turn < LIBRARY_MICROTASKS; turn += 1) await Promise.resolve();
    await Promise.race([this.flushWrites(), timeout]);
    done.abort();
    done.end();
  }

  /** Waits for the writes that have reached the adapters so far. @internal */
  protected async flushWrites(): Promise<void> {
    await Promise.allSettled(Array.from(this.flushes, (flush) => flush()));
  }

  /** Returns a random number in [0, 1), like Math.random(). Seeded in a `testStore`. */
  random(): number {
    return this.#backend.random();
  }

  /**
   * Reports changes: `for await (const event of store.watch({ prefix: 'jobs/' }))`. Without options it watches every
   * key. The watch has every write that you begin at this store after this call, even before you iterate it.
   */
  watch<Given extends Selecting<Given, WatchOptions>>(options?: Given): StoreWatch {
    return new StoreWatch(this.#backend, options);
  }

  /** Starts building a transaction. Call commit() to send it. */
  txn(): Txn {
    return new Txn(this.#writes);
  }
}

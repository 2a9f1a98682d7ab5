/** The primitives that recipes are built on: keys and values, leases, watches and transactions. */
import type { Selecting } from '../arguments/selection.js';
import { type Clock, pause } from '../common/clock.js';
import { linked, onAbort } from '../common/signals.js';
import type { Backend } from './backend.js';
import { withClosedErrors } from './closed.js';
import { Kv } from './kv.js';
import { Leases } from './leases.js';
import { Txn } from './txn.js';
import { StoreWatch, type StoreWatchOptions } from './watches.js';
import { Writes } from './writes.js';

/** Longest time that close() waits for work in the background, in milliseconds. */
const LEAVING_MS = 2_000;

export class BasicStore {
  /** Reads and writes keys. */
  readonly kv: Kv;
  /** Grants and revokes leases. A key that is attached to a lease is deleted when the lease ends. */
  readonly leases: Leases;
  /** The clock that recipes use. In a `testStore`, the test advances it. */
  readonly clock: Clock;
  /** Name that identifies this process to other processes: host name and process ID. */
  readonly processName: string;
  readonly #backend: Backend;
  readonly #writes: Writes;
  readonly #closing = new AbortController();
  /** Background tasks. They stop on their own once `closing` is aborted. */
  readonly #tasks = new Set<Promise<unknown>>();
  /** Callbacks that release the locks acquired without a `work` callback. close() runs these callbacks. */
  readonly #held = new Set<() => Promise<void>>();

  /** Subclasses can pass `kvOf` to supply an extended `kv`. */
  constructor(given: Backend, kvOf: (backend: Backend, writes: Writes) => Kv = (...parts) => new Kv(...parts)) {
    const backend = withClosedErrors(given);
    this.#backend = backend;
    this.leases = new Leases(backend.leases);
    this.#writes = new Writes(backend, this.leases);
    this.kv = kvOf(backend, this.#writes);
    this.clock = backend.clock;
    this.processName = backend.name;
    onAbort(backend.closed, () => this.#closing.abort(backend.closed.reason));
  }

  /** Gives recipes the store's guarded writes, which are no part of a store's own interface. @internal */
  static writesOf(store: BasicStore): Writes {
    return store.#writes;
  }

  /** Aborted when close() is called or the store stops on its own. Background tasks must then end. @internal */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** A signal that is aborted once the store accepts no more calls. @internal */
  get closed(): AbortSignal {
    return this.#backend.closed;
  }

  /**
   * Registers `work` as a background task that close() waits for, and returns `work`. The task must stop once the `closing` signal is
   * aborted.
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
    this.#held.add(release);
    return () => void this.#held.delete(release);
  }

  /**
   * Stops background tasks and releases locks, so that other processes need not wait for the leases to expire. `waitMs` limits how long
   * this may take.
   */
  protected async leave(reason: unknown, waitMs: number = LEAVING_MS): Promise<void> {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort(reason);
    const done = linked();
    const all = Promise.allSettled([...this.#tasks, ...Array.from(this.#held, (release) => release())]);
    await Promise.race([all.finally(() => done.abort()), pause(this.clock, waitMs, done.signal)]);
  }

  /** Returns a random number in [0, 1), like Math.random(). Seeded in a `testStore`. */
  random(): number {
    return this.#backend.random();
  }

  /**
   * Reports changes: `for await (const event of store.watch({ prefix: 'jobs/' }))`. Without options it watches every key. The watch starts
   * when you iterate it.
   */
  watch<Given extends Selecting<Given, StoreWatchOptions>>(options?: Given): StoreWatch {
    return new StoreWatch(this.#backend, options);
  }

  /** Starts building a transaction. Call commit() to send it. */
  txn(): Txn {
    return new Txn(this.#writes);
  }
}

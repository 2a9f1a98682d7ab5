/**
 * In-memory stores for tests: `import { testStore } from 'quorate/testing'`.
 *
 * Commands behave as in a real store, but the test controls the clock, so it never has to wait for leases, delays or
 * schedules.
 */
import { type CloseOptions, STORE_CLOSED, Store } from '@quorate/api';
import { type MovableClock, type TestNetwork, TestProcess } from './embedded/test-process.js';
import { type TestStoreOptions, type TestWorld, testWorld } from './embedded/test-world.js';

export { StoreError } from '@quorate/api';
export * from '@quorate/api/store-types';
export type { MovableClock, TestNetwork } from './embedded/test-process.js';
export type { TestStoreOptions } from './embedded/test-world.js';

/** A store in memory with a clock that the test moves: `await store.clock.advance(60_000)`. */
export class TestStore extends Store {
  declare readonly clock: MovableClock;
  readonly #shared: TestWorld;
  readonly #process: TestProcess;

  /** Call testStore() instead of this constructor. */
  constructor(shared: TestWorld, network: TestNetwork) {
    shared.processes += 1;
    const name = `process-${shared.processes}`;
    const { member, clock, random, hasQuota } = shared;
    const process = new TestProcess(member, clock, { random, network, name, hasQuota });
    super(process);
    this.#shared = shared;
    this.#process = process;
  }

  /** Returns a new simulated process that shares this store's data and, by default, its network settings. */
  another(network: TestNetwork = this.#shared.network): TestStore {
    return new TestStore(this.#shared, network);
  }

  /**
   * Pauses this process until resume(), like a long garbage collection. Time keeps passing, but timers and responses
   * are held back.
   */
  pause(): void {
    this.#process.pause();
  }

  /** Ends a pause(). */
  resume(): void {
    this.#process.resume();
  }

  /** Kills this simulated process, like `kill -9`. Its calls get no response, and its leases end. */
  crash(): void {
    this.#process.crash();
    if (this.draining.aborted) void this.#cutCloseShort();
  }

  /** Makes the clock wait for a handler and for the record of its result. @internal */
  override running<Result>(job: Promise<Result>): Promise<Result> {
    const { handlers, awaitHandlers, clock } = this.#shared;
    const running = super.running(job);
    const forget = (): void => void handlers?.delete(job);
    handlers?.set(job, this.#process);
    running.then(forget, forget);
    return awaitHandlers === true ? running.finally(() => clock.noteActivity()) : running;
  }

  /** A paused or crashed process gets no responses and fires no timers, so its wait would never end. @internal */
  protected override async flushWrites(): Promise<void> {
    if (this.#process.isRunning) await super.flushWrites();
  }

  /** Shuts this simulated process down gracefully. The data remains available to the other processes. */
  override async close(options?: CloseOptions): Promise<void> {
    if (this.#process.hasCrashed) void this.#cutCloseShort();
    await this.leave(STORE_CLOSED, options?.timeoutMs ?? CLOSE_TIMEOUT_MS);
    this.#process.end();
  }

  /**
   * A crashed process gets no responses and fires no timers, so close() would wait for its calls and jobs for ever. The
   * waiters of locks must see the shutdown first, or the end would reject calls that should never settle.
   */
  async #cutCloseShort(): Promise<void> {
    for (let turn = 0; turn < SHUTDOWN_MICROTASKS; turn += 1) await Promise.resolve();
    this.#process.end();
  }
}

/**
 * Maximum time that close() waits for background work, in milliseconds. A test need not advance the clock for this
 * wait, because the test clock skips such short waits automatically.
 */
const CLOSE_TIMEOUT_MS = 100;
/** More microtasks than a shutdown needs to reach every waiter. A test's fake timers would hold back a timer. */
const SHUTDOWN_MICROTASKS = 100;

/** Returns a new, empty store in memory. */
export function testStore(options?: TestStoreOptions): TestStore {
  const shared = testWorld(options);
  return new TestStore(shared, shared.network);
}

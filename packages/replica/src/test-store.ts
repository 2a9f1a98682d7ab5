/**
 * In-memory stores for tests: `import { testStore } from 'quorate/testing'`.
 *
 * Commands behave as in a real store, but the test controls the clock, so it never has to wait for leases, delays or schedules.
 */
import { STORE_CLOSED, Store } from '@quorate/recipes';
import type { Member } from './api/api.js';
import { TestClock } from './embedded/test-clock.js';
import { type MovableClock, type ProcessClock, type TestNetwork, TestProcess } from './embedded/test-process.js';
import { Standalone } from './member/standalone.js';

export type { MovableClock, TestNetwork } from './embedded/test-process.js';

export interface TestStoreOptions extends TestNetwork {
  /** Seed for all random choices. Default: 1. */
  readonly seed?: number;
  /** Date at which the clock starts. Default: the first moment of 2030 in UTC. */
  readonly startDate?: Date;
}

interface Shared {
  readonly member: Pick<Member, 'door'>;
  readonly clock: ProcessClock;
  readonly random: () => number;
  readonly network: TestNetwork;
  /** Number of simulated processes created so far. */
  processes: number;
}

/** A store in memory with a clock that the test moves: `await store.clock.advance(60_000)`. */
export class TestStore extends Store {
  declare readonly clock: MovableClock;
  readonly #shared: Shared;
  readonly #process: TestProcess;

  /** Call testStore() instead of this constructor. */
  constructor(shared: Shared, network: TestNetwork) {
    shared.processes += 1;
    const name = `process-${shared.processes}`;
    const process = new TestProcess(shared.member, shared.clock, { random: shared.random, network, name });
    super(process);
    this.#shared = shared;
    this.#process = process;
  }

  /** Returns a new simulated process that shares this store's data and, by default, its network settings. */
  another(network: TestNetwork = this.#shared.network): TestStore {
    return new TestStore(this.#shared, network);
  }

  /** Pauses this process until resume(), like a long garbage collection. Time keeps passing, but timers and responses are held back. */
  pause(): void {
    this.#process.pause();
  }

  resume(): void {
    this.#process.resume();
  }

  /** Kills this simulated process, like `kill -9`. Its calls get no response, and its leases end. */
  crash(): void {
    this.#process.crash();
  }

  /** Shuts this simulated process down gracefully. The data remains available to the other processes. */
  override async close(): Promise<void> {
    await this.leave(STORE_CLOSED, LEAVING_MS);
    this.#process.end();
  }
}

/**
 * Maximum time that close() waits for background work, in milliseconds. A test need not advance the clock for this wait, because the test
 * clock skips such short waits automatically.
 */
const LEAVING_MS = 100;
const START_DATE_MS = Date.UTC(2030, 0, 1);

export function testStore({ seed = 1, startDate, ...network }: TestStoreOptions = {}): TestStore {
  // Scheduled jobs load '@quorate/recipes/times' with a dynamic import. Start that import now, and keep the test clock from advancing until
  // the import has finished.
  const loaded = import('@quorate/recipes/times');
  const clock: TestClock = new TestClock(startDate?.getTime() ?? START_DATE_MS, loaded, {
    nextMs: () => member.store().nextLeaseDeadline() ?? Infinity,
    expire: () => member.expire(),
  });
  const member = new Standalone('test', '', rethrow, () => clock.nowMs());
  return new TestStore({ member, clock, random: randomFrom(seed), network, processes: 0 }, network);
}

function rethrow(error: unknown): never {
  throw error;
}

/** Returns a seeded generator of numbers in [0, 1): a linear congruential generator with Knuth's constants. */
function randomFrom(seed: number): () => number {
  let state = BigInt.asUintN(64, BigInt(Math.trunc(seed)) * 0x9e3779b97f4a7c15n + 1n);
  return () => {
    state = BigInt.asUintN(64, state * 6364136223846793005n + 1442695040888963407n);
    // Use the upper bits, because the lower bits of a linear congruential generator are less random.
    return Number(state >> 11n) / 2 ** 53;
  };
}

/**
 * The parts that all simulated processes of a test store share: a member in memory, a clock and a source of random
 * numbers.
 */
import { checks } from '@quorate/store/arguments';
import type { Member } from '../member/interface/api.js';
import { Standalone } from '../member/standalone.js';
import { TestQuota } from '../member/test-quota.js';
import { TestClock, type TimedStore } from './test-clock.js';
import type { ActivityClock, TestNetwork, TestProcess } from './test-process.js';

export interface TestStoreOptions extends TestNetwork {
  /** Seed for all random choices. Default: 1. */
  readonly seed?: number | undefined;
  /** Date at which the clock starts. Default: the first moment of 2030 in UTC. */
  readonly startDate?: Date | undefined;
  /**
   * Whether the clock waits for the handlers of jobs and schedules, so that they can do real I/O. While a handler runs,
   * the clock is no faster than real time, and advance() does not resolve. Default: false.
   */
  readonly awaitHandlers?: boolean | undefined;
  /**
   * Size in bytes at which the store is full, and refuses writes with `no-space`. Such a store also compacts its
   * history, and may keep a renewed lease slightly longer, as a real one does. Default: no quota.
   */
  readonly quotaBytes?: number | undefined;
}

export interface TestWorld {
  readonly member: Pick<Member, 'executor'>;
  readonly clock: ActivityClock;
  readonly random: () => number;
  readonly network: TestNetwork;
  /** The running handlers with their processes. The simulator does not track them. */
  readonly handlers?: Map<Promise<unknown>, TestProcess> | undefined;
  readonly awaitHandlers?: boolean | undefined;
  readonly hasQuota?: boolean | undefined;
  /** Number of simulated processes created so far. */
  processes: number;
}

const START_DATE_MS = Date.UTC(2030, 0, 1);

export function testWorld(options: TestStoreOptions = {}): TestWorld {
  const { seed = 1, startDate, awaitHandlers, quotaBytes, ...network } = options;
  const hasQuota = quotaBytes !== undefined;

  // Scheduled jobs load '@quorate/recipes/cron/cron' with a dynamic import. Start that import now, and keep the test
  // clock from advancing until the import has finished.
  const loaded = import('@quorate/recipes/cron/cron');

  const handlers = new Map<Promise<unknown>, TestProcess>();
  const hasHandler = (): boolean => [...handlers.values()].some(({ isRunning }) => isRunning);
  const isBusy = (): boolean => awaitHandlers === true && hasHandler();
  const store: TimedStore = {
    nextExpiryMs: () => member.store().nextLeaseDeadline() ?? Infinity,
    expire: () => member.expire(),
    isCatchingUp: () => member.hasWatchWork,
    hasHandler,
  };

  const clock: TestClock = new TestClock(startDate?.getTime() ?? START_DATE_MS, loaded, store, isBusy);
  const member = new Standalone(
    'test',
    '',
    rethrow,
    () => clock.nowMs(),
    () => clock.dateMs(),
  );
  if (hasQuota) member.limitTo(new TestQuota(checks.integer(1)('quotaBytes', quotaBytes)));
  return { member, clock, random: randomFrom(seed), network, handlers, awaitHandlers, hasQuota, processes: 0 };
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

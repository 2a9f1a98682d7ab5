/**
 * Runs client recipes, such as locks and queues, on simulated clusters with leader changes. Each run tests one recipe,
 * in a scenario generated from the seed.
 *
 * Several processes run the same program (client-processes.ts). After the faults have ended, every program must succeed
 * once more.
 *
 * In a quarter of the runs, clocks may drift more than leases tolerate. A process may then act on a lock that it has
 * already lost, and only fencing stops its writes. These runs skip the checks that rely on timing.
 */
import { slicedWork } from '@quorate/member/internal';
import { type RunOptions, type RunResult, runInSteps } from '../swarm/run.js';
import { SeededRandom, type Stream } from '../world/random.js';
import { drawUnscriptedScenario, type Scenario, withPlan } from '../world/scenario.js';
import {
  ClientProcesses,
  type FaultTiming,
  type ProgramEnvironment,
  type RecipeWorkload,
  TOLERATED_CLOCK_DRIFT,
} from './client-processes.js';
import { cache, counter, once, rateLimit, update } from './data.js';
import { flows } from './flows/workload.js';
import { barrier, election, lock, semaphore } from './locks.js';
import { queue } from './queue/fleet.js';
import { QUEUE_FAULT_TIMING, queueScenario, withRandomPageSize } from './queue/scenario.js';
import { schedule } from './schedule.js';
import { transact } from './transactions.js';

export type RecipeName =
  | 'barrier'
  | 'cache'
  | 'counter'
  | 'election'
  | 'flows'
  | 'lock'
  | 'once'
  | 'queue'
  | 'rate-limit'
  | 'schedule'
  | 'semaphore'
  | 'transact'
  | 'update';

const WORKLOADS: Readonly<Record<RecipeName, (env: ProgramEnvironment) => RecipeWorkload>> = {
  lock,
  semaphore,
  election,
  barrier,
  counter,
  update,
  transact,
  once,
  'rate-limit': rateLimit,
  cache,
  queue,
  schedule,
  flows,
};

export const RECIPE_NAMES = Object.keys(WORKLOADS) as readonly RecipeName[];

/**
 * Minimum election timeout in milliseconds. A run must last many lease TTLs. A shorter timeout would mean shorter
 * ticks, and so too many ticks to simulate.
 */
const ELECTION_MS_MIN = 100;
const PLAN_CHANCE = 0.5;
/** Fraction of runs in which clocks may drift more than leases tolerate. */
const WRONG_CLOCKS_CHANCE = 0.25;
/**
 * Fraction of the usual duration that transaction runs take. They can be shorter, because they wait for no lease to
 * expire.
 */
const TRANSACT_DURATION_FRACTION = 0.2;
const SECOND_MS = 1_000;

/** Generates the scenario for a recipe run from the seed. */
export function recipeScenarioOf(seed: number, name?: RecipeName): Scenario {
  const random = new SeededRandom(seed).stream('recipe scenario');
  const scenario = drawRecipeScenario(random);
  if (name === 'queue' || name === 'flows') return queueScenario(random, scenario);
  return name === 'transact' ? { ...scenario, stormMs: TRANSACT_DURATION_FRACTION * scenario.stormMs } : scenario;
}

function drawRecipeScenario(random: Stream): Scenario {
  let drawn = drawUnscriptedScenario(random);
  while (drawn.electionTicks * drawn.tickMs < ELECTION_MS_MIN) drawn = drawUnscriptedScenario(random);
  const planned = random.chance(PLAN_CHANCE) ? withPlan(random, drawn) : drawn;

  const { reads, clockSkew, electionTicks, tickMs } = planned;
  const electionMs = electionTicks * tickMs;
  const isWrong = reads === 'safe' && random.chance(WRONG_CLOCKS_CHANCE);

  return {
    ...planned,
    stormMs: random.between(15, 45) * SECOND_MS,
    clockSkew: reads === 'lease' ? 0 : isWrong ? clockSkew : random.pick([0, TOLERATED_CLOCK_DRIFT]),
    // Leave enough time between faults. Client recipes, such as locks and queues, need many consecutive calls to make
    // progress.
    faultIntervalMs: Math.max(planned.faultIntervalMs, random.between(1, 10) * electionMs),
    crashPointChance: 1 / random.magnitude(4_096, 5),
    clients: 1,
    thinkMs: electionMs,
  };
}

/**
 * Yields to the event loop until every program is waiting for a simulated event. One yield may not be enough, because
 * the store spreads a large read over several event loop iterations.
 */
async function yieldUntilIdle(): Promise<void> {
  do await new Promise((resolve) => void setImmediate(resolve));
  while (!slicedWork.isIdle);
}

/** Runs one simulation with the given recipe's workload. */
export function runRecipe(name: RecipeName, options: RunOptions): Promise<RunResult> {
  const scenario = recipeScenarioOf(options.seed, name);
  if (name !== 'queue' && name !== 'flows') return runWorkload(WORKLOADS[name], options, scenario);
  return withRandomPageSize(options.seed, () => runWorkload(WORKLOADS[name], options, scenario, QUEUE_FAULT_TIMING));
}

export async function runWorkload(
  makeWorkload: (env: ProgramEnvironment) => RecipeWorkload,
  options: RunOptions,
  scenario: Scenario = recipeScenarioOf(options.seed),
  faultTiming?: FaultTiming,
): Promise<RunResult> {
  // Preload the module that schedules and repeats import lazily. An import during the run would take real time.
  await import('@quorate/recipes/cron/cron');
  return await runWithAsyncWorkload(
    options,
    scenario,
    (world) => new ClientProcesses(world, makeWorkload, faultTiming),
  );
}

/** Runs one simulation, and lets the promise callbacks of its async workload run between events. */
export async function runWithAsyncWorkload(...given: Parameters<typeof runInSteps>): Promise<RunResult> {
  const steps = runInSteps(...given);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await yieldUntilIdle();
  }
}

/** Simulates a user's state machine with many seeds, then shrinks and reports the first failure. */
import { shrinkBy } from '../swarm/shrink.js';
import type { Machine, MachineUnderTest } from './machine.js';
import type { MachineScenario } from './machine-scenario.js';
import { type MachineRun, runMachine } from './run-machine.js';

export interface SimulateOptions<M extends Machine = Machine> extends MachineUnderTest<M> {
  /** The first seed; default 1. */
  readonly seed?: number | undefined;
  /** Maximum number of seeds to run; default 100. */
  readonly runs?: number | undefined;
  /** Overrides for the scenarios generated from the seeds. */
  readonly change?: Partial<MachineScenario> | undefined;
  /** Maximum number of event log lines in the report; default 60. */
  readonly linesMax?: number | undefined;
}

/**
 * Totals of all simulation runs. `failed` is the first run that failed, reduced to a simpler scenario that still fails.
 */
export interface Simulated {
  readonly runs: number;
  readonly virtualMs: number;
  readonly events: number;
  readonly crashes: number;
  readonly operations: MachineRun['operations'];
  readonly failed: FailedSimulation | undefined;
}

export interface FailedSimulation {
  readonly seed: number;
  /**
   * Scenario overrides that reproduce the failure. To replay it, pass them to simulate() together with `seed` and
   * `runs: 1`.
   */
  readonly change: Partial<MachineScenario>;
  readonly rule: string;
  readonly message: string;
  /** Human-readable report: the event log, the violated rule, and how to replay the run. */
  readonly report: string;
}

const RUNS_DEFAULT = 100;
const LINES_DEFAULT = 60;

export function simulate<M extends Machine>(options: SimulateOptions<M>): Simulated {
  const { seed: firstSeed = 1, runs: runsMax = RUNS_DEFAULT } = options;
  const totals = { runs: 0, virtualMs: 0, events: 0, crashes: 0 };
  const operations = { ok: 0, rejected: 0, unknown: 0 };

  let failed: FailedSimulation | undefined;
  for (let seed = firstSeed; seed < firstSeed + runsMax && failed === undefined; seed += 1) {
    const run = runMachine({ ...options, seed, linesMax: 0 });
    totals.runs += 1;
    totals.virtualMs += run.virtualMs;
    totals.events += run.events;
    totals.crashes += run.crashes;
    operations.ok += run.operations.ok;
    operations.rejected += run.operations.rejected;
    operations.unknown += run.operations.unknown;
    if (run.failure !== undefined) failed = explain(options, run);
  }
  return { ...totals, operations, failed };
}

function explain(options: SimulateOptions, failed: MachineRun): FailedSimulation {
  const { seed } = failed;
  const { change } = shrinkBy(failed, options.change ?? {}, (next) =>
    runMachine({ ...options, seed, linesMax: 0, change: next }),
  );
  const { failure, lines } = runMachine({ ...options, seed, change, linesMax: options.linesMax ?? LINES_DEFAULT });
  // Rerunning the seed may not reproduce the failure, if the user's state machine or workload has its own source of
  // randomness.
  const { rule, message } = failure ?? {
    rule: 'not repeated',
    message: `${failed.failure?.message}; the replay did not fail, so the machine or the workload is not deterministic`,
  };
  const replay = `replay: simulate({ seed: ${seed}, runs: 1, change: ${JSON.stringify(change)}, ... })`;
  return { seed, change, rule, message, report: [...lines, message, replay].join('\n') };
}

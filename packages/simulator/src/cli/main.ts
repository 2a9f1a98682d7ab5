/**
 * The simulator's command line, also used by `quorate simulate`. Runs seeds in sequence and reports the results. This
 * is the only part of the simulator that reads real time.
 */

import { readFileSync } from 'node:fs';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { messageOf } from '@quorate/common/message-of';
import { pluralize } from '@quorate/common/plural';
import { backupScenarioOf, runBackups } from '../backups/run.js';
import { type JudgedHistory, judgeHistory, readHistory } from '../checks/history-file.js';
import { RECIPE_NAMES, type RecipeName, recipeScenarioOf, runRecipe } from '../recipes/run.js';
import { type RunOptions, type RunResult, run, scenarioOf, withoutFaultsOf } from '../swarm/run.js';
import { type Shrunk, simplerRuns } from '../swarm/shrink.js';
import { FAULT_NAMES, type Scenario } from '../world/scenario.js';
import { contradictionIn, validateOverrides } from '../world/scenario-validation.js';
import { tuneEngine } from './engine.js';
import { describeBytes, describeDetails, describeSummary, Totals } from './totals.js';

export { tuneEngine } from './engine.js';

/** The command's output streams, and the command name to show in the help text. */
export interface SimulateIo {
  readonly command: string;
  out(text: string): void;
  err(text: string): void;
  /** Reads a text file that the user supplies. Default: decodes it as UTF-8. */
  readonly readText?: (file: string) => Promise<string>;
}

const usage = (command: string): string => `Usage: ${command} [options]

Simulates whole clusters in virtual time with injected faults, one run per seed. Stops at the first run that violates
a rule, shrinks that run, and prints its timeline and the command to replay it.

Options:
  --seed N        first seed (default 1); the same seed always produces the same run
  --runs K        number of consecutive seeds to run (default 1)
  --minutes M     run consecutive seeds for M minutes of real time
  --without a,b   disable the given faults: ${FAULT_NAMES.join(', ')}
  --recipe NAME   run client programs that use this recipe: ${RECIPE_NAMES.join(', ')},
                  or "all" to run each recipe in turn
  --backups       back up the cluster to a faulty bucket, and restore every revision from it
  --set JSON      override settings of the scenario generated from the seed
  --lines L       number of timeline lines to print for a failing run (default 120)
  --no-shrink     print a failing run without shrinking it first
  --keep-going    continue after a failure
  --json          print one JSON line per run and a summary line; timelines of failing runs go to standard error
  --check-history FILE
                  check that the history in FILE is linearizable, instead of simulating
                  (JSON Lines; the repository's page on simulation has the format)
  -h, --help      print this help

Examples:
  ${command} --seed 1 --runs 100
  ${command} --seed 7000 --minutes 10
  ${command} --seed 4711 --without crash-point --set '{"members":3}'

Exit codes:
  0  all runs passed, or the history is linearizable
  1  a run failed, or the history is not linearizable
  2  invalid arguments, or the history cannot be read
`;

const OPTIONS = {
  seed: { type: 'string', default: '1' },
  runs: { type: 'string' },
  minutes: { type: 'string' },
  without: { type: 'string', default: '' },
  recipe: { type: 'string' },
  backups: { type: 'boolean', default: false },
  set: { type: 'string', default: '{}' },
  lines: { type: 'string', default: '120' },
  'no-shrink': { type: 'boolean', default: false },
  'keep-going': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  'check-history': { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const satisfies ParseArgsConfig['options'];

/** An extra workload that runs alongside the simulator's built-in clients. */
type Workload = RecipeName | 'backups';

const MINUTE_MS = 60_000;
/**
 * Minimum milliseconds between progress lines. In long runs, the interval grows to 1/30 of the elapsed time
 * (PROGRESS_SHARE).
 */
const PROGRESS_MS = 5_000;
const PROGRESS_SHARE = 1 / 30;

/** Resolves with the exit code: 0 on success, 1 if a run failed, 2 for invalid arguments. */
export async function main(args: readonly string[], io: SimulateIo): Promise<number> {
  let values: ReturnType<typeof parse>;
  try {
    values = parse(args);
  } catch (error) {
    io.err(`${messageOf(error)}\n${usage(io.command)}`);
    return 2;
  }

  if (values.help) {
    io.out(usage(io.command));
    return 0;
  }

  return values.checkHistory === undefined
    ? await simulate(values, io)
    : await checkHistory(values.checkHistory, values.json, io);
}

async function simulate(values: ParsedArguments, io: SimulateIo): Promise<number> {
  tuneEngine();
  const totals = new Totals();
  let reportedMs = 0;

  for (let seed = values.seed; shouldContinue(values, totals); seed += 1) {
    const recipe = values.recipes[seed % values.recipes.length];
    const drawn =
      recipe === undefined
        ? scenarioOf(seed)
        : recipe === 'backups'
          ? backupScenarioOf(seed)
          : recipeScenarioOf(seed, recipe);
    const change = withoutFaultsOf(drawn, values.without, values.change);
    const contradiction = contradictionIn({ ...drawn, ...change });
    if (contradiction !== undefined) {
      io.err(`--set: invalid scenario for seed ${seed}: ${contradiction}\n`);
      return 2;
    }

    const result = await runOne(recipe, { seed, change });
    totals.count(result);
    if (values.json) io.out(`${JSON.stringify({ ...result, lines: undefined })}\n`);
    if (result.failure !== undefined) {
      await reportFailure(result, recipe, change, values, io);
      if (!values['keep-going']) break;
    }

    const { realMs } = totals;
    if (realMs - reportedMs < Math.max(PROGRESS_MS, realMs * PROGRESS_SHARE)) continue;
    reportedMs = realMs;
    const summary = totals.summary();
    io.err(`${describeSummary(summary)}, ${describeBytes(summary.residentBytes)}, next seed ${seed + 1}\n`);
  }

  const summary = totals.summary();
  io.out(
    values.json ? `${JSON.stringify({ summary })}\n` : `${describeSummary(summary)}\n${describeDetails(summary)}\n`,
  );
  return totals.failures === 0 ? 0 : 1;
}

/**
 * Runs the simulation for one seed. If a recipe (such as a lock or a queue) is given, the clients exercise that recipe.
 * Otherwise only the simulator's built-in clients run.
 */
function runOne(recipe: Workload | undefined, options: RunOptions): RunResult | Promise<RunResult> {
  if (recipe === 'backups') return runBackups(options);
  return recipe === undefined ? run(options) : runRecipe(recipe, options);
}

/** Checks a recorded history for linearizability. */
async function checkHistory(file: string, asJson: boolean, io: SimulateIo): Promise<number> {
  let judged: JudgedHistory;
  try {
    judged = judgeHistory(readHistory((await io.readText?.(file)) ?? readFileSync(file, 'utf8')));
  } catch (error) {
    io.err(`${file}: ${messageOf(error)}\n`);
    return 2;
  }

  const { operations, keys, violations } = judged;
  if (asJson) io.out(`${JSON.stringify(judged)}\n`);
  else {
    for (const violation of violations) io.out(`${violation}\n`);
    io.out(
      `${pluralize(operations, 'operation')} on ${pluralize(keys, 'key')}: ${violations.length === 0 ? 'linearizable' : 'NOT linearizable'}\n`,
    );
  }
  return violations.length === 0 ? 0 : 1;
}

interface ParsedArguments {
  readonly seed: number;
  readonly runs: number;
  readonly minutes: number | undefined;
  readonly without: readonly string[];
  /**
   * Client recipes to test, such as locks or queues. Each seed uses the next recipe in the list. Empty if no recipes
   * are tested.
   */
  readonly recipes: readonly Workload[];
  readonly change: Partial<Scenario>;
  readonly lines: number;
  readonly 'no-shrink': boolean;
  readonly 'keep-going': boolean;
  readonly json: boolean;
  readonly checkHistory: string | undefined;
  readonly help: boolean;
}

function parse(args: readonly string[]): ParsedArguments {
  const { values } = parseArgs({ args: [...args], options: OPTIONS });

  const without = values.without.split(',').filter((name) => name !== '');
  const unknown = without.find((name) => !(FAULT_NAMES as readonly string[]).includes(name));
  if (unknown !== undefined) throw new RangeError(`--without: unknown fault "${unknown}"`);
  if (values.runs !== undefined && values.minutes !== undefined) {
    throw new RangeError('--runs and --minutes cannot be used together');
  }
  if (values.backups && values.recipe !== undefined) {
    throw new RangeError('--backups and --recipe cannot be used together');
  }

  return {
    ...values,
    seed: wholeNumber('seed', values.seed, 0),
    runs: values.runs === undefined ? 1 : wholeNumber('runs', values.runs, 1),
    minutes: values.minutes === undefined ? undefined : positive('minutes', values.minutes),
    without,
    recipes: values.backups ? ['backups'] : recipesOf(values.recipe),
    change: parseOverrides(values.set),
    lines: wholeNumber('lines', values.lines, 0),
    checkHistory: values['check-history'],
  };
}

function recipesOf(name: string | undefined): readonly RecipeName[] {
  if (name === undefined) return [];
  const found = RECIPE_NAMES.filter((recipe) => name === recipe || name === 'all');
  if (found.length > 0) return found;
  throw new RangeError(`--recipe: unknown recipe "${name}"; allowed: ${RECIPE_NAMES.join(', ')}, all`);
}

function parseOverrides(text: string): Partial<Scenario> {
  try {
    const parts: unknown = JSON.parse(text);
    validateOverrides(parts);
    return parts;
  } catch (error) {
    throw new RangeError(`--set: ${messageOf(error)}`, { cause: error });
  }
}

function wholeNumber(name: string, text: string, min: number): number {
  const value = Number(text);
  if (text.trim() !== '' && Number.isSafeInteger(value) && value >= min) return value;
  throw new RangeError(`--${name}: invalid value "${text}": expected an integer of at least ${min}`);
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new RangeError(`--${name}: invalid value "${text}": expected a positive number`);
}

function shouldContinue({ runs, minutes }: ParsedArguments, totals: Totals): boolean {
  return minutes === undefined ? totals.runs < runs : totals.realMs < minutes * MINUTE_MS;
}

async function shrinkFailure(
  failed: RunResult,
  recipe: Workload | undefined,
  given: Partial<Scenario>,
): Promise<Shrunk> {
  const search = simplerRuns(failed, given);
  for (let step = search.next(); ; ) {
    if (step.done === true) return step.value;
    step = search.next(await runOne(recipe, { seed: failed.seed, change: step.value }));
  }
}

async function reportFailure(
  failed: RunResult,
  recipe: Workload | undefined,
  change: Partial<Scenario>,
  values: ParsedArguments,
  io: SimulateIo,
): Promise<void> {
  const write = (text: string): void => (values.json ? io.err(`${text}\n`) : io.out(`${text}\n`));
  const shrunk = values['no-shrink']
    ? { change, result: failed, tries: 0 }
    : await shrinkFailure(failed, recipe, change);
  const again = await runOne(recipe, { seed: failed.seed, change: shrunk.change, linesMax: values.lines });

  write(`seed ${failed.seed} FAILED ${failed.failure?.message}`);
  for (const line of again.lines) write(line);
  write(again.failure?.stack ?? 'NOT REPEATED: the run is not deterministic');
  write(`scenario: ${JSON.stringify(again.scenario)}`);

  const flag = recipe === 'backups' ? ' --backups' : ` --recipe ${recipe}`;
  const command = `${io.command}${recipe === undefined ? '' : flag} --seed ${failed.seed}`;
  const replay = (settings: Partial<Scenario>): string =>
    Object.keys(settings).length === 0 ? command : `${command} --set '${JSON.stringify(settings)}'`;
  if (shrunk.tries > 0) write(`replay without shrinking: ${replay(change)}`);
  write(`replay: ${replay(shrunk.change)}`);
}

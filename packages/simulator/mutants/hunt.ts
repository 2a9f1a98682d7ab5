/** Tries to detect a mutant by running the simulator or a test against it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';

export interface Limits {
  readonly firstSeed: number;
  readonly runsMax: number;
  /** Wall-clock time limit per mutant, in seconds. */
  readonly secondsMax: number;
}

export interface Hunt {
  readonly runs: number;
  /** Number of simulated events in all runs. */
  readonly steps: number;
  readonly seconds: number;
  /** The first failed run; undefined if none failed within the limits. */
  readonly found: { readonly seed: number; readonly rule: string; readonly message: string } | undefined;
}

/** The fields that this file reads from each output line of `quorate simulate --json`. */
interface RunLine {
  readonly seed: number;
  readonly events: number;
  readonly failure?: { readonly rule: string; readonly message: string };
}

const TEST_SECONDS_MAX = 120;
/** Seconds after which a run is considered hung. */
const RUN_SECONDS_MAX = 60;

/** Matches the error thrown by an outdated mutant, which refers to an identifier that no longer exists. */
const BROKEN = /^(?:(?:ReferenceError|TypeError): )?\S+ is not (?:defined|a function)$/;
const LOOK_MS = 250;

/** Measures elapsed seconds, excluding any time during which the machine or this process was suspended. */
class WorkingClock {
  #lookedMs = performance.now();
  #seconds = 0;

  /**
   * Returns the elapsed seconds, not counting time during which the process was suspended. Call this method every
   * LOOK_MS: a much longer gap between calls is assumed to be a suspension.
   */
  look(): number {
    const nowMs = performance.now();
    this.#seconds += Math.min(nowMs - this.#lookedMs, 4 * LOOK_MS) / 1000;
    this.#lookedMs = nowMs;
    return this.#seconds;
  }
}

/** Runs the copy of the simulator in `folder`. Stops at the first violation, or at the limit on runs or time. */
export async function simulate(
  folder: string,
  { firstSeed, runsMax, secondsMax }: Limits,
  recipe?: string,
): Promise<Hunt> {
  const bin = path.join(folder, 'packages/simulator/dist/src/bin.js');
  const args = [bin, '--seed', `${firstSeed}`, '--runs', `${runsMax}`, '--json', '--no-shrink', '--lines', '0'];
  if (recipe !== undefined) args.push('--recipe', recipe);

  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const clock = new WorkingClock();
  let complaint = '';
  child.stderr.on('data', (data: Buffer) => {
    complaint = `${complaint}${data.toString()}`.slice(-2000);
  });

  let runs = 0;
  let steps = 0;
  let found: Hunt['found'];
  let hasEnded = false;
  let lastRunSeconds = 0;

  const watch = setInterval(() => {
    const seconds = clock.look();
    if (seconds - lastRunSeconds > RUN_SECONDS_MAX) {
      found = { seed: firstSeed + runs, rule: 'does not end', message: `after ${RUN_SECONDS_MAX} s of real time` };
      child.kill('SIGKILL');
    } else if (seconds > secondsMax && runs > 0) child.kill('SIGKILL');
  }, LOOK_MS);

  const exit = once(child, 'exit').then(([code]) => code as number | null);
  for await (const line of createInterface({ input: child.stdout })) {
    const run = parseRun(line);
    if (run === undefined) continue;

    runs += 1;
    steps += run.events;
    lastRunSeconds = clock.look();

    if (run.failure === undefined) continue;
    const { rule, message } = run.failure;
    found = { seed: run.seed, rule, message };
    hasEnded = true;
    child.kill('SIGKILL');
    break;
  }

  const code = await exit;
  clearInterval(watch);

  // An error about a missing identifier does not count as detecting the mutant. It means that the mutant refers to code
  // that no longer exists.
  if (found !== undefined && BROKEN.test(found.message)) throw new Error(`the mutant does not fit: ${found.message}`);
  if (found === undefined && runs < runsMax && code !== null) {
    throw new Error(`the simulator ended with code ${code} after ${runs} runs:\n${complaint}`);
  }

  return {
    runs: hasEnded ? runs : Math.max(runs, found === undefined ? 0 : runs + 1),
    steps,
    seconds: clock.look(),
    found,
  };
}

/** Parses one line of simulator output. Returns undefined for a truncated line or the final summary. */
function parseRun(line: string): RunLine | undefined {
  try {
    const run = JSON.parse(line) as Partial<RunLine>;
    // The simulator's last output line is a summary, not a run, and has no seed.
    return run.seed === undefined ? undefined : (run as RunLine);
  } catch {
    return undefined;
  }
}

/** Runs a test file and returns the name of the first failing test, or undefined if all tests pass. */
export async function runTest(folder: string, file: string): Promise<string | undefined> {
  const args = ['--test', '--test-reporter=tap', path.join(folder, file)];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  const timer = setTimeout(() => child.kill('SIGKILL'), TEST_SECONDS_MAX * 1000);
  const exit = once(child, 'exit').then(([code]) => code as number | null);

  let failed: string | undefined;
  for await (const line of createInterface({ input: child.stdout })) {
    failed ??= /^\s*not ok \d+ - (.*)$/.exec(line)?.[1]?.replaceAll('\\#', '#');
  }

  const code = await exit;
  clearTimeout(timer);
  if (code === 0) return undefined;
  // The runner names the file if no single test has failed. A file that cannot even load has detected nothing.
  if (failed?.endsWith('.test.js') === true) throw new Error(`${file} fails as a whole in the copy`);
  return failed ?? `no response within ${TEST_SECONDS_MAX} s`;
}

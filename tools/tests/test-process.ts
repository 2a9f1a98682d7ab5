/**
 * Starts one process for a group of test files, and attributes to each file its results. No way in which the process
 * ends goes unreported.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { BOUNDARY, type Cost, type Event, LOADING, PREFIX } from './events.js';

const WORKER = fileURLToPath(new URL('worker.js', import.meta.url));
const REPORTER = new URL('reporter.js', import.meta.url).href;
/** Inlining takes most of V8's compile time, and test processes end too soon to gain from it. */
const NODE_FLAGS = ['--no-turbo-inlining', `--test-reporter=${REPORTER}`];
/** Number of the process's last lines of output that a failure shows. */
const OUTPUT_LINES = 100;
/**
 * Milliseconds for which the pipes are read after the process has ended. A process that a test left behind may keep
 * them open.
 */
const DRAIN_MS = 5_000;

export interface Limits {
  /** Milliseconds for the tests of one file. */
  readonly fileMs: number;
  /** Milliseconds in which the process must end after its last test. */
  readonly exitMs: number;
}

export interface ProcessOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly limits: Limits;
  /** Text that the title of a test, or of its suite, must contain for the test to run. */
  readonly name?: string | undefined;
  /** Ends the process. */
  readonly signal?: AbortSignal;
}

export type Result = Exclude<Event, { kind: 'boundary' }>;

export interface Listener {
  /** `suspects` has all files of the process if any of them may have caused the failure. */
  add(file: string, result: Result, suspects?: readonly string[]): void;
  /**
   * Called once for each file that has run to its end. The cost leaves out the loading of modules, which the files
   * share.
   */
  measured(file: string, cost: Cost): void;
}

/** Follows the output of one test process. */
class Progress {
  readonly #files: readonly string[];
  readonly #listener: Listener;
  readonly #output: string[] = [];
  /** Position of the file whose tests run now; -1 while the files load. */
  #at = -1;
  #used: Cost = { cpuSeconds: 0, seconds: 0 };
  #hasFailure = false;

  constructor(files: readonly string[], listener: Listener) {
    this.#files = files;
    this.#listener = listener;
  }

  get isComplete(): boolean {
    return this.#at >= this.#files.length;
  }

  get #file(): string {
    return this.#files[Math.max(0, Math.min(this.#at, this.#files.length - 1))] ?? '';
  }

  /** Takes one line of output, and returns whether a file has begun or ended. */
  take(line: string): boolean {
    const [printed = '', json] = line.split(PREFIX);
    if (printed !== '') this.#keep(printed);
    const event = json === undefined ? undefined : parse(json);
    if (event === undefined) return false;
    if (event.kind === 'boundary') this.#cross(event.used);
    else if (event.kind === 'failed') this.#fail(event.name, event.details, this.isComplete);
    else this.#listener.add(this.#file, event);
    return event.kind === 'boundary';
  }

  /** `problem` says how the process ended, unless it ended with code 0. */
  end(problem: string | undefined, isKilled: boolean): void {
    if (this.isComplete && !isKilled && (problem === undefined || this.#hasFailure)) return;
    const when = this.isComplete ? 'after' : 'before';
    const [next, ...later] = this.#files.slice(Math.max(0, this.#at) + 1);
    const lost = next === undefined ? '' : ` ${next} and ${later.length} more files did not run.`;
    this.#fail('the test process', `The process ${problem ?? 'ended with code 0'} ${when} its last test.${lost}`, true);
  }

  #cross(used: Cost): void {
    const cost = { cpuSeconds: used.cpuSeconds - this.#used.cpuSeconds, seconds: used.seconds - this.#used.seconds };
    if (this.#at >= 0) this.#listener.measured(this.#file, cost);
    this.#used = used;
    this.#at += 1;
  }

  #keep(line: string): void {
    if (this.#output.push(line) > OUTPUT_LINES) this.#output.shift();
  }

  #fail(name: string, reason: string, isOfProcess: boolean): void {
    this.#hasFailure = true;
    const output = this.#output.splice(0);
    const details = output.length === 0 ? reason : `${reason}\n\nThe last output of the process:\n${output.join('\n')}`;
    this.#listener.add(this.#file, { kind: 'failed', name, details }, isOfProcess ? this.#files : undefined);
  }
}

/**
 * Returns undefined for a line that the end of the process has cut. Such a process misses its last boundary, and so
 * fails.
 */
function parse(json: string): Event | undefined {
  try {
    return JSON.parse(json) as Event;
  } catch {
    return undefined;
  }
}

function filterFlags(name: string | undefined): string[] {
  if (name === undefined) return [];

  // A failure prints its name as `suite > test`, but Node.js 20 matches only single titles.
  const literal = name.replace(/^.* > /, '').replaceAll(/[$()*+./?[\\\]^{|}]/g, '\\$&');
  return [`--test-name-pattern=^(?:${BOUNDARY}|${LOADING})$|${literal}`];
}

/** `paths` maps the name of each test file to the absolute path of its compiled code. */
export async function runInProcess(
  paths: ReadonlyMap<string, string>,
  { env, limits, name, signal: stop }: ProcessOptions,
  listener: Listener,
): Promise<void> {
  const progress = new Progress([...paths.keys()], listener);
  const child = spawn(process.execPath, [...NODE_FLAGS, ...filterFlags(name), WORKER, ...paths.values()], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });

  const end = (): boolean => child.kill();
  stop?.addEventListener('abort', end);

  let killed: string | undefined;
  let timer: NodeJS.Timeout | undefined;
  const allow = (ms: number): void => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      if (child.kill('SIGKILL')) killed = `was killed, because it hung for ${ms / 1000} s`;
    }, ms);
  };
  allow(limits.fileMs);

  const closed = once(child, 'close');
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on('line', (line) => {
      if (progress.take(line)) allow(progress.isComplete ? limits.exitMs : limits.fileMs);
    });
  }

  const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
  const drain = setTimeout(() => {
    for (const pipe of [child.stdout, child.stderr]) pipe.destroy();
  }, DRAIN_MS);
  await closed;
  stop?.removeEventListener('abort', end);

  clearTimeout(drain);
  clearTimeout(timer);
  const ending = signal === null ? `ended with code ${code}` : `ended by ${signal}`;
  progress.end(killed ?? (code === 0 ? undefined : ending), killed !== undefined);
}

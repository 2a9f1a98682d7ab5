/** Runs the tests. The output ends with `N passed, N failed`, and with the command for the tests that were left out. */
import { setMaxListeners } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, cpus, tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { ROOT } from './files.js';
import { costliest, overlongFiles, readCosts, writeCosts } from './tests/costs.js';
import { IS_CI, IS_WINDOWS, prepareEnvironments, SEED, USUAL_SEED } from './tests/environment.js';
import { compiledOf, isQuick, matches, testFiles } from './tests/files.js';
import { prepareFor, usesBundle } from './tests/needs.js';
import { type Group, plan } from './tests/plan.js';
import { Report } from './tests/report.js';
import { NODE_INTERNALS, PORTABLE, staleFragments } from './tests/selections.js';
import { type Limits, runInProcess } from './tests/test-process.js';

const USAGE = `npm test -- [OPTION...] [FRAGMENT...]

Runs the test files that have one of the fragments in their path. Without any, runs the quick tests: all files but *.slow.test.ts. On
Windows, which lacks a shell and signals, those are only the portable ones.

  --name TEXT     only the tests and suites with TEXT in their title
  --slow          the files named *.slow.test.ts
  --each-node     the files that CI runs on each version of Node.js: the quick ones, and those that touch its internals
  --portable      the files that CI runs on macOS and Windows
  --verbose       print each test, and what it notes
  --costs         print the ten costliest files
  --write-costs   record the cost of each file in tools/tests/costs.txt, and fail if a quick file takes over a second

TEST_SEED=N changes the seed of the random tests. The long ones run a third of their rounds or cases, and all of them with
FEWER_ROUNDS=false or NIGHTLY=true.`;

const FLAG = { type: 'boolean', default: false } as const;
const OPTIONS = {
  name: { type: 'string' },
  slow: FLAG,
  'each-node': FLAG,
  portable: FLAG,
  verbose: FLAG,
  costs: FLAG,
  'write-costs': FLAG,
} as const;
/**
 * Number of test processes that run at once. It exceeds the number of CPUs, because many tests wait for clusters and
 * timers.
 */
const PROCESSES = availableParallelism() + 1;
/** Number of further processes, which run only the files that mostly wait. */
const WAITING_PROCESSES = 2;
/** The longest file takes 25 minutes beside the others on two slow cores. */
const LIMITS: Limits = { fileMs: 3_000_000, exitMs: 120_000 };
const COSTLIEST = 10;
const PROGRESS_MS = { quick: 10_000, other: 60_000 };

function refuse(reason: string): never {
  console.error(reason);
  process.exit(2);
}

function readArguments(): ReturnType<typeof parseArgs<{ options: typeof OPTIONS; allowPositionals: true }>> {
  if (!/^\d{1,9}$/.test(SEED)) refuse(`TEST_SEED is "${SEED}": give a whole number of at most nine digits`);
  try {
    return parseArgs({ options: OPTIONS, allowPositionals: true });
  } catch (error) {
    return refuse(`${(error as Error).message}\n\n${USAGE}`);
  }
}

function commandFor(files: readonly string[]): string {
  const nodeFolder = path.relative(ROOT, path.dirname(process.execPath));
  const names = [...(IS_CI ? ['CI'] : []), 'NIGHTLY', 'FEWER_ROUNDS', 'ETCD_RAFT'];
  return [
    ...(nodeFolder.startsWith('.tools') ? [`PATH="$PWD/${nodeFolder}:$PATH"`] : []),
    ...names.filter((name) => process.env[name]).map((name) => `${name}=${process.env[name]}`),
    ...(SEED === USUAL_SEED ? [] : [`TEST_SEED=${SEED}`]),
    `npm test -- ${files.join(' ')}`,
  ].join(' ');
}

/** Returns the idle time and the total time in milliseconds, summed over all CPUs. */
function processorTimes(): readonly [idleMs: number, allMs: number] {
  let [idleMs, allMs] = [0, 0];
  for (const { times } of cpus()) {
    idleMs += times.idle;
    for (const ms of Object.values(times)) allMs += ms;
  }
  return [idleMs, allMs];
}

/** Prints a step's time as the build does (tasks/step.mjs). */
function printStep(label: string, startMs: number): void {
  console.error(`${label} ... ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
}

const { values, positionals } = readArguments();
const all = testFiles();
// A renamed file must not silently drop out of a list, or of a command in the Makefile.
const unmatched = [...positionals.filter((one) => !all.some((file) => matches(file, [one]))), ...staleFragments(all)];
if (unmatched.length > 0) refuse(unmatched.map((one) => `no test file has ${one} in its path`).join('\n'));
const isDefault = positionals.length === 0 && !values.portable && !values['each-node'] && !values.slow;
const fragments = [
  ...positionals,
  ...(values.portable ? PORTABLE : []),
  ...(values['each-node'] ? NODE_INTERNALS : []),
];
const files = isDefault
  ? all.filter((file) => isQuick(file) && (!IS_WINDOWS || matches(file, PORTABLE)))
  : all.filter((file) => matches(file, fragments) || (isQuick(file) ? values['each-node'] : values.slow));

const bundled = files.filter((file) => isQuick(file) && usesBundle(file));
if (bundled.length > 0) refuse(bundled.map((file) => `${file} needs a bundle: name it *.slow.test.ts`).join('\n'));

prepareFor(files);
console.log(`running ${files.length} of ${all.length} test files`);

const [idleBeforeMs, allBeforeMs] = processorTimes();
const scratch = mkdtempSync(path.join(tmpdir(), 'quorate-tests-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
const report = new Report(files, { isVerbose: values.verbose, commandFor, print: console.log });
const stop = new AbortController();
setMaxListeners(PROCESSES + WAITING_PROCESSES, stop.signal);
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    stop.abort();
    report.printFailures();
    console.log(`\nStopped by ${signal}`);
    process.exit(1);
  });
}

const preparingMs = performance.now();
const { quick, slow } = await prepareEnvironments(scratch, files);
if (files.some(usesBundle)) printStep('preparing the programs for the tests', preparingMs);

const runningMs = performance.now();
const groups = plan(files, readCosts(), availableParallelism());
const queues = {
  busy: groups.filter((group) => !group.isWaiting),
  waiting: groups.filter((group) => group.isWaiting),
};
async function work(next: () => Group | undefined): Promise<void> {
  for (let group = next(); group !== undefined; group = next()) {
    const env = group.files.every(isQuick) ? quick : slow;
    const paths = new Map(group.files.map((file) => [file, compiledOf(file)]));
    await runInProcess(paths, { env, limits: LIMITS, name: values.name, signal: stop.signal }, report);
    report.finish(group.files);
  }
}
const progress = setInterval(() => report.printProgress(), isDefault ? PROGRESS_MS.quick : PROGRESS_MS.other);
await Promise.all([
  ...Array.from({ length: PROCESSES }, () => work(() => queues.busy.shift() ?? queues.waiting.shift())),
  ...Array.from({ length: WAITING_PROCESSES }, () => work(() => queues.waiting.shift())),
]);
clearInterval(progress);
printStep(`running the tests in ${groups.length} ${groups.length === 1 ? 'process' : 'processes'}`, runningMs);

if (values['write-costs']) writeCosts(all, report.costs);
const overlong = values['write-costs'] ? overlongFiles(report.costs) : [];
for (const file of overlong) console.log(`${file} took over a second: shorten it, or name it *.slow.test.ts`);
if (values.costs) console.log(`\nThe costliest files:\n${costliest(report.costs, COSTLIEST)}`);
report.printSkips();
report.printFailures();
const [idleMs, allMs] = processorTimes();
const idle = Math.round((100 * (idleMs - idleBeforeMs)) / Math.max(1, allMs - allBeforeMs));
const seconds = Math.round(performance.now() / 1000);
console.log(
  `\n${files.length} ${files.length === 1 ? 'file' : 'files'} on Node.js ${process.versions.node} in ${seconds} s, with CPUs ${idle} % idle.`,
);
console.log(String(report.count));
if (values.name !== undefined && Object.values(report.count).every((count) => count === 0)) {
  console.log(`No title in these files contains "${values.name}". For a subtest, give the title of its parent.`);
  console.log('If the seed has left the case out, FEWER_ROUNDS=false runs it.');
}
if (isDefault) {
  console.log(
    `\`make test-rest\` runs the other ${all.length - files.length} files on Linux, and \`npm run check\` the linters.`,
  );
}
process.exitCode = report.count.failed === 0 && report.count.passed > 0 && overlong.length === 0 ? 0 : 1;

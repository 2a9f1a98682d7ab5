/**
 * Runs the tests. The last line of output is `N passed, N failed`.
 *
 * Each compiled test file runs in its own process, unless its directory is listed in `SHARED`. Arguments restrict the run to files whose
 * path contains one of the arguments, as in `node tools/dist/run-tests.js wal http`.
 *
 * Without `CI=true` or an argument, the files in `SLOW` are left out. The argument `.` matches all files. The argument
 * `--portable` stands for the files in `PORTABLE`.
 *
 * Without `CI=true`, long random tests run a third of their rounds (`FEWER_ROUNDS=false` runs all). In CI, their seeds are fixed, so that
 * a change fails only for its own faults. Most members start from precompiled code. With `NIGHTLY=true`, CI draws fresh seeds, and all
 * members run the programs as shipped.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus, tmpdir } from 'node:os';
import path from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { pathToFileURL } from 'node:url';
import { filesOf, packages, ROOT } from './files.js';
import { precompile } from './precompile.js';

const IS_CI = process.env['CI'] === 'true';
const IS_NIGHTLY = process.env['NIGHTLY'] === 'true';
const HAS_FIXED_SEEDS = IS_CI && !IS_NIGHTLY;
/** The variables from which the simulator's tests and the fuzzers take their seeds. */
const SEED_VARIABLES = ['QUORATE_FRESH_SEED', 'QUORATE_CALLS_SEED', 'FUZZ_SEED'];
const SEED_PROPERTIES = path.join(ROOT, 'tools', 'dist', 'seed-properties.js');
/** Number of test processes that run at once. It exceeds the number of CPUs, because many tests wait for clusters and timers. */
const FILES_AT_ONCE = availableParallelism() + 3;
/** Timeout in milliseconds for one test process, which may run a dozen files. Exceeding it fails that process, not the run. */
const FILE_TIMEOUT_MS = 1_200_000;
/**
 * Path fragments that identify the long-running tests, in the order in which those tests start. Tests that spend most of their time waiting
 * come first, along with some CPU-bound tests. Short CPU-bound tests come last, to keep all CPUs busy.
 */
const LONG = [
  '/processes/',
  'cli/dist/test/ui/',
  'simulator/',
  'installed',
  'package/applications',
  'static-cluster',
  'every-call',
  'migrat',
  '/foreign/',
  'packages/api/',
  'client/',
  'server/dist/test/etcd/',
  'deploy/chart',
  '/adapters/',
  'replica/dist/test/member',
  'hung-disk',
  'packages/archive/',
  '/deploy/',
  'packages/store/',
  'test/core/',
];

/**
 * Path fragments of slow tests that everyday changes rarely affect: packaging, deployment, upgrades, copying from etcd and heap limits.
 * Leaving them out keeps `make test` within five minutes on two cores. CI and `make test-all` run them.
 */
const SLOW = ['installed', 'package/applications', '/deploy/', 'processes/upgrades', 'test/migrate/', 'little-memory'];

/** Path fragments of the tests that CI runs on macOS and Windows. These tests need no shell, no /proc and no handler of a signal. */
const PORTABLE = [
  'packages/common/',
  'packages/raft/',
  'packages/proto/',
  'packages/store/',
  ...['core/', 'wal/', 'wire/', 'virtual/'].map((part) => `replica/dist/test/${part}`),
  ...['faults.', 'history.', 'machine.'].map((part) => `simulator/dist/test/${part}`),
  // These tests use real files, sockets and processes.
  ...['member.', 'joining.', 'released-data.'].map((part) => `replica/dist/test/member/${part}`),
  'replica/dist/test/adapters/system/system.',
  'server/dist/test/http-api/http-api.',
  'server/dist/test/etcd/services.',
  'client/dist/test/kv.',
  'api/dist/test/contract.',
];

/**
 * Maps each directory whose test files share processes to its number of processes. A subfolder without an entry shares its parent's.
 * Sharing saves time, because most test files take longer to
 * load the code than to test it. Directories whose tests wait a lot get several processes.
 */
const SHARED: Readonly<Record<string, number>> = {
  'packages/api/dist/test': 1,
  'packages/archive/dist/test': 1,
  'packages/cli/dist/test': 2,
  'packages/cli/dist/test/processes': 2,
  'packages/cli/dist/test/ui': 1,
  'packages/client/dist/test': 1,
  'packages/grpc/dist/test': 1,
  'packages/proto/dist/test': 1,
  'packages/raft/dist/test': 1,
  'packages/replica/dist/test': 1,
  'packages/replica/dist/test/adapters': 1,
  'packages/replica/dist/test/core': 1,
  'packages/replica/dist/test/member': 2,
  'packages/server/dist/test': 1,
  'packages/server/dist/test/etcd': 1,
  'packages/server/dist/test/foreign': 2,
  'packages/simulator/dist/test': 1,
  'packages/store/dist/test': 2,
  'packages/ui/dist/test': 1,
};

/** Path fragments of test files that get a process of their own, even though the other files in their directory share processes. */
const ALONE = [
  // These tests measure the sockets, warnings or memory of their whole process.
  'client/dist/test/connection.',
  'grpc/dist/test/abuse.',
  'test/member/arguments.',
  // These files mock timers or Node.js functions, which would disturb members and clients that other test files have started.
  'client/dist/test/lease-terms.',
  'client/dist/test/watch.',
  '/other-systems.',
  '/hung-disk.',
  'test/member/process.',
  // These files run long enough to deserve their own process.
  '/every-call.',
  '/foreign/clients.',
  '/installed.',
  '/applications.',
  '/deploy/',
];

/** Lists the compiled tests by their sources, because `dist` may hold tests that were removed, and may lack some that the build skipped. */
function testFiles(folder: string): string[] {
  const tests = `${folder}/test`;
  return filesOf(tests, '.test.ts').map((source) =>
    path.join(ROOT, folder, 'dist', 'test', source.slice(tests.length).replace(/\.ts$/, '.js')),
  );
}

/** Whether the file's path within the repository contains `part`. */
function matches(file: string, part: string): boolean {
  return path.relative(ROOT, file).replaceAll(path.sep, '/').includes(part);
}

/** Whether an argument selects the file. The argument may also be an absolute path. */
function isWanted(file: string, part: string): boolean {
  return file === part || matches(file, part);
}

/** Returns the test file's position in LONG, the list of long-running tests. All unlisted files share the last position. */
function rankOf(file: string): number {
  const rank = LONG.findIndex((part) => matches(file, part));
  return rank === -1 ? LONG.length : rank;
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

/** Splits the test files into groups, one per process. The groups keep the order in which their first files appear in `files`. */
function groupsOf(files: readonly string[]): string[][] {
  const groups = new Map<string, string[]>();
  const dealt = new Map<string, number>();
  for (const file of files) {
    const folder = Object.keys(SHARED).findLast((one) => matches(file, `${one}/`)) ?? '';
    const processes = SHARED[folder];
    let key = file;
    if (processes !== undefined && !ALONE.some((part) => matches(file, part))) {
      const count = dealt.get(folder) ?? 0;
      dealt.set(folder, count + 1);
      key = `${folder} ${count % processes}`;
    }
    groups.set(key, [...(groups.get(key) ?? []), file]);
  }
  return [...groups.values()];
}

/**
 * Returns the path of a module that runs all test files of the group. The module imports the files statically, so all are loaded before the
 * first test starts.
 */
function entryOf(group: readonly string[], scratch: string): string {
  const [first = ''] = group;
  if (group.length === 1) return first;
  const name = path.relative(ROOT, first).replaceAll(path.sep, '-');
  const entry = path.join(scratch, name.replace(/\.test\.js$/, '-and-others.test.mjs'));
  const modules = HAS_FIXED_SEEDS ? [SEED_PROPERTIES, ...group] : group;
  writeFileSync(entry, modules.map((file) => `import ${JSON.stringify(pathToFileURL(file).href)};\n`).join(''));
  return entry;
}

const wanted = process.argv.slice(2).flatMap((part) => (part === '--portable' ? PORTABLE : [part]));
const chosen = [...packages().map((name) => `packages/${name}`), 'bench']
  .flatMap(testFiles)
  .filter((file) => wanted.length === 0 || wanted.some((part) => isWanted(file, part)))
  .toSorted((a, b) => rankOf(a) - rankOf(b) || (a < b ? -1 : 1));
const files = chosen.filter((file) => IS_CI || wanted.length > 0 || !SLOW.some((part) => matches(file, part)));

// Turn off inlining in the test processes, which inherit this flag. Inlining takes most of V8's compile time, and these processes exit too
// soon to benefit from it.
process.execArgv.push('--no-turbo-inlining');
// Hide NODE_EXTRA_CA_CERTS from the test processes, each of which would spend 50 ms parsing the certificates. Only npm needs the
// certificates: see installerEnvironment().
const { NODE_EXTRA_CA_CERTS: certificates } = process.env;
if (certificates !== undefined) process.env['INSTALLER_CA_CERTS'] = certificates;
delete process.env['NODE_EXTRA_CA_CERTS'];

const [idleBeforeMs, allBeforeMs] = processorTimes();
let passed = 0;
let failed = 0;
/** Number of skipped tests and suites for each reason. */
const skips = new Map<string, number>();

const scratch = mkdtempSync(path.join(tmpdir(), 'quorate-tests-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
if (!IS_CI) process.env['FEWER_ROUNDS'] ??= 'true';
if (HAS_FIXED_SEEDS) for (const name of SEED_VARIABLES) process.env[name] ??= '1000000';
if (!IS_NIGHTLY) {
  await precompile(scratch);
  process.env['PRECOMPILED_PROGRAMS'] = scratch;
}
const entries = groupsOf(files).map((group) => entryOf(group, scratch));
const stream = run({ files: entries, concurrency: FILES_AT_ONCE, timeout: FILE_TIMEOUT_MS });
stream.on('test:pass', (data) => {
  if (data.skip !== undefined && data.skip !== false) {
    const [reason = ''] = (data.skip === true ? `no reason given for "${data.name}"` : data.skip).split('\n');
    skips.set(reason, (skips.get(reason) ?? 0) + 1);
  } else if (data.details.type !== 'suite') passed += 1;
});
stream.on('test:fail', (data) => {
  if (data.details.type !== 'suite') failed += 1;
});
const report = stream.compose(new spec());
report.pipe(process.stdout, { end: false });
report.on('end', () => {
  // A renamed file must not silently drop out of a list such as PORTABLE.
  for (const part of wanted.filter((one) => !files.some((file) => isWanted(file, one)))) {
    console.error(`no test file has ${part} in its path`);
    failed += 1;
  }
  const [idleMs, allMs] = processorTimes();
  const idle = Math.round((100 * (idleMs - idleBeforeMs)) / Math.max(1, allMs - allBeforeMs));
  process.stdout.write(`\n${Math.round(performance.now() / 1000)} s, in which the CPUs were idle for ${idle} %`);
  const leftOut = chosen.length - files.length;
  if (leftOut > 0) process.stdout.write(`\n${leftOut} files of slow tests were left out: make test-all runs them too`);
  let skipped = 0;
  if (skips.size > 0) process.stdout.write('\nSkipped tests and suites:');
  for (const [reason, count] of [...skips].toSorted((a, b) => b[1] - a[1])) {
    process.stdout.write(`\n${String(count).padStart(5)}  ${reason}`);
    skipped += count;
  }
  process.stdout.write(`\n${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}\n`);
  process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
});

/**
 * Runs all tests. The last line counts them: `N passed, N failed`.
 *
 * A compiled test file runs in its own process, or in one for its folder (`SHARED`). Arguments select files whose path
 * contains one of them: `node tools/dist/run-tests.js wal http`.
 */
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus, tmpdir } from 'node:os';
import path from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { fileURLToPath, pathToFileURL } from 'node:url';

const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
/** Number of files that run at the same time: more than processors, because many tests wait for clusters and timers. */
const FILES_AT_ONCE = availableParallelism() + 2;
/** Milliseconds after which a file counts as hanging. It fails, and the others go on. */
const FILE_TIMEOUT_MS = 600_000;
/** Parts of the paths of long tests, the longest first. They run before all others, so that no processor is left alone with one at the end. */
const LONG = [
  'processes/failures',
  'installed',
  'every-call',
  '/foreign/',
  '/processes/',
  '/deploy/',
  'simulator/',
  'migrat',
  'static-cluster',
  'snapshot-command',
  'replica/dist/test/member',
  'client/',
  'recipes/',
];

/** Folders whose tests leave the process as it was. One process for each folder loads the code once, which saves a tenth of all processor time. */
const SHARED = [
  'packages/simulator/dist/test',
  'packages/proto/dist/test',
  'packages/raft/dist/test',
  'packages/replica/dist/test/replica',
  'packages/replica/dist/test/store',
  'packages/replica/dist/test/wal',
  'packages/replica/dist/test/watch',
  'packages/replica/dist/test/wire',
  'packages/server/dist/test/etcd',
].map((folder) => path.join(ROOT, folder));

function testFiles(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const at = path.join(folder, entry.name);
    if (entry.isDirectory()) return testFiles(at);
    return entry.name.endsWith('.test.js') ? [at] : [];
  });
}

/** False for the compiled output of a test whose source was removed. */
function hasSource(compiled: string): boolean {
  const source = compiled.replace(`${path.sep}dist${path.sep}`, path.sep).replace(/\.js$/, '.ts');
  return statSync(source, { throwIfNoEntry: false }) !== undefined;
}

/** Position of the file among the long ones; after them all others are equal. */
function rankOf(file: string): number {
  const name = file.replaceAll(path.sep, '/');
  const rank = LONG.findIndex((part) => name.includes(part));
  return rank === -1 ? LONG.length : rank;
}

/** Milliseconds that all processors together were idle, and in total. */
function processorTimes(): readonly [idleMs: number, allMs: number] {
  let [idleMs, allMs] = [0, 0];
  for (const { times } of cpus()) {
    idleMs += times.idle;
    for (const ms of Object.values(times)) allMs += ms;
  }
  return [idleMs, allMs];
}

/** Replaces the files of each shared folder by one file that imports them. */
function together(files: readonly string[], scratch: string): string[] {
  const groups = SHARED.map((folder) => files.filter((file) => path.dirname(file) === folder)).filter(
    (group) => group.length > 1,
  );
  const importers = groups.map((group) => {
    const name = path.relative(ROOT, path.dirname(group[0] ?? '')).replaceAll(path.sep, '-');
    const importer = path.join(scratch, `${name}.test.mjs`);
    writeFileSync(
      importer,
      group.map((file) => `await import(${JSON.stringify(pathToFileURL(file).href)});\n`).join(''),
    );
    return importer;
  });
  const grouped = new Set(groups.flat());
  return [...importers, ...files.filter((file) => !grouped.has(file))];
}

const wanted = process.argv.slice(2);
const folders = readdirSync(path.join(ROOT, 'packages')).map((name) => path.join(ROOT, 'packages', name));
const files = [...folders, path.join(ROOT, 'bench')]
  .flatMap((folder) => testFiles(path.join(folder, 'dist', 'test')))
  .filter((file) => hasSource(file))
  .filter((file) => wanted.length === 0 || wanted.some((part) => file.includes(part)))
  .toSorted((a, b) => rankOf(a) - rankOf(b) || (a < b ? -1 : 1));

// Test processes inherit this flag. They are too short-lived to gain from inlining, which takes most of the time of V8's compiler.
process.execArgv.push('--no-turbo-inlining');
// Each of a thousand processes would parse these certificates for 50 ms. Only npm needs them: see installerEnvironment().
const { NODE_EXTRA_CA_CERTS: certificates } = process.env;
if (certificates !== undefined) process.env['INSTALLER_CA_CERTS'] = certificates;
delete process.env['NODE_EXTRA_CA_CERTS'];

const [idleBeforeMs, allBeforeMs] = processorTimes();
let passed = 0;
let failed = 0;
let skipped = 0;

const scratch = mkdtempSync(path.join(tmpdir(), 'quorate-tests-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
const stream = run({ files: together(files, scratch), concurrency: FILES_AT_ONCE, timeout: FILE_TIMEOUT_MS });
stream.on('test:pass', (data) => {
  if (data.details.type === 'suite') return;
  if (data.skip !== undefined && data.skip !== false) skipped += 1;
  else passed += 1;
});
stream.on('test:fail', (data) => {
  if (data.details.type !== 'suite') failed += 1;
});
const report = stream.compose(new spec());
report.pipe(process.stdout, { end: false });
report.on('end', () => {
  if (files.length === 0) {
    console.error('no test file found');
    failed += 1;
  }
  const [idleMs, allMs] = processorTimes();
  const idle = Math.round((100 * (idleMs - idleBeforeMs)) / Math.max(1, allMs - allBeforeMs));
  process.stdout.write(`\n${Math.round(performance.now() / 1000)} s, in which the processors were idle for ${idle} %`);
  process.stdout.write(`\n${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}\n`);
  process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
});

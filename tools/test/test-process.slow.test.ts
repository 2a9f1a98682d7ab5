/** Tests that the runner reports each way in which a test file can fail. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { Report } from '../tests/report.js';
import { type Limits, runInProcess } from '../tests/test-process.js';

const PATIENT: Limits = { fileMs: 60_000, exitMs: 60_000 };
const GOOD = `test('good', () => {});`;

/** Runs the sources as the files 0.test.ts, 1.test.ts and so on of the package `one`. */
async function run(t: TestContext, sources: readonly string[], limits = PATIENT, name?: string) {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-runner-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const paths = new Map<string, string>();
  for (const [at, source] of sources.entries()) {
    paths.set(`packages/one/test/${at}.test.ts`, path.join(folder, `${at}.mjs`));
    writeFileSync(
      path.join(folder, `${at}.mjs`),
      `import { after, before, describe, test } from 'node:test';\n${source}`,
    );
  }
  const lines: string[] = [];
  const files = [...paths.keys()];
  const report = new Report(files, {
    isVerbose: false,
    commandFor: (again) => `run ${again.join(' ')}`,
    print: (text) => lines.push(text),
  });
  await runInProcess(paths, { env: { TEST_SEED: '1' }, limits, name }, report);
  report.finish(files);
  report.printSkips();
  report.printFailures();
  return { report, count: String(report.count), output: lines.join('\n') };
}

test('passing tests are summarized in one line per package, without their output', async (t) => {
  const noisy = `describe('suite', () => { test('noisy', () => { process.stdout.write('no line end'); }); ${GOOD} });`;
  const { output } = await run(t, [noisy, `await null; ${GOOD}`]);
  assert.match(output, /^one +\d+ s of CPU {2}3 passed, 0 failed$/);
});

test('a failure report includes the file, the test name, the error and a command to rerun the test', async (t) => {
  const bad = `describe('outer', () => test('inner', () => { throw new Error('wrong', { cause: 'deeper' }); }));`;
  const { count, output } = await run(t, [GOOD, bad, GOOD]);
  assert.equal(count, '2 passed, 1 failed');
  assert.match(output, /^FAILED {3}packages\/one\/test\/1.test.ts: outer > inner\n/);
  assert.match(output, /Error: wrong.*1\.mjs:2.*deeper.*Repeat: run packages\/one\/test\/1.test.ts$/s);
});

test('the summary groups skipped tests by skip reason', async (t) => {
  const { count, output } = await run(t, [
    `test('a', { skip: 'no etcd' }); test('b', (t) => t.skip('no etcd')); test.todo('c'); ${GOOD}`,
  ]);
  assert.equal(count, '1 passed, 0 failed, 3 skipped');
  assert.match(output, / 2 {2}no etcd$/m);
});

test('--name runs only the tests and suites whose title contains the given text', async (t) => {
  const other = `test('put x', () => { throw new Error('ran'); });`;
  const sources = [`test('a put() [x] x', () => {}); ${other}`, other, `describe('put() [x]', () => { ${GOOD} });`];
  assert.equal((await run(t, sources, PATIENT, 'put() [x]')).count, '2 passed, 0 failed');
  assert.equal((await run(t, sources, PATIENT, 'put() [x] > good')).count, '1 passed, 0 failed');
});

test('a test file that fails to load is reported even when tests are filtered with --name', async (t) => {
  assert.equal((await run(t, [`throw new Error('at load');`, GOOD], PATIENT, 'good')).count, '1 passed, 1 failed');
});

test('a top-level after() hook runs only when all test files in the process have finished', async (t) => {
  const first = `${GOOD} after(() => { globalThis.isOver = true; });`;
  const slow = `await new Promise((resolve) => setImmediate(resolve)); test('b', () => { if (globalThis.isOver) throw 'early'; });`;
  assert.equal((await run(t, [first, slow])).count, '2 passed, 0 failed');
});

test('CPU time is measured separately for each test file', async (t) => {
  const busy = `test('busy', () => { const from = process.cpuUsage(); while (process.cpuUsage(from).user < 300_000); });`;
  const { report } = await run(t, [GOOD, busy]);
  const [idle = 1, used = 0] = [...report.costs.values()].map(({ cpuSeconds }) => cpuSeconds);
  assert.ok(used >= 0.28 && idle < used, `${idle} and ${used}`);
});

const FAULTS: readonly (readonly [name: string, source: string, shown: RegExp])[] = [
  [
    'throws after its tests but resets the exit code to 0',
    `test('a', () => { setTimeout(() => { throw new Error('late'); }, 50); }); process.on('exit', () => { process.exitCode = 0; });`,
    /late/,
  ],
  ['throws while it loads', `throw new Error('at load');`, /0.test.ts: the file loads.*at load/s],
  ['has a suite that throws', `describe('s', () => { throw new Error('in suite'); });`, /in suite/],
  ['has a failing hook', `describe('s', () => { after(() => { throw new Error('in hook'); }); ${GOOD} });`, /in hook/],
  [
    'has a failing hook at its top level',
    `after(() => { throw new Error('last hook'); }); ${GOOD}`,
    /last hook.*Repeat: run \S+0.test.ts \S+1.test.ts/s,
  ],
  [
    'calls process.exit(0) during a test',
    `test('a', () => process.exit(0));`,
    /ended with code 0 before.*1.test.ts.*did not run/s,
  ],
  [
    'is killed',
    `test('a', () => { console.error('dying'); process.kill(process.pid, 'SIGKILL'); });`,
    /SIGKILL.*dying/s,
  ],
  [
    'throws after its tests have finished',
    `test('a', () => { setTimeout(() => { throw new Error('late'); }, 50); });`,
    /late/,
  ],
];

for (const [name, source, shown] of FAULTS) {
  test(`the runner reports a failure when a test file ${name}`, async (t) => {
    const { report, output } = await run(t, [source, GOOD]);
    assert.ok(report.count.failed > 0, output);
    assert.match(output, shown);
  });
}

test('a test process that hangs is killed and reported as failed', async (t) => {
  const hangs = await run(t, [`test('a', () => { for (;;); });`], { ...PATIENT, fileMs: 300 });
  assert.match(hangs.output, /hung for 0.3 s before its last test/);
  const waits = await run(t, [`test('a', () => new Promise(() => {}));`], { ...PATIENT, fileMs: 1000 });
  assert.match(waits.output, /FAILED/);
  const stays = await run(t, [`setInterval(() => {}, 1000); ${GOOD}`], { ...PATIENT, exitMs: 100 });
  assert.equal(stays.count, '1 passed, 1 failed');
  assert.match(stays.output, /hung for 0.1 s after its last test/);
});

/**
 * Runs the same seeds every time, so that a new failure points to a code change rather than a new seed. Also checks
 * that a seed always produces the same run: in the same process, in another process, and on another Node.js version.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type RunResult, run } from '../src/index.js';
import { otherNode } from './other-node.js';

const BIN = fileURLToPath(new URL('../src/bin.js', import.meta.url));
const SEEDS = 8;
/** Seeds whose runs are short. The test runs each seed again with the timeline enabled. */
const REPEATED = [2, 5];
/** Number of seeds that are rerun in a child process, to compare the results. */
const ELSEWHERE = 2;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

const results: RunResult[] = [];

test(`seeds 1 to ${SEEDS} produce distinct runs without a violation`, () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const result = run({ seed });
    assert.equal(result.failure, undefined, `seed ${seed}: ${result.failure?.message}`);
    results.push(result);
  }
  assert.equal(new Set(results.map(({ hash }) => hash)).size, SEEDS);
});

test('the fixed seeds exercise retried writes, late duplicate requests and terminated sessions', () => {
  const occurred = new Set(results.flatMap(({ sessions }) => Object.keys(sessions)));
  const wanted = [
    'repetitions recognised',
    'duplicates after the session',
    'sessions expired',
    'request ids unsupported',
  ];
  assert.deepEqual(
    wanted.filter((situation) => !occurred.has(situation)),
    [],
  );
});

test('the "forced-member" fault plan causes no violation while a learner is being promoted', () => {
  const { scenario, failure } = run({ seed: 1_798_231_190 });
  assert.deepEqual([scenario.plan, failure], ['forced-member', undefined]);
});

test('a seed produces the same events whether or not a timeline is recorded', () => {
  for (const seed of REPEATED) {
    const { hash, events, operations, lines } = run({ seed, linesMax: 50 });
    const first = results[seed - 1];
    assert.deepEqual([hash, events, operations], [first?.hash, first?.events, first?.operations]);
    assert.equal(lines.length, 50);
  }
});

test('a seed reproduces the same run across processes and Node.js versions', async (t) => {
  const other = await otherNode();
  const isThere = 'program' in other;
  assert.ok(isThere || process.env['CI'] !== 'true', isThere ? '' : other.missing);
  const program = isThere ? other.program : process.execPath;
  const args = [BIN, '--seed', '1', '--runs', `${ELSEWHERE}`, '--json', '--keep-going', '--no-shrink'];
  const { stdout } = await promisify(execFile)(program, args, { maxBuffer: OUTPUT_BYTES_MAX });
  const elsewhere = stdout.split('\n', ELSEWHERE).map((line) => {
    const { hash, events } = JSON.parse(line) as Pick<RunResult, 'hash' | 'events'>;
    return [hash, events];
  });
  assert.deepEqual(
    elsewhere,
    results.slice(0, ELSEWHERE).map(({ hash, events }) => [hash, events]),
  );
  const version = (await promisify(execFile)(program, ['--version'])).stdout.trim();
  assert.equal(version === process.version, !isThere);
  t.diagnostic(`${ELSEWHERE} runs are the same on ${process.version} and ${version}`);
  if (!isThere) t.skip(`compared only with the same Node.js: ${other.missing}`);
});

/** Tests the output and exit codes of the simulator's command line. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { main } from '../src/cli/main.js';
import { type Summary, Totals } from '../src/cli/totals.js';
import { run } from '../src/index.js';
import { scenarioOf } from '../src/swarm/run.js';
import { contradictionIn, validateOverrides } from '../src/world/scenario-validation.js';

interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

async function simulate(...args: readonly string[]): Promise<Ran> {
  let out = '';
  let err = '';
  const io = { command: 'sim', out: (text: string) => void (out += text), err: (text: string) => void (err += text) };
  const code = await main(args, io);
  return { code, out, err };
}

test('--runs simulates the given number of seeds and prints a summary', async () => {
  const { code, out, err } = await simulate('--seed', '5', '--runs', '2');
  assert.equal(code, 0);
  // stderr need not be empty: on a slow machine, the command prints progress lines there.
  assert.doesNotMatch(err, /FAILED/);
  assert.match(
    out,
    /^2 runs, 0 failed; \d+ s of virtual time in \d+\.\d s \(\d+ times real time\); \d+ operations, \d+ faults, \d+ crashes, \d+ events\noperations: \d+ answered, \d+ refused, \d+ of unknown outcome\nfaults: \d+ [a-z-]+, .*\nsessions: \d+ [a-z ]+, .*\nmemory: \d+ MiB at most\n$/,
  );
});

test('--minutes starts new runs until the time is up', async (t) => {
  // Each run appears to take 40 seconds, so the second one starts within the minute and a third does not.
  t.mock.getter(Totals.prototype, 'realMs', function (this: Totals) {
    return this.runs * 40_000;
  });
  const { code, out } = await simulate('--seed', '5', '--minutes', '1');
  assert.equal(code, 0);
  assert.match(out, /^2 runs, 0 failed;/);
});

test('--minutes completes at least one run even if the time limit is very short', async () => {
  const { code, out } = await simulate('--seed', '11', '--minutes', '0.001', '--json');
  assert.equal(code, 0);
  assert.equal((JSON.parse(out.split('\n')[0] ?? '') as { hash: string }).hash, run({ seed: 11 }).hash);
});

/** Invalid settings that make every run fail: the heartbeat interval is longer than the election timeout. */
const IMPOSSIBLE = ['--set', '{"heartbeatTicks":5,"electionTicks":1}'];

test('a failing run prints its timeline and replay command, and exits with code 1', async () => {
  const { code, out, err } = await simulate('--seed', '3', '--runs', '5', '--lines', '3', ...IMPOSSIBLE);
  assert.deepEqual([code, err], [1, '']);
  const lines = out.trim().split('\n');
  assert.match(lines[0] ?? '', /^seed 3 FAILED electionTicks \(1\) must be greater than heartbeatTicks/);
  assert.match(lines[1] ?? '', /^ +\d+\.\d{3} \S+ +[a-z]+ +\S/);
  assert.match(lines.at(-5) ?? '', /^1 runs, 1 failed; /);
  assert.equal(lines.at(-1), 'failed: seed 3 (exception)');
  const [, command = '', settings = ''] = /^replay: (?<command>sim --seed 3 --set) '(?<settings>.*)'$/m.exec(out) ?? [];
  assert.equal(command, 'sim --seed 3 --set');
  assert.deepEqual((JSON.parse(settings) as { faults: unknown }).faults, {});
  const again = await simulate('--seed', '3', '--set', settings, '--lines', '3', '--no-shrink');
  assert.equal(again.code, 1);
  assert.deepEqual(again.out.split('\n').slice(0, 4), lines.slice(0, 4));
});

test('--json prints one line per run, and --keep-going continues after a failure', async () => {
  const { code, out, err } = await simulate(
    '--seed',
    '3',
    '--runs',
    '2',
    '--json',
    '--no-shrink',
    '--keep-going',
    ...IMPOSSIBLE,
  );
  assert.equal(code, 1);
  const told = out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { seed: number; failure: { rule: string }; summary: Summary });
  const { summary } = told.pop() ?? {};
  assert.deepEqual([summary?.runs, summary?.failures, summary?.failed[1]], [2, 2, { seed: 4, rule: 'exception' }]);
  assert.ok((summary?.speed ?? 0) > 0);
  assert.deepEqual(
    told.map(({ seed, failure }) => [seed, failure.rule]),
    [
      [3, 'exception'],
      [4, 'exception'],
    ],
  );
  assert.match(err, /seed 3 FAILED[^]*seed 4 FAILED/);
});

function line(fields: object): string {
  return `${JSON.stringify({ key: 'k', outcome: 'ok', ...fields })}\n`;
}

test('--check-history exits with 0 for a linearizable history, 1 for a violation and 2 for an invalid file', async () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-history-'));
  const file = path.join(folder, 'history.jsonl');
  const written = line({ kind: 'put', value: 'a', invokedMs: 1, endedMs: 2 });
  try {
    writeFileSync(file, written + line({ kind: 'get', found: 'a', invokedMs: 3, endedMs: 4 }));
    assert.deepEqual(await simulate('--check-history', file), {
      code: 0,
      out: '2 operations on 1 key: linearizable\n',
      err: '',
    });
    writeFileSync(file, written + line({ kind: 'get', found: null, invokedMs: 3, endedMs: 4 }));
    const { code, out } = await simulate('--check-history', file);
    assert.equal(code, 1);
    assert.match(
      out,
      /^no linearizable order explains .*: get k: found null.*\n2 operations on 1 key: NOT linearizable\n$/,
    );
    const json = await simulate('--check-history', file, '--json');
    assert.equal((JSON.parse(json.out) as { violations: unknown[] }).violations.length, 1);
    writeFileSync(file, `${written}nothing\n`);
    assert.deepEqual(await simulate('--check-history', file), {
      code: 2,
      out: '',
      err: `${file}: line 2: invalid JSON\n`,
    });
    assert.equal((await simulate('--check-history', path.join(folder, 'missing'))).code, 2);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('every randomly generated scenario is a valid value for --set', async () => {
  for (let seed = 1; seed <= 2_000; seed += 1) {
    const scenario = scenarioOf(seed);
    validateOverrides(scenario);
    assert.equal(contradictionIn(scenario), undefined);
  }
  assert.equal((await simulate('--seed', '3', '--set', JSON.stringify(scenarioOf(3)))).code, 0);
});

test('the command prints its usage and exits with code 2 when given invalid arguments', async () => {
  for (const [args, reason] of [
    [['--recipe', 'soup'], '--recipe: unknown recipe "soup"; allowed: lock,'],
    [['--runs', 'many'], '--runs: invalid value "many": expected an integer'],
    [['--minutes', '0'], '--minutes: invalid value "0": expected a positive number'],
    [['--without', 'rain'], '--without: unknown fault "rain"'],
    [['--set', '{'], '--set: '],
    [['--set', '5'], '--set: expected an object of scenario settings, got 5'],
    [['--set', '[]'], '--set: expected an object of scenario settings, got []'],
    [['--runs', '0'], '--runs: invalid value "0": expected an integer of at least 1'],
    [['--seed', ''], '--seed: invalid value "": expected an integer of at least 0'],
    [['--set', '{"mebmers":3}'], '--set: unknown scenario setting "mebmers"; allowed: members, founding, stormMs, '],
    [['--set', '{"toString":3}'], '--set: unknown scenario setting "toString"'],
    [['--set', '{"members":0}'], '--set: invalid value 0 for members; allowed: an integer from 1 to 15'],
    [['--set', '{"members":"x"}'], '--set: invalid value "x" for members; allowed: an integer'],
    [
      ['--set', '{"faults":{"bogus":3}}'],
      '--set: invalid value {"bogus":3} for faults; allowed: an object with any of crash, ',
    ],
    [['--set', '{"faults":{"crash":0.5}}'], '--set: invalid value {"crash":0.5} for faults; allowed: '],
    [['--set', '{"faults":["crash"]}'], '--set: invalid value ["crash"] for faults; allowed: '],
    [['--set', '{"limits":{"appendBytesMax":0}}'], '--set: invalid value {"appendBytesMax":0} for limits; allowed: '],
    [
      ['--set', '{"storeMix":{"put":1}}'],
      '--set: invalid value {"put":1} for storeMix; allowed: an object with put, delete, ',
    ],
    [['--set', '{"plan":"luck"}'], '--set: invalid value "luck" for plan; allowed: lonely-leader, '],
    [['--set', '{"dropChance":2}'], '--set: invalid value 2 for dropChance; allowed: a number from 0 to 1'],
    [['--set', '{"tickMs":null}'], '--set: invalid value null for tickMs; allowed: a number from 1 to '],
    [['--runs', '2', '--minutes', '1'], '--runs and --minutes'],
    [['--nothing'], "Unknown option '--nothing'"],
    [['seed'], 'Unexpected argument'],
  ] as const) {
    const { code, out, err } = await simulate(...args);
    assert.deepEqual([code, out], [2, ''], args.join(' '));
    assert.ok(err.startsWith(reason), err);
    assert.match(err, /^Usage: sim /m);
  }
  for (const [parts, reason] of [
    ['{"gets":0,"puts":0,"deletes":0,"swaps":0}', 'at least one of "gets", "puts", "deletes" and "swaps"'],
    ['{"storeClients":1,"storeKeys":0}', '"storeKeys" must be greater than 0 when "storeClients" is set'],
  ] as const) {
    const { code, out, err } = await simulate('--seed', '5', '--set', parts);
    assert.deepEqual([code, out], [2, '']);
    assert.match(err, new RegExp(`^--set: invalid scenario for seed 5: .*${reason}`));
  }
  const { code, out, err } = await simulate('-h');
  assert.deepEqual([code, err], [0, '']);
  assert.match(out, /^Usage: sim \[options\][^]*Examples:\n {2}sim --seed 1 /);
});

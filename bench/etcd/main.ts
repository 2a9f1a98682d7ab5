/**
 * Measures Quorate beside etcd: the figures of the README and of docs/reference/benchmarks.md, which explains the
 * method.
 *
 *     node bench/dist/etcd/main.js [--write] [--rounds 3] [--scale 1]
 *     node bench/dist/etcd/main.js --rows 'serializable read, 64'
 *
 * --write     puts the tables into both pages, besides printing them
 * --rows      measures only throughput, for the rows whose names match this regular expression (throughput.ts)
 * --rounds    how often each row of throughput and each fault is measured
 * --scale     multiplies the durations and the number of listed keys
 *
 * A measurement that fails is left out, and the exit code is then 1. bench/results/etcd.json and the pages are updated
 * after every measurement, so an interruption loses little.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { buildGoClient } from '../load/callers.js';
import { machine, requireTools, today, versionOf } from './cluster.js';
import { measureRound } from './heavy.js';
import { measureLoneRequests } from './lone-requests.js';
import { FAULTS, measureLoss } from './member-loss.js';
import { positive } from './options.js';
import { type Pair, type Results, sections, throughputTables, withSections } from './report.js';
import { ETCD, ROOT, SYSTEMS, type SystemName } from './systems.js';
import { measureThroughput, rowsOf } from './throughput.js';

const RESULTS = path.join(ROOT, 'bench', 'results', 'etcd.json');
const PAGES = ['docs/reference/benchmarks.md', 'README.md'];
const LONE_SECONDS = 120;
const LISTED_KEYS = 1_000_000;
const LISTS = 3;
/** Time limits for one system's part of a measurement, in seconds. They only end a measurement that is stuck. */
const TIMEOUTS = { throughput: 90, failover: 60, lone: 360, list: 180 } as const;

const { values } = parseArgs({
  options: {
    write: { type: 'boolean', default: false },
    rows: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    scale: { type: 'string', default: '1' },
  },
});
const rows = rowsOf(values.rows);
const rounds = Math.ceil(positive('rounds', values.rounds));
const scale = positive('scale', values.scale);
if (values.write && values.rows !== undefined) throw new Error('--write needs all published rows: leave out --rows');

function setup(): string {
  const etcd = versionOf(ETCD).replace(' Version:', '');
  const { version } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as { version: string };
  const versions = `Quorate ${version} on Node.js ${process.versions.node}, ${etcd}, ${versionOf('h2load')}`;
  return `${machine()}. ${versions}, ${today()}.${scale === 1 ? '' : ` Measured with \`--scale ${scale}\`.`}`;
}

requireTools();
const results: Results = { setup: setup(), throughput: {}, failover: {}, listedKeys: Math.ceil(LISTED_KEYS * scale) };
const problems: string[] = [];

/** Returns the path and the new text of each page to write. */
function pages(): (readonly [string, string])[] {
  return (values.write ? PAGES : []).map((page) => {
    const file = path.join(ROOT, page);
    try {
      return [file, withSections(readFileSync(file, 'utf8'), sections(results, rows))];
    } catch (error) {
      throw new Error(`cannot write ${page}: ${(error as Error).message}`, { cause: error });
    }
  });
}

/** Runs one measurement and saves the results. A failure is only noted, so that the other measurements still run. */
async function attempt(name: string, measure: () => Promise<void>): Promise<void> {
  console.error(`${Math.round(performance.now() / 1000)} s: ${name}`);
  try {
    await measure();
  } catch (error) {
    console.error(error);
    problems.push(`${name}: ${(error as Error).message.split('\n')[0]}`);
    return;
  }
  mkdirSync(path.dirname(RESULTS), { recursive: true });
  writeFileSync(RESULTS, `${JSON.stringify(results, undefined, 1)}\n`);
  for (const [file, text] of pages()) writeFileSync(file, text);
}

function timeoutMs(kind: keyof typeof TIMEOUTS): number {
  return Math.ceil(TIMEOUTS[kind] * 1000 * Math.max(1, scale));
}

/**
 * Measures both systems. The order changes with each round, because the first system's load may slow down the second.
 */
async function inTurns<T>(round: number, measure: (name: SystemName) => Promise<T>): Promise<Pair<T>> {
  const pair: Partial<Record<SystemName, T>> = {};
  for (const name of round % 2 === 1 ? SYSTEMS : SYSTEMS.toReversed()) pair[name] = await measure(name);
  return pair as Pair<T>;
}

async function throughputRound(round: number): Promise<void> {
  for (const row of rows) {
    await attempt(`${row.name}, round ${round}`, async () => {
      const pair = await inTurns(round, (name) => measureThroughput(name, row, scale, timeoutMs('throughput')));
      results.throughput[row.name] = [...(results.throughput[row.name] ?? []), pair];
    });
  }
}

async function waits(): Promise<void> {
  for (const fault of FAULTS) {
    await attempt(fault, async () => {
      buildGoClient();
      results.failover[fault] = await inTurns(1, (name) =>
        measureLoss(name, fault, rounds, rounds * timeoutMs('failover')),
      );
    });
  }

  await attempt('lone requests', async () => {
    results.lone = await measureLoneRequests(LONE_SECONDS * scale, timeoutMs('lone'));
  });

  await attempt('small requests beside a list', async () => {
    results.list = await inTurns(1, (name) => measureRound(name, LISTS, results.listedKeys, timeoutMs('list')));
  });
}

// A page without markers must fail now, not after the first measurement.
pages();
if (values.rows === undefined) await waits();
for (let round = 1; round <= rounds; round++) await throughputRound(round);

const { summary: _, ...details } = sections(results, rows);
console.log(
  values.rows === undefined
    ? Object.values(details).join('\n\n')
    : `${results.setup}\n\n${throughputTables(results, rows)}`,
);
for (const problem of problems) console.error(`left out: ${problem}`);
// A measurement that timed out may still be polling its dead cluster.
process.exit(problems.length === 0 ? 0 : 1);

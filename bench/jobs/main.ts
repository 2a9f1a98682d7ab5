/**
 * Measures what a Node.js program gets from Quorate's client and recipes, beside Redis with its usual libraries.
 * docs/reference/benchmarks.md explains the method.
 *
 *     node bench/dist/jobs/main.js [--write] [--rounds 3] [--seconds 1] [--rows REGEX] [--systems REGEX] [--before CHECKOUT]
 *
 * --write     puts the tables into that page and the README, besides printing them
 * --seconds   the duration of each row's warm-up, and of its measurement
 * --before    adds a column for `connect()` and a member of another built checkout
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { EtcdServers, freePorts } from '@quorate/testkit';
import { machine, today, versionOf } from '../etcd/cluster.js';
import { positive } from '../etcd/options.js';
import { table, withSections } from '../etcd/report.js';
import { median, shown } from '../etcd/statistics.js';
import { ROOT } from '../etcd/systems.js';
import type { Rates, Target } from './program.js';
import { programOf } from './quorate.js';
import { libraryVersions, REDIS_SERVER, startRedis } from './redis.js';
import { ROWS } from './rows.js';

const PROGRAM = fileURLToPath(new URL('program.js', import.meta.url));
const REDIS = 'Redis';

const { values } = parseArgs({
  options: {
    write: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1' },
    rows: { type: 'string' },
    systems: { type: 'string' },
    before: { type: 'string' },
  },
});
const { before } = values;
if (values.write && (values.rows ?? values.systems ?? before) !== undefined) {
  throw new Error('--write needs the published table: leave out --rows, --systems and --before');
}
const rounds = Math.ceil(positive('rounds', values.rounds));
const ms = positive('seconds', values.seconds) * 1000;
const rows = matching('rows', Object.keys(ROWS));

function matching(option: 'rows' | 'systems', all: readonly string[]): readonly string[] {
  const found = all.filter((name) => new RegExp(values[option] ?? '').test(name));
  if (found.length === 0) throw new Error(`--${option} matches none of: ${all.join('; ')}`);
  return found;
}

async function run(target: Target): Promise<Rates> {
  const task = JSON.stringify({ target, rows, ms });
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, task], { timeout: rows.length * ms * 60 });
  return JSON.parse(stdout) as Rates;
}

async function inDirectory(measure: (dir: string) => Promise<Rates>): Promise<Rates> {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-jobs-'));
  try {
    return await measure(dir);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

async function onRedis(dir: string): Promise<Rates> {
  const [port = 0] = await freePorts(1);
  const stop = await startRedis(dir, port);
  try {
    return await run({ kind: 'redis', port });
  } finally {
    await stop();
  }
}

async function onCluster(checkout: string, members: number): Promise<Rates> {
  const servers = await EtcdServers.start({
    command: [process.execPath, programOf(checkout, 'quorate-etcd')],
    members,
  });
  try {
    return await run({ kind: 'connect', checkout, endpoints: servers.endpoints.join(',') });
  } finally {
    await servers.stop();
  }
}

const SYSTEMS: Readonly<Record<string, () => Promise<Rates>>> = {
  [REDIS]: () => inDirectory(onRedis),
  ...(before !== undefined && { before: () => onCluster(before, 1) }),
  '`connect()`': () => onCluster(ROOT, 1),
  '`connect()`, three members': () => onCluster(ROOT, 3),
  '`open()`': () => inDirectory((dir) => run({ kind: 'open', checkout: ROOT, dir })),
};
const systems = matching('systems', Object.keys(SYSTEMS));

const measured = new Map(systems.map((name) => [name, [] as Rates[]]));
for (let round = 1; round <= rounds; round++) {
  for (const name of round % 2 === 1 ? systems : systems.toReversed()) {
    console.error(`${Math.round(performance.now() / 1000)} s: ${name}, round ${round}`);
    measured.get(name)?.push(await (SYSTEMS[name] as () => Promise<Rates>)());
  }
}

/** The first system is the one that the others are compared with, round by round. */
function cellsOf(row: string, withRatios: boolean): string[] {
  const columns = [...measured.values()].map((all) => all.map((rates) => rates[row] ?? Number.NaN));
  return columns.map((rates, column) => {
    const ratio = median(rates.map((rate, round) => rate / (columns[0]?.[round] ?? Number.NaN)));
    return shown(median(rates)) + (withRatios && column > 0 ? ` (${shown(ratio, 2)})` : '');
  });
}

function tableOf(withRatios: boolean): string {
  return table(
    ['calls per second', ...systems],
    rows.map((row) => [row].concat(cellsOf(row, withRatios))),
  );
}

function setup(): string {
  const { version } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as { version: string };
  const redis = `Redis ${/v=(\S+)/.exec(versionOf(REDIS_SERVER))?.[1]} with ${libraryVersions()}`;
  return `${machine()}. Quorate ${version}, Node.js ${process.versions.node}, ${redis}, ${today()}.`;
}

console.log(tableOf(true));
if (values.write) {
  const texts = { 'README.md': tableOf(false), 'docs/reference/benchmarks.md': `${setup()}\n\n${tableOf(true)}` };
  for (const [page, jobs] of Object.entries(texts)) {
    const file = path.join(ROOT, page);
    writeFileSync(file, withSections(readFileSync(file, 'utf8'), { jobs }));
  }
}

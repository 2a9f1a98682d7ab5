/**
 * Measures what a Node.js program gets from Quorate's client and recipes, beside Redis with its usual libraries.
 * docs/reference/benchmarks.md explains the method.
 *
 *     node bench/dist/jobs/main.js [--write] [--rounds 3] [--seconds 1] [--keys 1000000]
 *                                  [--rows REGEX] [--systems REGEX] [--before CHECKOUT]
 *
 * --write     puts the tables into that page, besides printing them; with --rows, it replaces only those rows
 * --seconds   the duration of each run of a row, in its warm-up and in its measurement
 * --keys      the number of keys in a row of memory
 * --before    adds a column for `connect()` and a member of another built checkout
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { EtcdServers, freePorts } from '@quorate/testkit';
import { versionOf } from '../etcd/cluster.js';
import { matching, positive } from '../etcd/options.js';
import { sectionWithRows, table, withSections } from '../etcd/report.js';
import { median, shown } from '../etcd/statistics.js';
import { ROOT } from '../etcd/systems.js';
import { MEMORY_ROWS } from './memory.js';
import type { Rates, Target } from './program.js';
import { programOf } from './quorate.js';
import { libraryVersions, REDIS_SERVER, startRedis } from './redis.js';
import { ROWS, TIME_ROWS } from './rows.js';

const PROGRAM = fileURLToPath(new URL('program.js', import.meta.url));
const REDIS = 'Redis';

const { values } = parseArgs({
  options: {
    write: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1' },
    keys: { type: 'string', default: '1000000' },
    rows: { type: 'string' },
    systems: { type: 'string' },
    before: { type: 'string' },
  },
});
const { before } = values;
if (values.write && (values.systems ?? before) !== undefined) {
  throw new Error('--write needs the published columns: leave out --systems and --before');
}
const rounds = Math.ceil(positive('rounds', values.rounds));
const ms = positive('seconds', values.seconds) * 1000;
const keys = positive('keys', values.keys);
const chosen = matching('rows', values.rows, Object.keys({ ...ROWS, ...TIME_ROWS, ...MEMORY_ROWS }));
const rateRows = chosen.filter((row) => row in ROWS);
const timeRows = chosen.filter((row) => row in TIME_ROWS);
const memoryRows = chosen.filter((row) => row in MEMORY_ROWS);

type Rows = readonly string[];

async function run(rows: Rows, target: Target, pid?: number): Promise<Rates> {
  const task = JSON.stringify({ target, rows, ms, keys, pid });
  const timeout = Math.ceil(rows.length * ms * 200 + keys + 60_000);
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, task], { timeout });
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

async function onRedis(rows: Rows, dir: string): Promise<Rates> {
  const [port = 0] = await freePorts(1);
  const { pid, stop } = await startRedis(dir, port);
  try {
    return await run(rows, { kind: 'redis', port }, pid);
  } finally {
    await stop();
  }
}

async function onCluster(rows: Rows, checkout: string, members: number): Promise<Rates> {
  const servers = await EtcdServers.start({
    command: [process.execPath, programOf(checkout, 'quorate-etcd')],
    members,
  });
  try {
    return await run(
      rows,
      { kind: 'connect', checkout, endpoints: servers.endpoints.join(',') },
      servers.member(0).pid,
    );
  } finally {
    await servers.stop();
  }
}

const THREE = '`connect()`, three members';
const SYSTEMS: Readonly<Record<string, (rows: Rows) => Promise<Rates>>> = {
  [REDIS]: (rows) => inDirectory((dir) => onRedis(rows, dir)),
  ...(before !== undefined && { before: (rows: Rows) => onCluster(rows, before, 1) }),
  '`connect()`': (rows) => onCluster(rows, ROOT, 1),
  [THREE]: (rows) => onCluster(rows, ROOT, 3),
  '`open()`': (rows) => inDirectory((dir) => run(rows, { kind: 'open', checkout: ROOT, dir })),
};
const systems = matching('systems', values.systems, Object.keys(SYSTEMS));

function measure(name: string, rows: Rows, step: string): Promise<Rates> {
  console.error(`${Math.round(performance.now() / 1000)} s: ${name}, ${step}`);
  return (SYSTEMS[name] as (rows: Rows) => Promise<Rates>)(rows);
}

/** The results of each round, by system. */
type Measured = ReadonlyMap<string, Rates[]>;

const speed: Measured = new Map(systems.map((name) => [name, []]));
for (let round = 1; round <= rounds && rateRows.length + timeRows.length > 0; round++) {
  for (const name of round % 2 === 1 ? systems : systems.toReversed()) {
    speed.get(name)?.push(await measure(name, [...rateRows, ...timeRows], `round ${round}`));
  }
}

// Each of three members holds all keys, so one member says it all. Each row needs a new server, which has no freed
// memory to use again.
const memory: Measured = new Map(systems.filter((name) => name !== THREE).map((name) => [name, [{}]]));
for (const [name, [bytes = {}]] of memory) {
  for (const row of memoryRows) Object.assign(bytes, await measure(name, [row], row));
}

/** The first system is the one that the others are compared with, round by round. */
function cellsOf(measured: Measured, row: string): string[] {
  const columns = [...measured.values()].map((all) => all.map((rates) => rates[row] ?? Number.NaN));
  return columns.map((rates, column) => {
    const ratio = median(rates.map((rate, round) => rate / (columns[0]?.[round] ?? Number.NaN)));
    return shown(median(rates)) + (column > 0 ? ` (${shown(ratio, 2)})` : '');
  });
}

function tableOf(title: string, measured: Measured, rows: Rows): string {
  if (rows.length === 0) return '';
  return table(
    [title, ...measured.keys()],
    rows.map((row) => [row].concat(cellsOf(measured, row))),
  );
}

function setup(): string {
  return `Redis ${/v=(\S+)/.exec(versionOf(REDIS_SERVER))?.[1]} with ${libraryVersions()}.`;
}

const tables = [
  tableOf('calls per second', speed, rateRows),
  tableOf('microseconds', speed, timeRows),
  tableOf('bytes of memory for', memory, memoryRows),
]
  .filter((text) => text !== '')
  .join('\n\n');
console.log(tables);
if (values.write) {
  const file = path.join(ROOT, 'docs/reference/benchmarks.md');
  const page = readFileSync(file, 'utf8');
  const jobs = values.rows === undefined ? `${setup()}\n\n${tables}` : sectionWithRows(page, 'jobs', tables);
  writeFileSync(file, withSections(page, { jobs }));
}

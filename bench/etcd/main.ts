/**
 * Compares Quorate with etcd by running the same workloads on this machine, alternating between the two systems.
 *
 *     make bench-etcd                     the short form, some minutes
 *     make bench-etcd FORM=long           the table in docs/reference/benchmarks.md
 *     node bench/dist/etcd/main.js [--form short|long] [--rounds 3] [--seconds 4] [--rows put] [--with tls,users] [--write FILE]
 *
 * `--with tls` encrypts client and peer traffic, and `--with users` makes all calls as an authenticated user. All load goes to the leader.
 *
 * Each round starts three clusters per system, with empty data folders. The first cluster is measured in its first seconds, and the second
 * in its first minute. The third runs all other benchmarks: first on a fresh store, and then after a burst of writes has filled the store.
 *
 * Prints a table, and writes bench/results/etcd.json and etcd.svg. `--write` also inserts the table, the machine and the versions between
 * the two `measured` comments in a Markdown page.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { chart } from './chart.js';
import { machine, requireTools, versionOf } from './cluster.js';
import { guardsOf } from './guards.js';
import { type Measured, summarise, table } from './report.js';
import { formOf, matchingGroups, measureRow, runRound } from './round.js';
import type { Row } from './rows.js';
import { SYSTEMS, type System, type SystemMember } from './systems.js';

const RESULTS = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..', 'results');

const { values } = parseArgs({
  options: {
    form: { type: 'string', default: 'short' },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    rows: { type: 'string', default: '' },
    write: { type: 'string' },
    with: { type: 'string', default: '' },
    systems: { type: 'string', default: SYSTEMS.join(',') },
  },
});
const form = formOf(values.form);
const rounds = Number(values.rounds ?? form.rounds);
const seconds = Number(values.seconds ?? form.seconds);
const groups = matchingGroups(new RegExp(values.rows));
const guards = guardsOf(values.with);
const systems = SYSTEMS.filter((name) => values.systems.split(',').includes(name));

/** Markers that enclose the results table in a Markdown page. */
const BEGIN = '<!-- measured -->\n';
const END = '\n<!-- /measured -->';
const PLACE = new RegExp(`${BEGIN}[^]*${END}`);
const { write: page } = values;
if (page !== undefined && !PLACE.test(readFileSync(page, 'utf8')))
  throw new Error(`${page} has no place for the table`);

const measured: Measured[] = [];

async function measure(row: Row, system: System, leader: SystemMember, round: number): Promise<void> {
  const result = await measureRow(row, system, leader, seconds);
  measured.push({
    system: system.name,
    row: row.name,
    phase: row.phase,
    goal: row.goal,
    round,
    ...result,
    residentMB: system.usage().residentBytes / 1e6,
  });
  const figures = `${Math.round(result.perSecond)}/s, p50 ${result.p50Ms.toFixed(2)} ms, p99 ${result.p99Ms.toFixed(2)} ms`;
  console.error(`round ${round}, ${system.name}, ${row.phase}: ${row.name}: ${figures}`);
}

await requireTools();
for (let round = 1; round <= rounds; round++) {
  // Reverse the order of Quorate and etcd in every other round, because the first system's load may slow down the second.
  for (const name of round % 2 === 1 ? systems : systems.toReversed()) {
    const { burst, warmUpCalls } = form;
    await runRound(name, { groups, burst, warmUpCalls, guards }, (row, system, leader) =>
      measure(row, system, leader, round),
    );
  }
}

const about = {
  date: new Date().toISOString(),
  machine: machine(),
  versions: { node: process.version, etcd: versionOf('etcd'), h2load: versionOf('h2load') },
  command: `node bench/dist/etcd/main.js ${process.argv.slice(2).join(' ')}`.trim(),
  rounds,
  seconds,
};
const { node, etcd, h2load } = about.versions;
const day = new Date().toLocaleDateString('en-GB', { day: 'numeric', month: 'long', year: 'numeric' });
const circumstances = `${machine()}. Node.js ${node.slice(1)}, ${etcd}, ${h2load}, ${day}. \`${about.command}\``;

const summary = summarise(
  groups.flatMap(({ rows }) => rows),
  measured,
);
mkdirSync(RESULTS, { recursive: true });
writeFileSync(path.join(RESULTS, 'etcd.json'), `${JSON.stringify({ about, summary, measured }, undefined, 1)}\n`);
writeFileSync(path.join(RESULTS, 'etcd.svg'), chart(summary));
const result = `${circumstances}\n\n${table(summary)}`;
console.log(result);
if (page !== undefined)
  writeFileSync(
    page,
    readFileSync(page, 'utf8').replace(PLACE, () => `${BEGIN}\n${result}\n${END}`),
  );

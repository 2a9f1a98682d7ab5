/**
 * Profiles Quorate under the workloads in bench/etcd. Shows how much CPU time each part of the code uses per call, on
 * the leader and on a follower.
 *
 *     node bench/dist/profile.js [--rows regex] [--seconds 3] [--out bench/results/profile]
 *
 * `--rows` selects benchmarks by name, as in etcd/main.ts. Each is profiled when it is warm. To compare two versions of
 * the code, use a separate `--out` directory for each version. CPU time is grouped by code area, such as a package or
 * directory. The output files are:
 *
 *     <row>.txt                   the CPU time of each code area, and the call tree
 *     <row>-<member>.svg          the call tree as a flame chart
 *     <row>-<member>.cpuprofile   V8's profile, for the developer tools of browsers
 *     areas.json, areas.md        the CPU time of each code area in all benchmarks; also printed
 *
 * Each thread's total CPU time comes from the kernel. V8's samples are used only to split the main thread's total among
 * the code areas. Sampling makes calls a few percent slower than in `make bench-etcd`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { machine, requireTools } from './etcd/cluster.js';
import type { System, SystemMember } from './etcd/systems.js';
import { type Row, type Run, rowsOf, warmUp, withRow } from './etcd/throughput.js';
import { AREAS, type Area, areaShares, type CallTree, callTree } from './profile/call-tree.js';
import { flameChart, textChart } from './profile/flame-chart.js';
import { SAMPLER, type Sampled, Sampling } from './profile/sampling.js';

const { values } = parseArgs({
  options: {
    rows: { type: 'string' },
    seconds: { type: 'string', default: '3' },
    out: {
      type: 'string',
      default: path.join(path.dirname(fileURLToPath(import.meta.url)), '..', 'results', 'profile'),
    },
  },
});
const seconds = Number(values.seconds);

/** Profile of one member in one benchmark. Times are CPU microseconds per call. */
interface Profiled {
  readonly row: string;
  readonly role: 'leader' | 'follower';
  readonly perSecond: number;
  readonly totalMicros: number;
  readonly areaMicros: Readonly<Record<Area, number>>;
  readonly diskThreadsMicros: number;
  readonly otherThreadsMicros: number;
  /** Percentage of samples in which the main thread waited for events. */
  readonly idlePercent: number;
}

const all: Profiled[] = [];

async function profileRow({ name }: Row, run: Run, system: System, leader: SystemMember): Promise<void> {
  const follower = system.members.find((member) => member !== leader) as SystemMember;
  await warmUp(run);

  const samplings = await Promise.all([Sampling.begin(leader), Sampling.begin(follower)]);
  const result = await run(seconds);
  const sampled = await Promise.all(samplings.map((sampling) => sampling.end()));

  const texts = (['leader', 'follower'] as const).map((role, i) => {
    const one = sampled[i] as Sampled;
    const tree = callTree(one.profile);
    const profiled = summarised({ row: name, role, perSecond: result.perSecond }, one, tree, result.calls);
    all.push(profiled);

    const mainMicros = one.mainMicros / result.calls;
    const file = fileOf(`${name} ${role}`);
    writeFileSync(`${file}.cpuprofile`, JSON.stringify(one.profile));
    writeFileSync(`${file}.svg`, flameChart(tree.root, mainMicros, `${name}: ${role}`));
    return `${name}: ${role}\n\n${areaTable(profiled)}\n\n${textChart(tree.root, mainMicros)}`;
  });

  writeFileSync(`${fileOf(name)}.txt`, texts.join('\n'));
  console.error(`${name}: ${Math.round(result.perSecond)}/s`);
}

function fileOf(name: string): string {
  return path.join(values.out, name.replace(/[^a-z0-9]+/g, '-'));
}

function summarised(
  about: Pick<Profiled, 'row' | 'role' | 'perSecond'>,
  { mainMicros, diskMicros, otherMicros }: Sampled,
  tree: CallTree,
  calls: number,
): Profiled {
  const shares = areaShares(tree);
  const areaMicros = Object.fromEntries(AREAS.map((area) => [area, ((shares.get(area) ?? 0) * mainMicros) / calls]));
  return {
    ...about,
    totalMicros: (mainMicros + diskMicros + otherMicros) / calls,
    areaMicros: areaMicros as Record<Area, number>,
    diskThreadsMicros: diskMicros / calls,
    otherThreadsMicros: otherMicros / calls,
    idlePercent: (100 * tree.idle) / Math.max(1, tree.idle + tree.root.total),
  };
}

const COLUMNS: readonly (readonly [string, (one: Profiled) => number])[] = [
  ['all', ({ totalMicros }) => totalMicros],
  ...AREAS.map((area) => [area, ({ areaMicros }: Profiled) => areaMicros[area]] as const),
  ['disk threads', ({ diskThreadsMicros }) => diskThreadsMicros],
  ['other threads', ({ otherThreadsMicros }) => otherThreadsMicros],
];

function shown(micros: number): string {
  return micros >= 100 ? micros.toFixed(0) : micros.toFixed(micros >= 10 ? 1 : 2);
}

function areaTable(one: Profiled): string {
  const lines = COLUMNS.map(([area, micros]) => {
    const percent = (100 * micros(one)) / one.totalMicros;
    return `${area.padEnd(16)}${shown(micros(one)).padStart(9)} µs${percent.toFixed(1).padStart(8)} %`;
  });
  return [`CPU for one call; the main thread is idle for ${one.idlePercent.toFixed(0)} % of the time`, ...lines].join(
    '\n',
  );
}

function table(): string {
  const head = ['row', 'member', 'idle', ...COLUMNS.map(([area]) => area)];
  const lines = all.map((one) => {
    const cells = [one.row, one.role, `${one.idlePercent.toFixed(0)} %`];
    return `| ${[...cells, ...COLUMNS.map(([, micros]) => shown(micros(one)))].join(' | ')} |`;
  });
  return [`| ${head.join(' | ')} |`, `|${'---|'.repeat(head.length)}`, ...lines].join('\n');
}

requireTools();
mkdirSync(values.out, { recursive: true });
for (const row of rowsOf(values.rows)) {
  await withRow('quorate', row, { preload: SAMPLER }, (run, system, leader) => profileRow(row, run, system, leader));
}
const about = { date: new Date().toISOString(), machine: machine(), node: process.version, seconds };
writeFileSync(path.join(values.out, 'areas.json'), `${JSON.stringify({ about, rows: all }, undefined, 1)}\n`);
writeFileSync(path.join(values.out, 'areas.md'), `${table()}\n`);
console.log(`CPU µs per request\n\n${table()}`);

/**
 * Measures the cost of a code change or a setting. Runs the benchmarks of main.ts on several builds or configurations ("sides"), and prints
 * each side's throughput relative to the first side.
 *
 *     node bench/dist/etcd/side-by-side.js ../before .                     compares this checkout with another built checkout
 *     node bench/dist/etcd/side-by-side.js etcd . etcd+tls .+tls           `+tls`, `+users` or `+tls,users` enables these features
 *     node bench/dist/etcd/side-by-side.js --pairs etcd . etcd+tls .+tls   compares side 2 with side 1, side 4 with side 3, and so on
 *     options: [--form short|long] [--rounds 3] [--repeats 3] [--seconds 0.3] [--rows put]
 *
 * A shared machine's speed can drift within a minute, and this drift is larger than the effect of most code changes. To cancel the drift,
 * all clusters stay up and are measured in rotation: one runs while the others are paused. Each measurement is divided by the first side's
 * measurement in the same rotation. The table shows the geometric mean of these ratios, with its 95% confidence interval.
 *
 * To compare newly started clusters, as main.ts does, use many rounds with `--repeats 1`. To compare warm clusters, use many short repeats
 * (`--repeats 40 --seconds 0.1`).
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { leaderMember, machine, requireTools } from './cluster.js';
import { guardsOf } from './guards.js';
import { median } from './report.js';
import { type Figures, formOf, matchingGroups, measureRow, runRound } from './round.js';
import type { Row } from './rows.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    form: { type: 'string', default: 'short' },
    rounds: { type: 'string' },
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string' },
    rows: { type: 'string', default: '' },
    pairs: { type: 'boolean', default: false },
  },
});
const form = formOf(values.form);
const rounds = Number(values.rounds ?? form.rounds);
const seconds = Number(values.seconds ?? form.seconds);
const groups = matchingGroups(new RegExp(values.rows));

interface Side {
  readonly label: string;
  readonly measured: Map<Row, Figures[]>;
}

const sides = positionals.map((label): Side => ({ label, measured: new Map() }));
const [first] = sides;
if (first === undefined || sides.length < 2)
  throw new Error('name two sides or more: etcd, or folders of built clones');
if (values.pairs && sides.length % 2 === 1) throw new Error('--pairs needs an even number of sides');

/** Only one cluster runs at a time. This queue holds a callback for each waiting cluster, which lets that cluster continue. */
const waiting: (() => void)[] = [];
const ownTurn = (): Promise<void> => new Promise((resolve) => void waiting.push(resolve));
const passOn = (): void => waiting.shift()?.();

async function runSide({ label, measured }: Side): Promise<void> {
  await ownTurn();
  try {
    const [program = '', guards = ''] = label.split('+');
    const options = { ...form, groups, guards: guardsOf(guards), clone: path.resolve(program) };
    await runRound(program === 'etcd' ? 'etcd' : 'quorate', options, async (row, system) => {
      // Cold-start benchmarks cannot be repeated on the same cluster.
      const repeats = row.phase.startsWith('first') ? 1 : Number(values.repeats);
      for (let repeat = 0; repeat < repeats; repeat++) {
        await system.pauseDuring(() => {
          const turn = ownTurn();
          passOn();
          return turn;
        });
        const earlier = measured.get(row) ?? [];
        const lastPerSecond = repeat === 0 ? undefined : earlier.at(-1)?.perSecond;
        const figures = await measureRow(row, system, await leaderMember(system), seconds, lastPerSecond);
        measured.set(row, [...earlier, figures]);
      }
    });
  } finally {
    passOn();
  }
}

function cell(own: readonly Figures[], base: readonly Figures[]): string {
  const rate = Math.round(median(own.map(({ perSecond }) => perSecond)));
  const micros = Math.round(median(own.map(({ cpuMicrosPerCall }) => cpuMicrosPerCall)));
  return `${own === base ? '' : `${ratioOf(own, base)}: `}${rate}/s, ${micros} µs`;
}

/** Student's t values for a 95% confidence interval, for 2 to 10 rounds. Longer runs use the last value. */
const T_VALUES = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26];

function meanOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number) / numbers.length;
}

function ratioOf(own: readonly Figures[], base: readonly Figures[]): string {
  const logs = own.map(({ perSecond }, at) => Math.log(perSecond / (base[at] as Figures).perSecond));
  const mean = meanOf(logs);
  const ratio = `**${Math.exp(mean).toFixed(2)}**`;
  const t = T_VALUES[Math.min(rounds - 2, T_VALUES.length - 1)];
  if (t === undefined) return ratio;
  // Treat each round's mean as one sample. The measurements within a round are not independent, because they use the same clusters.
  const repeats = logs.length / rounds;
  const means = Array.from({ length: rounds }, (_, round) =>
    meanOf(logs.slice(round * repeats, (round + 1) * repeats)),
  );
  const error = t * Math.sqrt(meanOf(means.map((one) => (one - mean) ** 2)) / (rounds - 1));
  return `${ratio} (${Math.exp(mean - error).toFixed(2)}-${Math.exp(mean + error).toFixed(2)})`;
}

await requireTools();
for (let round = 0; round < rounds; round++) {
  const runs = (round % 2 === 0 ? sides : sides.toReversed()).map(runSide);
  passOn();
  // Wait for all runs before rethrowing an error, so that every cluster can stop its processes first.
  await Promise.allSettled(runs);
  await Promise.all(runs);
}
console.log(`${machine()}. Calls a second, and processor time of all members for a call.\n`);
console.log(`| load | ${positionals.join(' | ')} |\n|---|${'---|'.repeat(sides.length)}`);
for (const row of first.measured.keys()) {
  const figures = sides.map(({ measured }) => measured.get(row) ?? []);
  const cells = figures.map((own, at) => cell(own, figures[values.pairs ? at - (at % 2) : 0] ?? []));
  console.log(`| ${row.name}, ${row.phase} | ${cells.join(' | ')} |`);
}

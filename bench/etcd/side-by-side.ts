/**
 * Measures the cost of a code change. Runs the throughput rows of main.ts on several builds ("sides"), and prints each
 * side's throughput and CPU time relative to the first side.
 *
 *     node bench/dist/etcd/side-by-side.js ../before . [--rows '^put, 64 in flight$'] [--rounds 3]
 *                                          [--repeats 5] [--seconds 0.3] [--cold]
 *
 * A side is the directory of a built checkout, or `etcd`. Each round starts new clusters and warms them up. `--cold`
 * skips the warm-up and measures each cluster once, so it needs more rounds.
 *
 * A shared machine's speed can drift within a minute, and this drift is larger than the effect of most code changes. To
 * cancel the drift, all clusters stay up and are measured in rotation: one has load while the others are idle. Each
 * measurement is divided by the first side's measurement in the same rotation. The table shows the geometric mean of
 * these ratios, with its 95% confidence interval.
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { machine, requireTools } from './cluster.js';
import { positive } from './options.js';
import { median, shown } from './statistics.js';
import { type Figures, type Row, rowsOf, warmUp, withRow } from './throughput.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    repeats: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '0.3' },
    rows: { type: 'string' },
    cold: { type: 'boolean', default: false },
  },
});
if (positionals.length < 2) throw new Error('name two sides or more: etcd, or directories of built checkouts');
const rounds = Math.ceil(positive('rounds', values.rounds));
const repeats = values.cold ? 1 : Math.ceil(positive('repeats', values.repeats));
const seconds = positive('seconds', values.seconds);
const rows = rowsOf(values.rows);

interface Side {
  readonly label: string;
  readonly measured: Figures[];
}

/**
 * Starts the sides one after the other. When all are up, `turns` has a function for each side that measures it once.
 */
async function runRound(
  row: Row,
  [side, ...rest]: readonly Side[],
  turns: readonly (() => Promise<void>)[],
): Promise<void> {
  if (side === undefined) {
    for (let repeat = 0; repeat < repeats; repeat++) for (const turn of turns) await turn();
    return;
  }

  const { label, measured } = side;
  await withRow(label === 'etcd' ? 'etcd' : 'quorate', row, { clone: path.resolve(label) }, async (run) => {
    if (!values.cold) await warmUp(run);
    const turn = async (): Promise<void> => {
      measured.push(await run(seconds));
    };
    await runRound(row, rest, [...turns, turn]);
  });
}

function cell(own: readonly Figures[], base: readonly Figures[]): string {
  const rate = shown(median(own.map(({ perSecond }) => perSecond)));
  const micros = shown(median(own.map(({ cpuMicros }) => cpuMicros)), 1);
  if (own === base) return `${rate}/s, ${micros} µs`;
  return `${rate}/s ${ratioOf(own, base, 'perSecond')}, ${micros} µs ${ratioOf(own, base, 'cpuMicros')}`;
}

/** Student's t values for a 95% confidence interval, for 2 to 10 rounds. Longer runs use the last value. */
const T_VALUES = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26];

function meanOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number) / numbers.length;
}

function ratioOf(own: readonly Figures[], base: readonly Figures[], figure: keyof Figures): string {
  const logs = own.map((one, at) => Math.log(one[figure] / (base[at] as Figures)[figure]));
  const mean = meanOf(logs);
  const ratio = `**${Math.exp(mean).toFixed(2)}**`;
  const t = T_VALUES[Math.min(rounds - 2, T_VALUES.length - 1)];
  if (t === undefined) return ratio;
  // Treat each round's mean as one sample. The measurements within a round are not independent, because they use the
  // same clusters.
  const means = Array.from({ length: rounds }, (_, round) =>
    meanOf(logs.slice(round * repeats, (round + 1) * repeats)),
  );
  const error = t * Math.sqrt(meanOf(means.map((one) => (one - mean) ** 2)) / (rounds - 1));
  return `${ratio} (${Math.exp(mean - error).toFixed(2)}-${Math.exp(mean + error).toFixed(2)})`;
}

requireTools();
console.log(`${machine()}. Requests per second, and CPU time of all members per request.\n`);
console.log(`| load | ${positionals.join(' | ')} |\n|---|${'---|'.repeat(positionals.length)}`);
for (const row of rows) {
  const sides = positionals.map((label): Side => ({ label, measured: [] }));
  for (let round = 0; round < rounds; round++) await runRound(row, round % 2 === 0 ? sides : sides.toReversed(), []);
  const cells = sides.map(({ measured }) => cell(measured, sides[0]?.measured ?? []));
  console.log(`| ${row.name} | ${cells.join(' | ')} |`);
}

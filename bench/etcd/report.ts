/** Summarises each benchmark across all rounds: the medians of both systems and the per-round ratios. */
import type { Row } from './rows.js';
import type { SystemName } from './systems.js';

export interface Measured {
  readonly system: SystemName;
  readonly row: string;
  readonly phase: Row['phase'];
  readonly goal: number | undefined;
  readonly round: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly cpuMicrosPerCall: number;
  readonly residentMB: number;
}

type Figures = Pick<Measured, 'perSecond' | 'p50Ms' | 'p99Ms' | 'cpuMicrosPerCall' | 'residentMB'>;
const FIGURES = ['perSecond', 'p50Ms', 'p99Ms', 'cpuMicrosPerCall', 'residentMB'] as const;

export interface SummaryRow {
  readonly name: string;
  readonly phase: Row['phase'];
  readonly goal: number | undefined;
  readonly etcd: Figures;
  readonly quorate: Figures;
  /** Quorate's throughput divided by etcd's, for each round. */
  readonly ratios: readonly number[];
  readonly ratio: number;
  /** Quorate's p99 latency divided by etcd's. Each system's p99 latency is the median over all rounds. */
  readonly p99Ratio: number;
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

export function summarise(rows: readonly Row[], measured: readonly Measured[]): readonly SummaryRow[] {
  return rows.map(({ name, phase, goal }) => {
    const of = (system: SystemName): readonly Measured[] =>
      measured.filter((one) => one.system === system && one.row === name && one.phase === phase);
    const [etcds, quorates] = [of('etcd'), of('quorate')];
    const [etcd, quorate] = [medians(etcds), medians(quorates)];
    const ratios = quorates.flatMap((ours) => {
      const theirs = etcds.find(({ round }) => round === ours.round);
      return theirs === undefined ? [] : [ours.perSecond / theirs.perSecond];
    });
    return { name, phase, goal, etcd, quorate, ratios, ratio: median(ratios), p99Ratio: quorate.p99Ms / etcd.p99Ms };
  });
}

function medians(rounds: readonly Measured[]): Figures {
  return Object.fromEntries(
    FIGURES.map((figure) => [figure, median(rounds.map((one) => one[figure]))]),
  ) as unknown as Figures;
}

/** Formats the median and p99 latencies. Returns '' for a benchmark that makes no calls, whose `p99Ms` is 0. */
function latencies({ p50Ms, p99Ms }: Figures): string {
  return p99Ms === 0 ? '' : `${p50Ms.toFixed(2)} / ${p99Ms.toFixed(2)}`;
}

/** Formats the results as the Markdown table shown in docs/reference/benchmarks.md. */
export function table(summary: readonly SummaryRow[]): string {
  const head = [
    'load',
    'etcd /s',
    'Quorate /s',
    'ratio',
    'etcd p50 / p99 ms',
    'Quorate p50 / p99 ms',
    'processor µs per call, etcd / Quorate',
  ];
  let phase: Row['phase'] | undefined;
  const lines = summary.flatMap((row) => {
    const { name, etcd, quorate, ratios, ratio } = row;
    const spread = ratios.length === 0 ? '' : ` (${Math.min(...ratios).toFixed(1)}-${Math.max(...ratios).toFixed(1)})`;
    const cells = [
      name,
      perSecond(etcd),
      perSecond(quorate),
      `${ratio.toFixed(1)}${spread}`,
      latencies(etcd),
      latencies(quorate),
      `${wholeNumber(etcd.cpuMicrosPerCall)} / ${wholeNumber(quorate.cpuMicrosPerCall)}`,
    ];
    const line = `| ${cells.join(' | ')} |`;
    if (row.phase === phase) return [line];
    phase = row.phase;
    return [`| *${phase}* ${'| '.repeat(head.length - 1)}|`, line];
  });
  return [`| ${head.join(' | ')} |`, `|${'---|'.repeat(head.length)}`, ...lines].join('\n');
}

function perSecond({ perSecond: rate }: Figures): string {
  return wholeNumber(rate);
}

function wholeNumber(value: number): string {
  return Math.round(value).toLocaleString('en');
}

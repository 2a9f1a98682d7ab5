/** Judges the measured rows, and formats them with the worst first. */
import { table } from '../etcd/report.js';
import { shown } from '../etcd/statistics.js';
import type { Cost } from './meter.js';
import { SCALE } from './row.js';

/** The growth of CPU time or memory that a feature may have, unless its output grows as much. */
const GROWTH_MAX = 15;
/** Smaller figures are mostly noise, so a growth is computed from at least these. */
const FLOOR: Cost = { cpuMs: 2, bytes: 2 ** 20 };

export interface Result {
  readonly row: string;
  readonly through: string;
  readonly size: number;
  readonly outputGrowth: number;
  readonly usual: Cost;
  readonly large: Cost;
  /** The CPU milliseconds of each peer for the same job at the large size. */
  readonly peers: Readonly<Record<string, number>>;
  /** The CPU milliseconds of the other checkout at the large size. */
  readonly beforeMs?: number | undefined;
}

function growthOf({ usual, large }: Result, figure: keyof Cost): number {
  return Math.max(large[figure], FLOOR[figure]) / Math.max(usual[figure], FLOOR[figure]);
}

export function isExcessive(result: Result, figure: keyof Cost): boolean {
  return growthOf(result, figure) > GROWTH_MAX * Math.max(1, result.outputGrowth / SCALE);
}

export function growsTooFast(result: Result): boolean {
  return isExcessive(result, 'cpuMs') || isExcessive(result, 'bytes');
}

/** The largest factor by which a row is behind a peer, or grows faster than its output. */
export function gapOf(result: Result): number {
  const growth = Math.max(growthOf(result, 'cpuMs'), growthOf(result, 'bytes'));
  return Math.max(growth / result.outputGrowth, ...Object.values(result.peers).map((ms) => result.large.cpuMs / ms));
}

export function worstFirst(results: readonly Result[]): Result[] {
  return results.toSorted((a, b) => Number(growsTooFast(b)) - Number(growsTooFast(a)) || gapOf(b) - gapOf(a));
}

function growthCell(result: Result, figure: keyof Cost): string {
  const growth = shown(growthOf(result, figure), 1);
  return isExcessive(result, figure) ? `**${growth}**` : growth;
}

export function tableOf(results: readonly Result[]): string {
  const hasBefore = results.some(({ beforeMs }) => beforeMs !== undefined);
  const head = [
    'feature',
    'through',
    'size',
    'CPU ms',
    `at ${SCALE} times`,
    'growth: CPU',
    'memory',
    'output',
    'MB',
    'CPU time, by that of',
  ];
  return table(
    hasBefore ? [...head, 'CPU ms before'] : head,
    results.map((result) => [
      result.row,
      result.through,
      shown(result.size),
      shown(result.usual.cpuMs),
      shown(result.large.cpuMs),
      growthCell(result, 'cpuMs'),
      growthCell(result, 'bytes'),
      shown(result.outputGrowth),
      shown(result.large.bytes / 1e6, 1),
      Object.entries(result.peers)
        .map(([peer, ms]) => `${peer}: ${shown(result.large.cpuMs / ms, 1)}`)
        .join(', '),
      ...(result.beforeMs === undefined ? [] : [shown(result.beforeMs)]),
    ]),
  );
}

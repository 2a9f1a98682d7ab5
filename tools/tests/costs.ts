/**
 * Keeps the measured cost of each test file in costs.txt, by which plan.ts plans a run. A file that is missing there,
 * or whose figures are out of date, only makes the plan a little worse.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT, read } from '../files.js';
import type { Cost } from './events.js';
import { isQuick } from './files.js';

const TABLE = 'tools/tests/costs.txt';
const HEADING = 'CPU s  real s  file';
/** A quick file that takes longer belongs to the slow tests. */
const QUICK_SECONDS_MAX = 1;

export type Costs = ReadonlyMap<string, Cost>;

export function readCosts(): Costs {
  const rows = read(TABLE).trim().split('\n').slice(1);
  return new Map(
    rows.map((row) => {
      const [cpuSeconds, seconds, file = ''] = row.trim().split(/\s+/);
      return [file, { cpuSeconds: Number(cpuSeconds), seconds: Number(seconds) }];
    }),
  );
}

function tableOf(rows: readonly (readonly [string, Cost])[]): string {
  const lines = rows.map(
    ([file, { cpuSeconds, seconds }]) =>
      `${cpuSeconds.toFixed(1).padStart(5)}${seconds.toFixed(1).padStart(8)}  ${file}`,
  );
  return [HEADING, ...lines].join('\n');
}

/** Records the measured costs. Files that were not measured keep their rows, as long as they are among `files`. */
export function writeCosts(files: readonly string[], measured: Costs): void {
  const rows = [...new Map([...readCosts(), ...measured])].filter(([file]) => files.includes(file));
  writeFileSync(path.join(ROOT, TABLE), `${tableOf(rows.toSorted(([a], [b]) => (a < b ? -1 : 1)))}\n`);
}

export function costliest(costs: Costs, count: number): string {
  return tableOf([...costs].toSorted(([, a], [, b]) => b.cpuSeconds - a.cpuSeconds).slice(0, count));
}

/** Returns the quick files that have taken too long to be called quick. */
export function overlongFiles(costs: Costs): string[] {
  return [...costs].filter(([file, { seconds }]) => isQuick(file) && seconds > QUICK_SECONDS_MAX).map(([file]) => file);
}

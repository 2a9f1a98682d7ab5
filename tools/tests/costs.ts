/**
 * Keeps the measured cost of each test file in costs.txt, and plans a run by it. A file that is missing there, or whose
 * figures are out of date, only makes the plan a little worse.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT, read } from '../files.js';
import type { Cost } from './events.js';
import { isQuick, matches, packageOf } from './files.js';
import { ALONE, IN_TURN } from './selections.js';

const TABLE = 'tools/tests/costs.txt';
const HEADING = 'CPU s  real s  file';
const UNMEASURED: Cost = { cpuSeconds: 2, seconds: 4 };
/**
 * Seconds of tests for one shared process. More would save loading time, but leave a CPU idle at the end of the run.
 */
const GROUP_SECONDS = 40;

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

/**
 * Groups neighbouring files of one package and tier, a group for each process. The longest group comes first, so that
 * all end together.
 */
export function plan(files: readonly string[], costs: Costs): string[][] {
  const groups: { readonly files: string[]; seconds: number }[] = [];
  const open = new Map<string, (typeof groups)[number]>();
  for (const file of files) {
    const { seconds } = costs.get(file) ?? UNMEASURED;
    const turn = IN_TURN.find((fragment) => matches(file, [fragment]));
    const own = seconds >= GROUP_SECONDS / 2 || matches(file, ALONE) ? file : `${packageOf(file)} ${isQuick(file)}`;
    const key = turn ?? own;

    let group = open.get(key);
    if (group === undefined || (turn === undefined && group.seconds + seconds > GROUP_SECONDS)) {
      group = { files: [], seconds: 0 };
      groups.push(group);
      open.set(key, group);
    }

    group.files.push(file);
    group.seconds += seconds;
  }

  return groups.toSorted((a, b) => b.seconds - a.seconds).map((group) => group.files);
}

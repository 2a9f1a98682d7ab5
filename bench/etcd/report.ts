/** Formats the results of main.ts as Markdown, and inserts them between the markers of a page. */
import { cell, type Measured } from './heavy.js';
import type { LoneFigures } from './lone-requests.js';
import { FAULTS, type Fault, type Loss } from './member-loss.js';
import { median, medianAndRange, shown } from './statistics.js';
import { SYSTEMS, type SystemName } from './systems.js';
import { type Figures, type Row, SUMMARY_ROWS, type Throughput } from './throughput.js';

export type Pair<T> = Readonly<Record<SystemName, T>>;

/** Everything measured so far. A measurement that failed or was skipped is absent. */
export interface Results {
  /** The machine, the versions and the date. */
  readonly setup: string;
  /** The rounds of each row, by the row's name. */
  readonly throughput: Record<string, Pair<Throughput>[]>;
  readonly failover: Partial<Record<Fault, Pair<readonly Loss[]>>>;
  readonly listedKeys: number;
  list?: Pair<readonly Measured[]>;
  lone?: readonly LoneFigures[];
}

const MISSING = 'not measured';
const STAGES = ['cold', 'warm'] as const;

/** Formats a table. A row with too few cells is filled up with MISSING. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${head.map((_, at) => cells[at] ?? MISSING).join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n');
}

/** Returns one cell for etcd and one for Quorate, or none if the pair was not measured. */
function both<T>(pair: Pair<T> | undefined, format: (value: T) => string): string[] {
  return pair === undefined ? [] : SYSTEMS.map((name) => format(pair[name]));
}

/** Returns a table row for each row, with the cells that `cells` makes from its rounds. */
function lines(
  results: Results,
  rows: readonly Row[],
  cells: (rounds: readonly Pair<Throughput>[]) => string[],
): string[][] {
  return rows.map(({ name }) => {
    const rounds = results.throughput[name];
    return rounds === undefined ? [name] : [name, ...cells(rounds)];
  });
}

/** Returns the medians of a figure, for etcd and for Quorate. */
function medians(
  rounds: readonly Pair<Throughput>[],
  stage: keyof Throughput,
  figure: keyof Figures,
  digits = 0,
): string[] {
  return SYSTEMS.map((name) => shown(median(rounds.map((round) => round[name][stage][figure])), digits));
}

function ratio(rounds: readonly Pair<Throughput>[], stage: keyof Throughput): string {
  return medianAndRange(
    rounds.map(({ etcd, quorate }) => quorate[stage].perSecond / etcd[stage].perSecond),
    1,
  );
}

export function throughputTables(results: Results, rows: readonly Row[]): string {
  const rates = table(
    ['requests per second', ...STAGES.flatMap((stage) => [`${stage}: etcd`, 'Quorate', 'ratio']), 'rounds'],
    lines(results, rows, (rounds) => [
      ...STAGES.flatMap((stage) => [...medians(rounds, stage, 'perSecond'), ratio(rounds, stage)]),
      String(rounds.length),
    ]),
  );
  const costs = table(
    ['warm', 'median ms: etcd', 'Quorate', 'p99 ms: etcd', 'Quorate', 'CPU µs per request: etcd', 'Quorate'],
    lines(results, rows, (rounds) => [
      ...medians(rounds, 'warm', 'p50Ms', 2),
      ...medians(rounds, 'warm', 'p99Ms', 2),
      ...medians(rounds, 'warm', 'cpuMicros'),
    ]),
  );
  return `${rates}\n\n${costs}`;
}

function waitsOf(losses: readonly Loss[]): number[] {
  return losses.map(({ longestMs }) => longestMs);
}

function totalOf(field: 'rejected' | 'doubled'): (losses: readonly Loss[]) => string {
  return (losses) => shown(losses.reduce((total, loss) => total + loss[field], 0));
}

/** The README's table. It shows where Quorate is behind, too. */
function summary({ throughput, failover, lone }: Results): string {
  const puts = (stage: keyof Throughput): string[] => {
    const rounds = throughput[SUMMARY_ROWS[stage].name];
    return rounds === undefined ? [] : medians(rounds, stage, 'perSecond');
  };
  const idle = (figure: 'putMs' | 'residentMB', digits: number): string[] =>
    SYSTEMS.flatMap((system) => {
      const found = lone?.find(({ name }) => name.toLowerCase() === system);
      return found === undefined ? [] : [shown(found[figure], digits)];
    });
  return table(
    ['three members', 'etcd', 'Quorate'],
    [
      ['puts of random keys a second, 64 at once, after warm-up', ...puts('warm')],
      ['puts in the first second after a start, one at a time', ...puts('cold')],
      ['a lone put, one a second, ms', ...idle('putMs', 1)],
      [
        "a program's longest wait when the leader is killed, ms",
        ...both(failover['leader, killed'], (losses) => shown(median(waitsOf(losses)))),
      ],
      ['memory of an idle member, MB', ...idle('residentMB', 0)],
    ],
  );
}

/** Returns the text for each marker of the pages. */
export function sections(results: Results, rows: readonly Row[]): Readonly<Record<string, string>> {
  const { setup, failover, list, listedKeys, lone } = results;
  return {
    summary: summary(results),
    setup,
    throughput: throughputTables(results, rows),
    failover: table(
      [
        'failing member',
        ...['longest wait, ms', 'calls rejected', 'puts doubled'].flatMap((name) => [`${name}: etcd`, 'Quorate']),
      ],
      FAULTS.map((fault) =>
        ([fault] as string[]).concat(
          both(failover[fault], (losses) => medianAndRange(waitsOf(losses))),
          both(failover[fault], totalOf('rejected')),
          both(failover[fault], totalOf('doubled')),
        ),
      ),
    ),
    lone: table(
      ['', 'put, ms', 'read, ms', 'memory of a member, MB'],
      lone?.map(({ name, putMs, readMs, residentMB }) => [
        name,
        shown(putMs, 2),
        shown(readMs, 2),
        shown(residentMB),
      ]) ?? [[MISSING]],
    ),
    list: table(['the other client', 'etcd', 'Quorate'], [[`list all ${shown(listedKeys)} keys`, ...both(list, cell)]]),
  };
}

const MARKED = /(<!-- measured: (\w+) -->)[^]*?(<!-- \/measured -->)/g;

/** Replaces the text between each `<!-- measured: NAME -->` and `<!-- /measured -->` with the section of that name, if given. */
export function withSections(page: string, texts: Readonly<Record<string, string>>): string {
  const names = Object.keys(texts);
  if (!names.some((name) => page.includes(`<!-- measured: ${name} -->`)))
    throw new Error(`the page has no markers <!-- measured: NAME --> for ${names.join(', ')}`);
  return page.replace(MARKED, (old, begin: string, name: string, end: string) =>
    name in texts ? `${begin}\n\n${texts[name]}\n\n${end}` : old,
  );
}

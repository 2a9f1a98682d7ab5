/** Formats the results of main.ts as Markdown, and inserts them between the markers of a page. */
import { cell, type Measured } from './heavy.js';
import type { LoneFigures } from './lone-requests.js';
import { CLIENTS, FAULTS, type Fault, type Loss, SUMMARY_CLIENT } from './member-loss.js';
import { median, medianAndRange, shown } from './statistics.js';
import { SYSTEMS, type SystemName } from './systems.js';
import { CEILING_ROWS, type Figures, type Row, SUMMARY_ROWS } from './throughput.js';

export type Pair<T> = Readonly<Record<SystemName, T>>;

/** Everything measured so far. A measurement that failed is absent. */
export interface Results {
  /** The machine, the versions and the date. */
  readonly setup: string;
  /** The rounds of each row, by the row's name. */
  readonly throughput: Record<string, Pair<Figures>[]>;
  readonly failover: Partial<Record<Fault, Pair<readonly Loss[]>>>;
  readonly listedKeys: number;
  list?: Pair<readonly Measured[]>;
  lone?: readonly LoneFigures[];
}

const MISSING = 'not measured';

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
  cells: (rounds: readonly Pair<Figures>[]) => string[],
): string[][] {
  return rows.map(({ name }) => {
    const rounds = results.throughput[name];
    return rounds === undefined ? [name] : [name, ...cells(rounds)];
  });
}

/** Returns the medians of a figure, for etcd and for Quorate. */
function medians(rounds: readonly Pair<Figures>[], figure: keyof Figures, digits = 0): string[] {
  return SYSTEMS.map((name) => shown(median(rounds.map((round) => round[name][figure])), digits));
}

function rates(rounds: readonly Pair<Figures>[]): string[] {
  return SYSTEMS.map((name) => medianAndRange(rounds.map((round) => round[name].perSecond)));
}

function ratio(rounds: readonly Pair<Figures>[]): string {
  return medianAndRange(
    rounds.map(({ etcd, quorate }) => quorate.perSecond / etcd.perSecond),
    1,
  );
}

export function throughputTables(results: Results, rows: readonly Row[]): string {
  const speeds = table(
    ['requests per second', 'etcd', 'Quorate', 'ratio', 'rounds'],
    lines(results, rows, (rounds) => [...rates(rounds), ratio(rounds), String(rounds.length)]),
  );
  const costs = table(
    ['', 'median ms: etcd', 'Quorate', 'p99 ms: etcd', 'Quorate', 'CPU µs per request: etcd', 'Quorate'],
    lines(results, rows, (rounds) => [
      ...medians(rounds, 'p50Ms', 2),
      ...medians(rounds, 'p99Ms', 2),
      ...medians(rounds, 'cpuMicros'),
    ]),
  );
  return `${speeds}\n\n${costs}`;
}

/** The leader's event loop runs on one thread, so its CPU time per request bounds the rate on any number of cores. */
function ceilingTable(results: Results): string {
  return table(
    ['Quorate', "CPU µs of the leader's main thread per request", 'estimated ceiling, requests per second'],
    lines(results, CEILING_ROWS, (rounds) => {
      const micros = rounds.map(({ quorate }) => quorate.mainThreadMicros);
      return [medianAndRange(micros), shown(Number((1e6 / median(micros)).toPrecision(2)))];
    }),
  );
}

function figuresOf(losses: readonly Loss[], client: string, figure: 'longestMs' | 'failed'): number[] {
  return losses.filter((loss) => loss.client === client).map((loss) => loss[figure]);
}

/**
 * Returns a figure of one client, at etcd and at Quorate. A cell is empty if the client does not run against that
 * system.
 */
function lossCells(pair: Pair<readonly Loss[]> | undefined, client: string, figure: 'longestMs' | 'failed'): string[] {
  return both(pair, (losses) => {
    const values = figuresOf(losses, client, figure);
    return values.length === 0 ? '' : medianAndRange(values);
  });
}

function failoverTable({ failover }: Results): string {
  const row = (fault: Fault, client: string): string[] => [
    fault,
    client,
    ...lossCells(failover[fault], client, 'longestMs'),
    ...lossCells(failover[fault], client, 'failed'),
  ];
  return table(
    ['fault', 'client', 'longest wait, ms: etcd', 'Quorate', 'failed puts: etcd', 'Quorate'],
    FAULTS.flatMap((fault) => CLIENTS.map(({ name }) => row(fault, name))),
  );
}

/** Formats Quorate's figure divided by etcd's. A ratio far below 1 needs a second digit. */
function quotient(pair: readonly number[]): string[] {
  const [etcd, quorate] = pair;
  if (etcd === undefined || quorate === undefined) return [];
  return [shown(quorate / etcd, quorate < etcd ? 2 : 1)];
}

/** The README's table of ratios. It shows where Quorate is behind, too. */
function summary({ throughput, failover, lone }: Results): string {
  const rate = ({ name }: Row): string[] => {
    const rounds = throughput[name];
    return rounds === undefined ? [] : [ratio(rounds)];
  };
  const wait = (fault: Fault): string[] => {
    const pair = failover[fault];
    if (pair === undefined) return [];
    return quotient(SYSTEMS.map((name) => median(figuresOf(pair[name], SUMMARY_CLIENT, 'longestMs'))));
  };
  const idle = (figure: 'putMs' | 'residentMB'): string[] =>
    quotient(SYSTEMS.flatMap((system) => lone?.find(({ name }) => name.toLowerCase() === system)?.[figure] ?? []));

  return table(
    ['three members', 'better is', 'Quorate divided by etcd'],
    [
      ...Object.entries(SUMMARY_ROWS).map(([title, row]) => [title, 'higher'].concat(rate(row))),
      ['latency of a lone put', 'lower', ...idle('putMs')],
      ['pause of writes when the leader is killed', 'lower', ...wait('leader killed')],
      ['pause of writes when the leader is frozen', 'lower', ...wait('leader frozen')],
      ['memory of an idle member', 'lower', ...idle('residentMB')],
    ],
  );
}

/** Returns the text for each marker of the pages. */
export function sections(results: Results, rows: readonly Row[]): Readonly<Record<string, string>> {
  const { setup, list, listedKeys, lone } = results;
  return {
    summary: summary(results),
    setup,
    throughput: throughputTables(results, rows),
    ceiling: ceilingTable(results),
    failover: failoverTable(results),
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

/**
 * Replaces the text between each `<!-- measured: NAME -->` and `<!-- /measured -->` with the section of that name, if
 * given.
 */
export function withSections(page: string, texts: Readonly<Record<string, string>>): string {
  const names = Object.keys(texts);
  if (!names.some((name) => page.includes(`<!-- measured: ${name} -->`))) {
    throw new Error(`the page has no markers <!-- measured: NAME --> for ${names.join(', ')}`);
  }
  return page.replace(MARKED, (old, begin: string, name: string, end: string) =>
    name in texts ? `${begin}\n\n${texts[name]}\n\n${end}` : old,
  );
}

/** Returns the text of a marked section, in which the rows of `tables` replace those with the same first cell. */
export function sectionWithRows(page: string, name: string, tables: string): string {
  const section = page.split(`<!-- measured: ${name} -->`)[1]?.split('<!-- /measured -->')[0] ?? '';
  const lines = section.trim().split('\n');
  for (const [row, firstCell = ''] of tables.matchAll(/^(\| .*? \|).*/gm)) {
    const at = lines.findIndex((line) => line.startsWith(firstCell));
    if (at < 0) throw new Error(`the page has no row ${firstCell}: measure all rows`);
    lines[at] = row;
  }
  return lines.join('\n');
}

/** Reads and writes the results as the table in results.md. */
import { readFileSync, writeFileSync } from 'node:fs';
import { sourceOf } from './catalogue.js';
import type { Hunt } from './hunt.js';
import type { Inexpressible, Mutant } from './mutant.js';

export interface Verdict {
  readonly mutant: Mutant;
  /** Undefined if the simulator did not run: the mutant is out of its reach, or was replayed with its test. */
  readonly hunt: Hunt | undefined;
  /** Name of the failing test, or undefined if the tests passed or were not run. */
  readonly failedTest: string | undefined;
}

export function isDetected({ hunt, failedTest }: Verdict): boolean {
  return hunt?.found !== undefined || failedTest !== undefined;
}

/** Marker lines that enclose the table of mutants in the Markdown file. */
const BEGIN = '<!-- the table of mutants begins -->';
const END = '<!-- the table of mutants ends -->';

/** Formats the results as a table. `args` are the command-line arguments, which are quoted below the summary. */
export function describeTable(
  verdicts: readonly Verdict[],
  without: readonly Inexpressible[],
  args: readonly string[],
): string {
  const rows = verdicts.map(row);
  const date = new Date().toISOString().slice(0, 10);
  const command = ['node packages/simulator/dist/mutants/bin.js', ...args].join(' ');

  return [
    `${summary(verdicts)}.`,
    '',
    `Measured on ${date} with Node.js ${process.versions.node}: \`${command}\`.`,
    '',
    '| bug | mutant | detected by |',
    '|---|---|---|',
    ...rows,
    '',
    `Known bugs that [the design rules out](inexpressible.ts): ${without.map(({ bug }) => linkTo(bug)).join(', ')}.`,
  ].join('\n');
}

/** Replaces the table of mutants in the Markdown file. */
export function writeTable(file: string, table: string): void {
  const text = readFileSync(file, 'utf8');
  const [before, rest = ''] = text.split(`${BEGIN}\n`);
  const [, after] = rest.split(END);
  if (before === undefined || after === undefined) {
    throw new Error(`${file} has no place for the table: ${BEGIN} ... ${END}`);
  }
  writeFileSync(file, `${before}${BEGIN}\n\n${table}\n\n${END}${after}`);
}

/** The check that detected a mutant: a seed of the simulator, or the mutant's test. */
export type Recorded = number | 'test';

/** Reads the table of mutants in the Markdown file. */
export function readTable(file: string): ReadonlyMap<string, Recorded> {
  const rows = readFileSync(file, 'utf8').matchAll(/^\| \S+ \| \[`([\w-]+)`\].*(?:\(seed (\d+)\) \||\| test: )/gm);
  return new Map(Array.from(rows, ([, name = '', seed]) => [name, seed === undefined ? 'test' : Number(seed)]));
}

export function summary(verdicts: readonly Verdict[]): string {
  const seeds = verdicts.flatMap(({ hunt }) => hunt?.found?.seed ?? []);
  const byTest = verdicts.filter(({ failedTest }) => failedTest !== undefined);
  const open = verdicts.filter((verdict) => !isDetected(verdict)).map(({ mutant }) => mutant.name);
  return (
    `${verdicts.length} mutants planted; ${seeds.length} detected by the simulator (half of them by seed ${median(seeds)}); ` +
    `${byTest.length} detected by a test only; ${open.length} not detected${open.length === 0 ? '' : `: ${open.join(', ')}`}`
  );
}

function row(verdict: Verdict): string {
  const { mutant } = verdict;
  const cells = [
    mutant.bug === 'own' ? mutant.bug : linkTo(mutant.bug),
    `[\`${mutant.name}\`](${sourceOf(mutant)})`,
    detectedBy(verdict),
  ];
  return `| ${cells.join(' | ')} |`;
}

function linkTo(bug: string): string {
  return `[${bug}](bugs.md#${bug.toLowerCase()})`;
}

function detectedBy({ mutant, hunt, failedTest }: Verdict): string {
  if (hunt?.found !== undefined) return `${hunt.found.rule} (seed ${hunt.found.seed})`;
  if (failedTest === undefined || mutant.test === undefined) return '**not detected**';

  const link = mutant.test.replace(/^packages\/(.*)\/dist\/test\/(.*)\.test\.js$/, '[$1/$2](../../$1/test/$2.test.ts)');
  return `test: ${link}${mutant.outOfReach === undefined ? '' : ' (unsimulated)'}`;
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
}

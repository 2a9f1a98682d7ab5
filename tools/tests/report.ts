/** Prints a run for people: a line for each package when it has ended, then the failures in full, then the count. */
import type { Cost } from './events.js';
import { packageOf } from './files.js';
import { withSourceLines } from './source-lines.js';
import type { Listener, Result } from './test-process.js';

export interface ReportOptions {
  /** Whether each test and each of its notes gets a line. */
  readonly isVerbose: boolean;
  /** Returns the command that runs the files again as they ran now. */
  readonly commandFor: (files: readonly string[]) => string;
  readonly print: (text: string) => void;
}

class Count {
  passed = 0;
  failed = 0;
  skipped = 0;

  toString(): string {
    return `${this.passed} passed, ${this.failed} failed${this.skipped > 0 ? `, ${this.skipped} skipped` : ''}`;
  }
}

export class Report implements Listener {
  readonly count = new Count();
  readonly costs = new Map<string, Cost>();
  readonly #options: ReportOptions;
  readonly #fileCount: number;
  readonly #unfinished: Set<string>;
  readonly #packages: ReadonlyMap<string, Count>;
  readonly #failures: string[] = [];
  /** Number of skipped tests and suites for each reason. */
  readonly #skips = new Map<string, number>();

  constructor(files: readonly string[], options: ReportOptions) {
    this.#options = options;
    this.#fileCount = files.length;
    this.#unfinished = new Set(files);
    this.#packages = new Map(files.map((file) => [packageOf(file), new Count()]));
  }

  add(file: string, result: Result, suspects: readonly string[] = [file]): void {
    const { isVerbose, commandFor, print } = this.#options;
    if (result.kind === 'note') {
      if (isVerbose) print(`note     ${file}: ${result.text}`);
      return;
    }

    for (const count of [this.count, this.#packages.get(packageOf(file))]) if (count) count[result.kind] += 1;
    if (result.kind === 'skipped') this.#skips.set(result.reason, (this.#skips.get(result.reason) ?? 0) + 1);

    if (result.kind === 'failed') {
      const heading = `FAILED   ${file}: ${result.name}`;
      print(heading);
      this.#failures.push(
        `${heading}\n\n${withSourceLines(result.details).replaceAll(/^/gm, '  ')}\n\n  Repeat: ${commandFor(suspects)}`,
      );
    } else if (isVerbose) print(`${result.kind.padEnd(8)} ${file}: ${result.name}`);
  }

  measured(file: string, cost: Cost): void {
    this.costs.set(file, cost);
  }

  /** Takes note that the process of these files has ended. */
  finish(files: readonly string[]): void {
    for (const file of files) this.#unfinished.delete(file);
    const unfinished = new Set([...this.#unfinished].map(packageOf));
    for (const name of new Set(files.map(packageOf))) if (!unfinished.has(name)) this.#printPackage(name);
  }

  #printPackage(name: string): void {
    const costs = [...this.costs].filter(([file]) => packageOf(file) === name);
    const cpuSeconds = Math.round(costs.reduce((sum, [, cost]) => sum + cost.cpuSeconds, 0));
    this.#options.print(
      `${name.padEnd(13)}${String(cpuSeconds).padStart(4)} s of CPU  ${String(this.#packages.get(name))}`,
    );
  }

  printProgress(): void {
    this.#options.print(
      `... ${this.costs.size} of ${this.#fileCount} files so far, with ${this.count.passed} passed tests`,
    );
  }

  printFailures(): void {
    for (const failure of this.#failures) this.#options.print(`\n${failure}`);
  }

  printSkips(): void {
    if (this.#skips.size > 0) this.#options.print('\nSkipped tests and suites:');
    for (const [reason, count] of [...this.#skips].toSorted((a, b) => b[1] - a[1])) {
      this.#options.print(`${String(count).padStart(5)}  ${reason}`);
    }
  }
}

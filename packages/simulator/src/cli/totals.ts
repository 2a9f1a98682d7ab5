/** Accumulates statistics over many runs, for progress lines, the final report and JSON output. */
import type { RunResult } from '../swarm/run.js';

const MEBIBYTE = 1024 * 1024;
const KIBIBYTE = 1024;
/** Maximum number of failures listed individually. */
const LISTED_FAILURES_MAX = 20;

export interface Summary {
  readonly runs: number;
  readonly failures: number;
  readonly failed: readonly { readonly seed: number; readonly rule: string }[];
  readonly virtualMs: number;
  readonly realMs: number;
  /** Virtual time divided by real time. */
  readonly speed: number;
  readonly events: number;
  readonly operations: RunResult['operations'];
  readonly crashes: number;
  /** Number of faults by kind. */
  readonly faults: Readonly<Record<string, number>>;
  /** Number of times that each session event, such as a lost response or an expiry, has occurred. */
  readonly sessions: Readonly<Record<string, number>>;
  /** Current and peak resident memory of the process. */
  readonly residentBytes: number;
  readonly residentBytesMax: number;
}

export class Totals {
  readonly #beganMs = performance.now();
  readonly #operations = { ok: 0, rejected: 0, unknown: 0 };
  readonly #faults = new Map<string, number>();
  readonly #sessions = new Map<string, number>();
  readonly #failed: { readonly seed: number; readonly rule: string }[] = [];
  #runs = 0;
  #failures = 0;
  #virtualMs = 0;
  #events = 0;
  #crashes = 0;

  get runs(): number {
    return this.#runs;
  }

  get failures(): number {
    return this.#failures;
  }

  get realMs(): number {
    return performance.now() - this.#beganMs;
  }

  count({ seed, failure, virtualMs, events, operations, crashes, faults, sessions }: RunResult): void {
    this.#runs += 1;
    this.#virtualMs += virtualMs;
    this.#events += events;
    this.#crashes += crashes;
    for (const outcome of ['ok', 'rejected', 'unknown'] as const) this.#operations[outcome] += operations[outcome];
    add(this.#faults, faults);
    add(this.#sessions, sessions);
    if (failure === undefined) return;
    this.#failures += 1;
    if (this.#failed.length < LISTED_FAILURES_MAX) this.#failed.push({ seed, rule: failure.rule });
  }

  summary(): Summary {
    const { realMs } = this;
    return {
      runs: this.#runs,
      failures: this.#failures,
      failed: [...this.#failed],
      virtualMs: this.#virtualMs,
      realMs,
      speed: this.#virtualMs / realMs,
      events: this.#events,
      operations: { ...this.#operations },
      crashes: this.#crashes,
      faults: sorted(this.#faults),
      sessions: sorted(this.#sessions),
      residentBytes: process.memoryUsage.rss(),
      residentBytesMax: process.resourceUsage().maxRSS * KIBIBYTE,
    };
  }
}

type Counts = Readonly<Record<string, number>>;

function add(sums: Map<string, number>, counts: Counts): void {
  for (const [name, times] of Object.entries(counts)) sums.set(name, (sums.get(name) ?? 0) + times);
}

function sorted(sums: ReadonlyMap<string, number>): Counts {
  return Object.fromEntries([...sums].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function formatCounts(counts: Counts): string {
  return Object.entries(counts)
    .map(([name, count]) => `${count} ${name}`)
    .join(', ');
}

/** Formats the summary as one line. */
export function describeSummary(summary: Summary): string {
  const { runs, failures, virtualMs, realMs, speed, operations, faults, crashes, events } = summary;
  const operationCount = operations.ok + operations.rejected + operations.unknown;
  const faultCount = Object.values(faults).reduce((sum, times) => sum + times, 0);
  return (
    `${runs} runs, ${failures} failed; ${(virtualMs / 1000).toFixed(0)} s of virtual time in ${(realMs / 1000).toFixed(1)} s ` +
    `(${speed.toFixed(0)} times real time); ${operationCount} operations, ${faultCount} faults, ${crashes} crashes, ${events} events`
  );
}

/** Formats the figures that describeSummary() omits. */
export function describeDetails(summary: Summary): string {
  const { operations, faults, sessions, failures, failed, residentBytesMax } = summary;
  const { ok, rejected, unknown } = operations;
  const lines = [
    `operations: ${ok} answered, ${rejected} refused, ${unknown} of unknown outcome`,
    `faults: ${formatCounts(faults) || 'none'}`,
    ...(Object.keys(sessions).length === 0 ? [] : [`sessions: ${formatCounts(sessions)}`]),
    `memory: ${describeBytes(residentBytesMax)} at most`,
  ];
  if (failures > 0) {
    const named = failed.map(({ seed, rule }) => `seed ${seed} (${rule})`).join(', ');
    lines.push(`failed: ${named}${failures > failed.length ? `, and ${failures - failed.length} more` : ''}`);
  }
  return lines.join('\n');
}

export function describeBytes(bytes: number): string {
  return `${(bytes / MEBIBYTE).toFixed(0)} MiB`;
}

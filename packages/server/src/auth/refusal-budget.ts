/**
 * Limits how much of the audit log one source can fill with calls that changed nothing. Anyone can send such calls, and
 * no request limit applies to the messages of a stream. Lines beyond the budget are counted, and the count is reported
 * when the period ends.
 */

const PERIOD_MS = 60_000;
/** Characters for each source and period, which is about 700 ordinary lines. */
const LENGTH_MAX = 128 * 1024;
/** Further sources share one budget, so that many addresses fill neither the log nor the heap. */
const SOURCES_MAX = 256;

/** A user, or the host of a caller without one. Neither is set for the sources beyond SOURCES_MAX. */
interface Source {
  readonly user?: string;
  readonly address?: string;
}

export interface OmittedLinesReport extends Source {
  readonly omittedRefusals: number;
}

export class RefusalBudget {
  readonly #report: (omitted: OmittedLinesReport) => void;
  readonly #usageBySource = new Map<string, { readonly source: Source; length: number; omitted: number }>();
  #timer: NodeJS.Timeout | undefined;

  constructor(report: (omitted: OmittedLinesReport) => void) {
    this.#report = report;
  }

  /** Whether a line of this length may be written. `address` is the client's host:port. */
  spend(user: string | undefined, address: string, length: number): boolean {
    this.#timer ??= setTimeout(() => this.endPeriod(), PERIOD_MS).unref();
    const own = user === undefined ? { address: address.slice(0, address.lastIndexOf(':')) } : { user };
    const source = this.#usageBySource.size < SOURCES_MAX || this.#usageBySource.has(JSON.stringify(own)) ? own : {};
    const key = JSON.stringify(source);
    const spent = this.#usageBySource.get(key) ?? { source, length: 0, omitted: 0 };
    this.#usageBySource.set(key, spent);
    const hasCapacity = spent.length < LENGTH_MAX;
    if (hasCapacity) spent.length += length;
    else spent.omitted += 1;
    return hasCapacity;
  }

  endPeriod(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const { source, omitted } of this.#usageBySource.values()) {
      if (omitted > 0) this.#report({ ...source, omittedRefusals: omitted });
    }
    this.#usageBySource.clear();
  }
}

/** Rate-limits each distinct log message to once a minute, so that repeated bad connections cannot flood the log. */

const AGAIN_MS = 60_000;
/** Maximum number of distinct messages tracked. At this limit, the rate limiter forgets them all. */
const REMEMBERED_MAX = 1000;

export class RareReports {
  readonly #passedAtMs = new Map<string, number>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Whether the rate limit allows this message to be logged now. */
  passes(report: string): boolean {
    const nowMs = this.#nowMs();
    const passedAtMs = this.#passedAtMs.get(report);
    if (passedAtMs !== undefined && nowMs - passedAtMs < AGAIN_MS) return false;
    if (this.#passedAtMs.size >= REMEMBERED_MAX) this.#passedAtMs.clear();
    this.#passedAtMs.set(report, nowMs);
    return true;
  }
}

/** Rate-limits each distinct log message to once a minute, so that repeated bad connections cannot flood the log. */

const REPEAT_INTERVAL_MS = 60_000;
/** Maximum number of distinct messages tracked. At this limit, the rate limiter forgets them all. */
const TRACKED_MESSAGES_MAX = 1000;

export class LogRateLimiter {
  readonly #loggedAtMs = new Map<string, number>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Whether the rate limit allows this message to be logged now. */
  allows(report: string): boolean {
    const nowMs = this.#nowMs();
    const loggedAtMs = this.#loggedAtMs.get(report);
    if (loggedAtMs !== undefined && nowMs - loggedAtMs < REPEAT_INTERVAL_MS) return false;
    if (this.#loggedAtMs.size >= TRACKED_MESSAGES_MAX) this.#loggedAtMs.clear();
    this.#loggedAtMs.set(report, nowMs);
    return true;
  }
}

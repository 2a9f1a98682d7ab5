/** Logs slow requests at a bounded rate, and remembers the latest for the member's report. */
import type { SlowRequest } from '@quorate/replica/serving';

export const LINES_PER_SECOND = 10;
export const REQUESTS_KEPT = 50;

export type SlowEntry = Omit<SlowRequest, 'agoMs'>;

export interface SlowLog {
  warn(fields: object, message: string): void;
}

export class SlowRequests {
  /** Number of slow requests since the start, with those that were not logged. */
  total = 0;
  readonly #log: SlowLog;
  readonly #kept: { readonly entry: SlowEntry; readonly atMs: number }[] = [];
  /** Number of slow requests in the current one-second window, which starts with the first of them. */
  #inSecond = 0;

  constructor(log: SlowLog) {
    this.#log = log;
  }

  /** Calls `describe` only for a request that is logged, because a stalled cluster ends thousands of slow requests at once. */
  add(describe: () => SlowEntry): void {
    if (this.#inSecond === 0) setTimeout(() => this.#endSecond(), 1000).unref();
    this.total += 1;
    this.#inSecond += 1;
    if (this.#inSecond > LINES_PER_SECOND) return;
    const entry = describe();
    this.#kept.push({ entry, atMs: performance.now() });
    if (this.#kept.length > REQUESTS_KEPT) this.#kept.shift();
    this.#log.warn(entry, 'slow request');
  }

  /** Returns the recent slow requests, the oldest first. */
  latest(): readonly SlowRequest[] {
    const nowMs = performance.now();
    return this.#kept.map(({ entry, atMs }) => ({ ...entry, agoMs: Math.round(nowMs - atMs) }));
  }

  #endSecond(): void {
    const requests = this.#inSecond - LINES_PER_SECOND;
    this.#inSecond = 0;
    if (requests > 0) this.#log.warn({ requests }, 'more requests were slow in the last second');
  }
}

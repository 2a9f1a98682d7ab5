/** Logs slow requests at a bounded rate, and remembers the latest for the member's report. */
import type { SlowRequest } from '@quorate/member/serving';

export const LINES_PER_SECOND = 10;
export const REQUESTS_KEPT = 50;
/** The part of a key that is logged. The rest, or a longer first segment, may be a secret such as a session id. */
const FIRST_SEGMENT = /^\/?[^/:]{1,16}[/:]/;

export type SlowEntry = Omit<SlowRequest, 'agoMs'>;

export interface SlowLog {
  warn(fields: object, message: string): void;
}

export class SlowRequests {
  /** Number of slow requests since the start, with those that were not logged. */
  total = 0;
  readonly #log: SlowLog;
  readonly #recentRequests: { readonly entry: SlowEntry; readonly atMs: number }[] = [];
  /** Number of slow requests in the current one-second window, which starts with the first of them. */
  #countInWindow = 0;

  constructor(log: SlowLog) {
    this.#log = log;
  }

  /**
   * Calls `describe` only for a request that is logged, because a stalled cluster ends thousands of slow requests at
   * once.
   */
  add(describe: () => SlowEntry): void {
    if (this.#countInWindow === 0) setTimeout(() => this.#endSecond(), 1000).unref();
    this.total += 1;
    this.#countInWindow += 1;
    if (this.#countInWindow > LINES_PER_SECOND) return;
    const entry = describe();
    this.#recentRequests.push({ entry, atMs: performance.now() });
    if (this.#recentRequests.length > REQUESTS_KEPT) this.#recentRequests.shift();
    this.#log.warn({ ...entry, key: entry.key?.match(FIRST_SEGMENT)?.[0] }, 'slow request');
  }

  /** Returns the recent slow requests, the oldest first. */
  latest(): readonly SlowRequest[] {
    const nowMs = performance.now();
    return this.#recentRequests.map(({ entry, atMs }) => ({ ...entry, agoMs: Math.round(nowMs - atMs) }));
  }

  #endSecond(): void {
    const requests = this.#countInWindow - LINES_PER_SECOND;
    this.#countInWindow = 0;
    if (requests > 0) this.#log.warn({ requests }, 'more requests were slow in the last second');
  }
}

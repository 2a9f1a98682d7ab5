/** The options and the result of rateLimit(). */
import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { Check, OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';

export interface RateLimitOptions extends CallOptions {
  /** Number of calls in `perMs` milliseconds, and the largest burst. */
  readonly count: number;
  /**
   * Length of the window, or the time in which an empty bucket fills, in milliseconds. Use a constant: each round value
   * is a separate limit of the name. Rounded up to seconds on etcd.
   */
  readonly perMs: number;
  /**
   * `token-bucket` keeps one key for each name, and gives back one call every `perMs / count` milliseconds.
   * `sliding-window` keeps a key for each allowed call, and allows at most `count` calls in any window. Default:
   * `sliding-window`.
   */
  readonly algorithm?: 'sliding-window' | 'token-bucket' | undefined;
}

/** Options of a limit that starts afresh at a certain time, such as a daily quota. */
export interface FixedWindowOptions extends CallOptions {
  /** Number of calls until `resetAt`. */
  readonly count: number;
  /**
   * Time of the next reset, as a Date or in milliseconds since 1970. Calls count together if they have the same name
   * and time, so pass a fixed time of day, such as the next midnight. For a duration, use `perMs`.
   */
  readonly resetAt: Date | number;
  /** Not allowed with `resetAt`. */
  readonly perMs?: undefined;
  /** Not allowed with `resetAt`. */
  readonly algorithm?: undefined;
}

export interface RateLimitResult {
  readonly allowed: boolean;
  /** Number of calls that are still allowed now. */
  readonly remaining: number;
  /** Milliseconds to wait before retrying, or 0 if the call was allowed. On etcd, accurate to about a second. */
  readonly retryAfterMs: number;
}

/** The year 2200, in milliseconds since 1970. A time in microseconds is beyond it. */
const DATE_MS_MAX = Date.UTC(2200, 0);

/** Returns whole milliseconds. A Date may come from another realm, as under Jest. */
const resetAt: Check<number> = (name, value) => {
  const dateMs = Object.prototype.toString.call(value) === '[object Date]' ? Number(value) : value;
  if (typeof dateMs === 'number' && dateMs >= 0 && dateMs <= DATE_MS_MAX) return Math.ceil(dateMs);
  throw checks.invalidValue(name, value, 'a time before the year 2200, as a Date or in milliseconds since 1970');
};

export const RATE_LIMIT_CHECKS: OptionChecks<RateLimitOptions & { readonly resetAt: number }> = {
  ...CALL_OPTION_CHECKS,
  count: checks.integer(1),
  perMs: checks.ttlMs(1),
  resetAt,
  algorithm: checks.oneOf('sliding-window', 'token-bucket'),
};

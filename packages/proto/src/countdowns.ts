/**
 * Compatibility code, frozen: guesses whether a rate limit's `perMs` counts down, as the time until midnight does.
 * Programs for releases without `resetAt` rely on these results. No rule can tell every countdown from two limits, so
 * do not refine the rules.
 *
 * A countdown has a new period at each step, and keeps using the keys of its first call. It differs from a second limit
 * in that it has the same `count` as the earlier calls, and its period ends when theirs does.
 *
 * By that rule, "5 a minute" would look like the last step of "5 an hour". So if the hour's check directly follows the
 * minute's, its call is marked as fixed, and the minute's later checks ignore it. A countdown's first call after
 * midnight may get that mark too, because it follows yesterday's last second. A marked call therefore still counts for
 * a period within a fifth of its own, such as the next step.
 *
 * The guess fails in these cases:
 * - At a countdown's last four steps, a bucket or a newly used window starts afresh if it has allowed a call a moment
 *   before the step.
 * - A round's first calls go uncounted if they come within a second of the last round's last allowed call, and none is
 *   allowed in the rest of the round's first fifth.
 * - The shorter of two fixed limits with equal counts may count with the longer one, unless one is checked directly
 *   after the other.
 * - A token bucket refills faster as its period shrinks, and so allows several times its count.
 */

/** Maximum difference in clocks and delays between the callers of a rate limit whose period counts down. */
const SKEW_MS_MAX = 5_000;

/** Maximum time between the two checks of a call that has two rate limits. */
const SAME_CALL_GAP_MS_MAX = 1_000;

/** Whether two periods differ by less than a fifth, as the early steps of a countdown do. */
export function arePeriodsNear(oneMs: number, otherMs: number): boolean {
  return Math.abs(oneMs - otherMs) * 5 < Math.max(oneMs, otherMs);
}

/**
 * Whether a check looks like the second of two fixed limits: its period differs from the earlier check's by a fifth or
 * more, although hardly any time has passed. A countdown can look so only at its last four steps.
 */
export function isSecondLimit(periodMs: number, earlierMs: number, elapsedMs: number): boolean {
  const gapMs = Math.abs(earlierMs - periodMs);
  return !arePeriodsNear(periodMs, earlierMs) && elapsedMs < Math.min(SAME_CALL_GAP_MS_MAX, gapMs / 4);
}

function commonDivisor(one: number, other: number): number {
  return other === 0 ? one : commonDivisor(other, one % other);
}

/**
 * Whether `periodMs` may be a later value of a countdown, such as the whole seconds until the next minute. Earlier
 * calls with the same count had `earlierMs`, of which `leftMs` is left. The countdown's step is unknown, but divides
 * both periods.
 */
export function continuesCountdown(periodMs: number, earlierMs: number, leftMs: number): boolean {
  if (isSecondLimit(periodMs, earlierMs, earlierMs - leftMs)) return false;
  const skewMs = Math.min(SKEW_MS_MAX, periodMs / 2, earlierMs / 2);
  return (
    periodMs <= earlierMs + skewMs && leftMs > 0 && leftMs <= periodMs + commonDivisor(earlierMs, periodMs) + skewMs
  );
}

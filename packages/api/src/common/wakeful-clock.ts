/** A clock that includes the time for which the machine was suspended, which the monotonic clock may omit. */

/**
 * Threshold for detecting that the machine was suspended, in milliseconds. Between two readings, the wall clock must have advanced this
 * much further than the monotonic clock. Smaller differences may be drift or clock adjustments.
 */
const LEAP_MS = 1_000;
/** The real date. A program's tests may fake another, which is no sleep. */
const wallMs = Date.now.bind(Date);

/** Returns a function like `clock.nowMs()` that adds each sleep, if `counts` returns true when the machine wakes. */
export function wakeful(clock: { nowMs(): number }, counts: () => boolean = () => true): () => number {
  let offsetMs = wallMs() - clock.nowMs();
  let sleptMs = 0;
  return () => {
    // The monotonic clock is read on both sides of the date, so that a pause of the process between two readings is no leap.
    const [beforeMs, dateMs, nowMs] = [clock.nowMs(), wallMs(), clock.nowMs()];
    const leapMs = dateMs - nowMs - offsetMs;
    if (leapMs > LEAP_MS && counts()) sleptMs += leapMs;
    offsetMs = dateMs - beforeMs;
    return nowMs + sleptMs;
  };
}

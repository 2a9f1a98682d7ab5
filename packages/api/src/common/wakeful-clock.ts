/** A clock that includes the time for which the machine was suspended, which the monotonic clock may omit. */

/**
 * Threshold for detecting that the machine was suspended, in milliseconds. Between two readings, the wall clock must have advanced this
 * much further than the monotonic clock. Smaller differences may be drift or clock adjustments.
 */
const LEAP_MS = 1_000;
/** The real date. A program's tests may fake another, which is no sleep. */
const wallMs = Date.now.bind(Date);

/** Milliseconds since the machine started, with its sleeps. NaN in a browser, on Node.js 22.2, or if a sandbox forbids the call. */
export function machineUptimeMs(): number {
  try {
    return 1000 * globalThis.process.getBuiltinModule('node:os').uptime();
  } catch {
    return Number.NaN;
  }
}

/**
 * Returns a function like `clock.nowMs()` that adds each sleep, if `counts` returns true when the machine wakes. A leap of the date counts
 * only as far as `uptimeMs` has leapt too, because a time service moves the date alone. Without an uptime, the whole leap counts.
 */
export function wakeful(
  clock: { nowMs(): number },
  counts: () => boolean = () => true,
  uptimeMs: () => number = () => Number.NaN,
): () => number {
  let offsetMs = wallMs() - clock.nowMs();
  let uptimeOffsetMs = uptimeMs() - clock.nowMs();
  let sleptMs = 0;
  return () => {
    // The monotonic clock is read on both sides of the date, so that a pause of the process between two readings is no leap.
    const [beforeMs, dateMs, nowMs] = [clock.nowMs(), wallMs(), clock.nowMs()];
    const leapMs = dateMs - nowMs - offsetMs;
    if (leapMs > LEAP_MS) {
      const formerMs = uptimeOffsetMs;
      uptimeOffsetMs = uptimeMs() - clock.nowMs();
      const sleepMs = Number.isNaN(uptimeOffsetMs - formerMs) ? leapMs : Math.min(leapMs, uptimeOffsetMs - formerMs);
      if (sleepMs > LEAP_MS && counts()) sleptMs += sleepMs;
    }
    offsetMs = dateMs - beforeMs;
    return nowMs + sleptMs;
  };
}

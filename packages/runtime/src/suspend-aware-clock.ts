/** A clock that includes the time for which the machine was suspended, which the monotonic clock may omit. */

/**
 * Threshold for detecting that the machine was suspended, in milliseconds. Between two readings, the wall clock must
 * have advanced this much further than the monotonic clock. Smaller differences may be drift or clock adjustments.
 */
const JUMP_MS_MIN = 1_000;
/** The real wall clock. An application's tests may fake Date.now(), which must not look like a suspend. */
const wallMs = Date.now.bind(Date);

/**
 * Milliseconds since the machine started, including suspended time. NaN in a browser, or if a sandbox forbids the
 * call.
 */
export function machineUptimeMs(): number {
  try {
    return 1000 * globalThis.process.getBuiltinModule('node:os').uptime();
  } catch {
    return Number.NaN;
  }
}

/**
 * Returns a function like `clock.nowMs()` that adds suspended time, if `shouldCount` returns true when the machine
 * wakes. A jump of the wall clock counts only as far as `uptimeMs` has jumped too, because NTP moves the wall clock
 * alone. Without an uptime, the whole jump counts.
 */
export function suspendAwareNow(
  clock: { nowMs(): number },
  shouldCount: () => boolean = () => true,
  uptimeMs: () => number = () => Number.NaN,
): () => number {
  let offsetMs = wallMs() - clock.nowMs();
  let uptimeOffsetMs = uptimeMs() - clock.nowMs();
  let sleptMs = 0;

  return () => {
    // Read the monotonic clock before and after the wall clock, so that a process pause between two readings does not
    // look like a jump.
    const [beforeMs, dateMs, nowMs] = [clock.nowMs(), wallMs(), clock.nowMs()];
    const jumpMs = dateMs - nowMs - offsetMs;
    if (jumpMs > JUMP_MS_MIN) {
      const formerMs = uptimeOffsetMs;
      uptimeOffsetMs = uptimeMs() - clock.nowMs();
      const sleepMs = Number.isNaN(uptimeOffsetMs - formerMs) ? jumpMs : Math.min(jumpMs, uptimeOffsetMs - formerMs);
      if (sleepMs > JUMP_MS_MIN && shouldCount()) sleptMs += sleepMs;
    }

    offsetMs = dateMs - beforeMs;
    return nowMs + sleptMs;
  };
}

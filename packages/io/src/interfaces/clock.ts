/**
 * The interface to a time source, for code that must not read the system clock. Use it to measure durations; ticks
 * arrive separately, as input.
 */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary origin; may have a fraction. Never goes back while a member runs. */
  nowMs(): number;
}

/** The machine's wall clock and uptime. Only the TTLs of keys depend on them (replica/src/time/outage-tracker.ts). */
export interface WallClock {
  /** Milliseconds since 1970. The wall clock may be wrong, and may jump. */
  dateMs(): number;
  /** Milliseconds since the machine started, including the time in which it was suspended. 0 if unknown. */
  uptimeMs(): number;
}

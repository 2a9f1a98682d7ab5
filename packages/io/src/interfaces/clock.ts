/**
 * The interface to a time source, for code that must not read the system clock. Use it to measure durations; ticks arrive separately, as
 * input.
 */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary origin; may have a fraction. Never goes back while a member runs. */
  nowMs(): number;
}

/** The machine's other clocks, which only the TTLs of keys depend on (core/src/maintenance/date-marks.ts). */
export interface Calendar {
  /** Milliseconds since 1970. The date may be wrong, and may jump. */
  dateMs(): number;
  /** Milliseconds since the machine started, including the time in which it was suspended. 0 if unknown. */
  uptimeMs(): number;
}

/**
 * The interface to a time source, for code that must not read the system clock. Use it to measure durations; ticks arrive separately, as
 * input.
 */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary origin; may have a fraction. Never goes back while a member runs. */
  nowMs(): number;
}

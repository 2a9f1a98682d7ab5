/** The Clock seam: a time source for code that must not read the system clock. Used for durations; ticks arrive separately as input. */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary origin; may have a fraction. Never goes back while a member runs. */
  nowMs(): number;
}

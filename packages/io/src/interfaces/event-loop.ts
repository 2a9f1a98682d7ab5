/** The interface through which a member schedules its own work between inputs from outside. */
export interface EventLoop {
  /** Calls `run` once, as soon as the current call stack has returned and before any further input is handled. */
  next(run: () => void): void;
  /** Calls `run` once, after every input that has already arrived. */
  soon(run: () => void): void;
  /** Creates a timer without starting it. */
  timer(run: () => void): Timer;
}

export interface Timer {
  /**
   * Calls the timer's function once after `delayMs`, which may be fractional. Calling start() again reschedules the
   * timer.
   */
  start(delayMs: number): void;
  stop(): void;
}

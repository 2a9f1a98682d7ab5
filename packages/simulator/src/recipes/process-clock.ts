/** The clock of a simulated process: virtual time with a per-process speed and wall-clock offset. */
import type { MovableClock } from '@quorate/member/test-store';
import type { EventQueue } from '../world/schedule.js';

const WALL_CLOCK_START_MS = Date.UTC(2030, 0, 1);
/** Added to each delay so that rounding errors cannot make a timer fire early. */
const ROUNDING_MS = 0.001;

export class ProcessClock implements MovableClock {
  readonly #schedule: EventQueue;
  readonly #rate: number;
  readonly #aheadMs: number;
  readonly noteActivity: () => void;

  /** `rate` is the clock's speed relative to virtual time. `aheadMs` is its wall-clock offset. */
  constructor(schedule: EventQueue, rate: number, aheadMs: number, onActivity: () => void) {
    this.#schedule = schedule;
    this.#rate = rate;
    this.#aheadMs = aheadMs;
    this.noteActivity = onActivity;
  }

  nowMs(): number {
    return this.#schedule.nowMs * this.#rate;
  }

  dateMs(): number {
    return WALL_CLOCK_START_MS + this.#aheadMs + this.nowMs();
  }

  after(delayMs: number, callback: () => void): () => void {
    let isCancelled = false;
    this.#schedule.after(delayMs / this.#rate + ROUNDING_MS, () => {
      if (isCancelled) return;
      this.noteActivity();
      callback();
    });
    return () => {
      isCancelled = true;
    };
  }

  /**
   * Waits until `byMs` milliseconds have passed. Despite its name, this method does not move the clock, because only
   * the simulation can do that.
   */
  advance(byMs: number): Promise<void> {
    return new Promise((resolve) => void this.after(byMs, resolve));
  }
}

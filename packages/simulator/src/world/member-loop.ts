/**
 * The event loop of one member process, in virtual time. Callbacks run through LoopDependencies, so they respect pauses
 * and crashes. Timers follow the member's skewed clock.
 */
import type { EventLoop, Timer } from '@quorate/io';
import type { EventQueue } from './schedule.js';

/**
 * Extra delay for every timer. Without it, a zero-delay timer that restarts itself would keep virtual time from
 * advancing.
 */
const TIMER_LATE_MS = 0.001;

export interface LoopDependencies {
  /**
   * Runs a callback in the member's process. The callback is deferred while the process is paused, and dropped if the
   * process has ended.
   */
  runInProcess(run: () => void): void;
  /** Like runInProcess(), but for a timer's callback. */
  wake(run: () => void): void;
  /** Returns a random delay in milliseconds for a callback scheduled with soon(). */
  drawTurnDelayMs(): number;
}

export class MemberLoop implements EventLoop {
  readonly #schedule: EventQueue;
  readonly #deps: LoopDependencies;
  /** Virtual milliseconds that pass per millisecond on the member's clock. */
  readonly #rate: number;

  constructor(schedule: EventQueue, deps: LoopDependencies, rate: number) {
    this.#schedule = schedule;
    this.#deps = deps;
    this.#rate = rate;
  }

  next(run: () => void): void {
    this.#schedule.after(0, () => this.#deps.runInProcess(run));
  }

  soon(run: () => void): void {
    this.#schedule.after(this.#deps.drawTurnDelayMs(), () => this.#deps.runInProcess(run));
  }

  timer(run: () => void): Timer {
    let started = 0;
    return {
      start: (delayMs) => {
        started += 1;
        const number = started;
        this.#schedule.after(delayMs * this.#rate + TIMER_LATE_MS, () => {
          if (number === started) this.#deps.wake(run);
        });
      },
      stop: () => {
        started += 1;
      },
    };
  }
}

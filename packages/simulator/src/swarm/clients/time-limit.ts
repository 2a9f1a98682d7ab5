/**
 * A client's request timeout. All of the client's requests share one timer event. A timer per request would only
 * clutter the event queue, because most requests finish in time.
 */
import type { EventQueue } from '../../world/schedule.js';

export class RequestTimeout {
  readonly #schedule: EventQueue;
  readonly #limitMs: number;
  #deadlineMs = 0;
  #onTimeout: (() => void) | undefined;
  #isTimerArmed = false;

  constructor(schedule: EventQueue, limitMs: number) {
    this.#schedule = schedule;
    this.#limitMs = limitMs;
  }

  /** Starts the timeout. The callback runs when the timeout expires, unless cancel() cancels it first. */
  begin(onTimeout: () => void): void {
    this.#onTimeout = onTimeout;
    this.#deadlineMs = this.#schedule.nowMs + this.#limitMs;
    this.#armTimer();
  }

  cancel(): void {
    this.#onTimeout = undefined;
  }

  #armTimer(): void {
    if (this.#isTimerArmed) return;
    this.#isTimerArmed = true;
    this.#schedule.at(this.#deadlineMs, this.#onTimer);
  }

  readonly #onTimer = (): void => {
    this.#isTimerArmed = false;
    if (this.#onTimeout === undefined) return;
    if (this.#deadlineMs > this.#schedule.nowMs) this.#armTimer();
    else this.#onTimeout();
  };
}

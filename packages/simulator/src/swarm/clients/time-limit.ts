/**
 * A client's request timeout. All of the client's requests share one timer event. A timer per request would only clutter the event queue,
 * because most requests finish in time.
 */
import type { EventQueue } from '../../world/schedule.js';

export class TimeLimit {
  readonly #schedule: EventQueue;
  readonly #limitMs: number;
  #dueMs = 0;
  #late: (() => void) | undefined;
  #isWatched = false;

  constructor(schedule: EventQueue, limitMs: number) {
    this.#schedule = schedule;
    this.#limitMs = limitMs;
  }

  /** Starts the timeout. The callback runs when the timeout expires, unless cancel() cancels it first. */
  begin(late: () => void): void {
    this.#late = late;
    this.#dueMs = this.#schedule.nowMs + this.#limitMs;
    this.#watch();
  }

  over(): void {
    this.#late = undefined;
  }

  #watch(): void {
    if (this.#isWatched) return;
    this.#isWatched = true;
    this.#schedule.at(this.#dueMs, this.#look);
  }

  readonly #look = (): void => {
    this.#isWatched = false;
    if (this.#late === undefined) return;
    if (this.#dueMs > this.#schedule.nowMs) this.#watch();
    else this.#late();
  };
}

/** A member's skewed clock, which runs fast or slow by the same factor as the member's ticks. */
import type { Clock } from '@quorate/io';
import type { EventQueue } from '../schedule.js';

export class SkewedClock implements Clock {
  readonly #schedule: EventQueue;
  readonly #tickMs: number;
  readonly #ownTickMs: number;

  /** `tickMs` is the nominal tick length; `ownTickMs` is this member's actual tick length in virtual time. */
  constructor(schedule: EventQueue, tickMs: number, ownTickMs: number) {
    this.#schedule = schedule;
    this.#tickMs = tickMs;
    this.#ownTickMs = ownTickMs;
  }

  nowMs(): number {
    return (this.#schedule.nowMs * this.#tickMs) / this.#ownTickMs;
  }
}

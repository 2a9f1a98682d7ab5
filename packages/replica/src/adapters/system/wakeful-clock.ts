/** A clock that includes time spent suspended or paused, which the monotonic clock may omit. */
import type { Clock } from '../../seams/index.js';
import { systemClock } from './system.js';

/**
 * Threshold for detecting that the machine was suspended, in milliseconds. Between two readings, the wall clock must have advanced this
 * much further than the monotonic clock. Smaller differences may be drift or clock adjustments.
 */
const LEAP_MS = 1_000;
const wallMs = Date.now.bind(Date);

export class WakefulClock implements Clock {
  #monotonicMs: number = systemClock.nowMs();
  #wallMs: number = wallMs();
  #sleptMs = 0;

  nowMs(): number {
    const nowMs = systemClock.nowMs();
    const wall = wallMs();
    const leapMs = wall - this.#wallMs - (nowMs - this.#monotonicMs);
    if (leapMs > LEAP_MS) this.#sleptMs += leapMs;
    this.#monotonicMs = nowMs;
    this.#wallMs = wall;
    return nowMs + this.#sleptMs;
  }
}

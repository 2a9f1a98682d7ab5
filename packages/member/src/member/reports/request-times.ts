/**
 * Counts the requests of one kind, and times a sample of them while somebody asks for reports. At all other times a
 * request costs one addition and one comparison.
 */
import type { Clock } from '@quorate/io';
import { exponentialBuckets, Histogram } from '../histogram.js';
import type { HistogramSnapshot } from '../interface/metrics.js';

/** 50 µs to 26 s. */
const BOUNDS_SECONDS = exponentialBuckets(0.00005, 20);
const SAMPLES_PER_SECOND = 500;
/** Milliseconds after the latest report at which the sampling ends. */
const SAMPLING_MS = 5_000;
/** A count that is never reached. */
const NEVER = -1;

export class RequestTimes {
  readonly #clock: Clock;
  readonly #seconds = new Histogram(BOUNDS_SECONDS);
  #count = 0;
  /** The count at which the next request is timed. */
  #nextSampleCount = NEVER;
  /** Number of requests that one timed request stands for. */
  #stride = 1;
  #untilMs = 0;
  /** Start of the samples from which the next stride is computed, and their number. */
  #windowMs = 0;
  #samples = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a request. If the request is to be timed, returns the function to call at its end. */
  begin(): (() => void) | undefined {
    this.#count += 1;
    return this.#count === this.#nextSampleCount ? this.#sample() : undefined;
  }

  /** Returns the durations so far, and keeps the sampling going. */
  report(): HistogramSnapshot {
    const nowMs = this.#clock.nowMs();
    if (this.#nextSampleCount === NEVER) this.#restart(nowMs, 1);
    else if (nowMs - this.#windowMs >= 1000) this.#adapt(nowMs);
    this.#untilMs = nowMs + SAMPLING_MS;
    return this.#seconds.snapshot();
  }

  #sample(): (() => void) | undefined {
    const begunMs = this.#clock.nowMs();
    if (begunMs > this.#untilMs) {
      this.#nextSampleCount = NEVER;
      return undefined;
    }
    const weight = this.#stride;
    this.#nextSampleCount += weight;
    this.#samples += 1;
    if (this.#samples >= SAMPLES_PER_SECOND) this.#adapt(begunMs);
    return () => this.#seconds.observe((this.#clock.nowMs() - begunMs) / 1000, weight);
  }

  #adapt(nowMs: number): void {
    const perSecond = (this.#samples * this.#stride * 1000) / Math.max(1, nowMs - this.#windowMs);
    this.#restart(nowMs, Math.max(1, Math.floor(perSecond / SAMPLES_PER_SECOND)));
  }

  #restart(nowMs: number, stride: number): void {
    this.#stride = stride;
    this.#nextSampleCount = this.#count + stride;
    this.#windowMs = nowMs;
    this.#samples = 0;
  }
}

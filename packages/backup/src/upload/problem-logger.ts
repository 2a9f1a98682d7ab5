/**
 * Reports the backup's problems as trace events: each when it begins, once a day while it lasts, and when it ends.
 */
import type { Clock, Tracer } from '@quorate/io';
import type { UploadProgress } from './progress.js';

const REPEAT_MS = 24 * 3_600_000;

export class ProblemLogger {
  readonly #clock: Clock;
  readonly #trace: Tracer;
  readonly #recoveryMs: number;
  /** The state that was last reported with a problem, unless the problem has ended. */
  #reportedState: UploadProgress['state'] | undefined;
  #reportedAtMs = 0;
  #lastProblemAtMs = 0;
  #lastWarning: string | undefined;

  /**
   * A problem has ended after `recoveryMs` without it, so that a bucket that fails every other request is reported
   * once.
   */
  constructor({ clock, trace }: { readonly clock: Clock; readonly trace: Tracer }, recoveryMs: number) {
    this.#clock = clock;
    this.#trace = trace;
    this.#recoveryMs = recoveryMs;
  }

  update({ state, problem, warning }: Pick<UploadProgress, 'state' | 'problem' | 'warning'>): void {
    const nowMs = this.#clock.nowMs();
    if (warning !== undefined && warning !== this.#lastWarning) this.#trace.event('backup-warning', { warning });
    this.#lastWarning = warning;
    if (problem !== undefined) {
      if (state !== this.#reportedState || nowMs - this.#reportedAtMs >= REPEAT_MS) {
        this.#reportedAtMs = nowMs;
        this.#trace.event('backup-stalled', { state, problem });
      }
      this.#reportedState = state;
      this.#lastProblemAtMs = nowMs;
    } else if (this.#reportedState !== undefined && nowMs - this.#lastProblemAtMs >= this.#recoveryMs) {
      this.#reportedState = undefined;
      this.#trace.event('backup-resumed', { sinceMs: Math.round(nowMs - this.#lastProblemAtMs) });
    }
  }
}

/** Reports the backup's problems as trace events: each when it begins and when it ends, and not at every failed attempt. */
import type { Clock, Tracer } from '@quorate/io';
import type { UploadProgress } from './progress.js';

export class Announcer {
  readonly #clock: Clock;
  readonly #trace: Tracer;
  readonly #calmMs: number;
  /** The state that was last reported with a problem, unless the problem has ended. */
  #state: UploadProgress['state'] | undefined;
  #problemMs = 0;
  #warning: string | undefined;

  /** A problem has ended after `recoveryMs` without it, so that a bucket that fails every other request is reported once. */
  constructor({ clock, trace }: { readonly clock: Clock; readonly trace: Tracer }, calmMs: number) {
    this.#clock = clock;
    this.#trace = trace;
    this.#calmMs = calmMs;
  }

  look({ state, problem, warning }: Pick<UploadProgress, 'state' | 'problem' | 'warning'>): void {
    const nowMs = this.#clock.nowMs();
    if (warning !== undefined && warning !== this.#warning) this.#trace.event('backup-warning', { warning });
    this.#warning = warning;
    if (problem !== undefined) {
      if (state !== this.#state) this.#trace.event('backup-stalled', { state, problem });
      this.#state = state;
      this.#problemMs = nowMs;
    } else if (this.#state !== undefined && nowMs - this.#problemMs >= this.#calmMs) {
      this.#state = undefined;
      this.#trace.event('backup-resumed', { sinceMs: Math.round(nowMs - this.#problemMs) });
    }
  }
}

/**
 * Ends requests once the store has responded to none of them for a time. A deadline for each request would also count
 * the time in which it waits behind the process's own requests, so a burst would pass for an outage.
 */
import type { Clock } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';

/** The silence is counted in steps, so that a process that is busy for a long time uses up only one of them. */
const STEPS = 4;

export class Patience {
  readonly #clock: Clock;
  readonly #silenceMsMax: number;
  #controller = new AbortController();
  #requests = 0;
  #stopTimer: (() => void) | undefined;

  constructor(clock: Clock, silenceMsMax: number) {
    this.#clock = clock;
    this.#silenceMsMax = silenceMsMax;
  }

  /** Rejects with the code `timeout` after the silence. */
  async run<Result>(request: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const { signal } = this.#controller;
    this.#requests += 1;
    if (this.#stopTimer === undefined) this.#wait(STEPS);
    try {
      const result = await request(signal);
      this.#stop();
      if (this.#requests > 1) this.#wait(STEPS);
      return result;
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      if (--this.#requests === 0) this.#stop();
    }
  }

  #wait(steps: number): void {
    this.#stopTimer = this.#clock.after(this.#silenceMsMax / STEPS, () => {
      if (steps > 1) return this.#wait(steps - 1);
      const ended = this.#controller;
      [this.#controller, this.#stopTimer] = [new AbortController(), undefined];
      ended.abort(new StoreError('timeout', 'rejected', `no response within ${this.#silenceMsMax} ms`));
    });
  }

  #stop(): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }
}

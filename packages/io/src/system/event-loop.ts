/** Implements EventLoop with Node.js timers. */
import type { EventLoop, Timer } from '../interfaces/event-loop.js';
import { clearTimer, inMicrotask, realSetImmediate, realSetTimeout } from './timers.js';

class LoopTimer implements Timer {
  readonly #run: () => void;
  #timeout: NodeJS.Timeout | undefined;
  #delayMs = 0;

  constructor(run: () => void) {
    this.#run = run;
  }

  start(delayMs: number): void {
    // Round up, because Node.js timers drop fractions of a millisecond.
    const wholeMs = Math.ceil(delayMs);
    if (this.#timeout !== undefined && this.#delayMs === wholeMs) {
      this.#timeout.refresh();
      return;
    }
    clearTimer(this.#timeout);
    this.#delayMs = wholeMs;
    this.#timeout = realSetTimeout(this.#run, wholeMs);
  }

  stop(): void {
    clearTimer(this.#timeout);
    this.#timeout = undefined;
  }
}

export const nodeLoop: EventLoop = {
  next: inMicrotask,
  soon: (run) => void realSetImmediate(run),
  timer: (run) => new LoopTimer(run),
};

/** Implements EventLoop with Node.js timers. */
import type { EventLoop, Timer } from '../interfaces/event-loop.js';
import { forget, later, next, soon } from './timers.js';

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
    forget(this.#timeout);
    this.#delayMs = wholeMs;
    this.#timeout = later(this.#run, wholeMs);
  }

  stop(): void {
    forget(this.#timeout);
    this.#timeout = undefined;
  }
}

export const nodeLoop: EventLoop = {
  next,
  soon: (run) => void soon(run),
  timer: (run) => new LoopTimer(run),
};

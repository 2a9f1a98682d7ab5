/**
 * Keeps an application that calls the store in a tight loop from starving timers and I/O.
 *
 * Calls that complete immediately resolve as microtasks, so such a loop would otherwise never yield to the event loop.
 */
import { realSetImmediate, systemClock } from '@quorate/io/node';

/** Maximum milliseconds of back-to-back calls before yielding to the event loop. */
const BLOCKED_MS_MAX = 10;
const RESOLVED = Promise.resolve();

export class EventLoopYielder {
  #begunMs = 0;
  /** Resolves on the next iteration of the event loop. */
  #nextIteration: Promise<void> | undefined;

  /**
   * Yields to the event loop if back-to-back store calls have blocked the loop for longer than BLOCKED_MS_MAX. Await
   * this method before returning each result to the application.
   */
  yieldIfDue(): Promise<void> {
    const nowMs = systemClock.nowMs();
    if (this.#nextIteration === undefined) {
      this.#begunMs = nowMs;
      this.#nextIteration = new Promise((resolve) => {
        realSetImmediate(() => {
          this.#nextIteration = undefined;
          resolve();
        });
      });
    }
    return nowMs - this.#begunMs < BLOCKED_MS_MAX ? RESOLVED : this.#nextIteration;
  }
}

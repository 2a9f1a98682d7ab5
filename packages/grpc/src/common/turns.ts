/**
 * Spreads costly requests over turns of the event loop. A few kilobytes can take milliseconds to inflate and decode, so a burst that ran
 * in one turn would keep timers and other sockets waiting, and cost a leader its followers.
 */

/** Size from which a request counts as costly. A compressed request always does. */
export const COSTLY_BYTES = 1024;
/** Milliseconds of one turn after which no further costly request begins. */
const TURN_MS = 10;

export class Turns {
  /** Whether costly work must call wait() instead of running now. */
  isSpent = false;
  readonly #line = new Set<() => void>();
  #spentMs = 0;
  #isScheduled = false;

  spend(milliseconds: number): void {
    this.#spentMs += milliseconds;
    if (this.#spentMs >= TURN_MS) this.isSpent = true;
    this.#schedule();
  }

  /** Calls `then` in a later turn, after those who waited before. `then` must not throw. */
  wait(then: () => void): void {
    this.#line.add(then);
    this.#schedule();
  }

  /** Runs costly work now or in a later turn. `work` must not throw. */
  run(work: () => void): void {
    if (this.isSpent) {
      this.wait(() => this.run(work));
      return;
    }
    const begunMs = performance.now();
    work();
    this.spend(performance.now() - begunMs);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => this.#serve());
  }

  #serve(): void {
    this.#isScheduled = false;
    this.#spentMs = 0;
    this.isSpent = false;
    for (const then of this.#line) {
      this.#line.delete(then);
      then();
      if (this.isSpent) break;
    }
  }
}

/** All servers of a process share one event loop. */
export const turns: Turns = new Turns();

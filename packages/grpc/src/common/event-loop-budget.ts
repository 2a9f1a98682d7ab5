/**
 * Spreads CPU-heavy requests over event-loop iterations. A few kilobytes can take milliseconds to inflate and decode,
 * so a burst in one iteration would delay timers and other sockets, and make a leader miss its heartbeats.
 */

/** Size from which a request counts as CPU-heavy. A compressed request always does. */
export const COSTLY_BYTES = 1024;
/** Time budget per event-loop iteration. Once it is spent, no further CPU-heavy request begins. */
const ITERATION_BUDGET_MS = 10;
/** Minimum bytes charged per socket read, because each read has a fixed overhead. */
const READ_BYTES_MIN = 64;
/** Maximum number of connections that may overtake a spent budget in one event-loop iteration. */
const OVERTAKING_MAX = 64;

export class EventLoopBudget {
  /** Whether this event-loop iteration's time budget is spent. CPU-heavy work must then call wait(). */
  isSpent = false;
  readonly #waitQueue = new Set<() => void>();
  /** Bytes that each connection has received since the time budget ran out. */
  readonly #bytesOverBudget = new Map<object, number>();
  #spentMs = 0;
  #isScheduled = false;

  spend(milliseconds: number): void {
    this.#spentMs += milliseconds;
    if (this.#spentMs >= ITERATION_BUDGET_MS) this.isSpent = true;
    this.#schedule();
  }

  /**
   * Returns whether a connection may parse its input now. The caller must pass every read's duration to spend(),
   * because tiny pieces make any input costly. After the budget is spent, OVERTAKING_MAX connections may still parse
   * a few bytes each, so that probes and single requests overtake a flood, but thousands of small requests do not.
   */
  admits(connection: object, bytes: number): boolean {
    if (!this.isSpent) return true;
    if (this.#bytesOverBudget.size >= OVERTAKING_MAX && !this.#bytesOverBudget.has(connection)) return false;
    const total = (this.#bytesOverBudget.get(connection) ?? 0) + Math.max(bytes, READ_BYTES_MIN);
    this.#bytesOverBudget.set(connection, total);
    return total < COSTLY_BYTES;
  }

  /** Calls `then` in a later event-loop iteration, in FIFO order. `then` must not throw. */
  wait(then: () => void): void {
    this.#waitQueue.add(then);
    this.#schedule();
  }

  /** Runs CPU-heavy work now, or in a later event-loop iteration if the time budget is spent. `work` must not throw. */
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
    setImmediate(() => this.#runWaiters());
  }

  #runWaiters(): void {
    this.#isScheduled = false;
    this.#spentMs = 0;
    this.isSpent = false;
    if (this.#bytesOverBudget.size > 0) this.#bytesOverBudget.clear();
    for (const then of this.#waitQueue) {
      this.#waitQueue.delete(then);
      then();
      if (this.isSpent) break;
    }
  }
}

/** The time budget per event-loop iteration. All servers of a process share it, because they share the event loop. */
export const eventLoopBudget: EventLoopBudget = new EventLoopBudget();

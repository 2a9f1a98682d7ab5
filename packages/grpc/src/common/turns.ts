/**
 * Spreads CPU-heavy requests over event-loop iterations. A few kilobytes can take milliseconds to inflate and decode, so a burst in one
 * iteration would delay timers and other sockets, and make a leader miss its heartbeats.
 */

/** Size from which a request counts as CPU-heavy. A compressed request always does. */
export const COSTLY_BYTES = 1024;
/** Time budget per event-loop iteration. Once it is spent, no further CPU-heavy request begins. */
const TURN_MS = 10;
/** Minimum bytes charged per socket read, because each read has a fixed overhead. */
const READ_BYTES_MIN = 64;

export class Turns {
  /** Whether this event-loop iteration's time budget is spent. CPU-heavy work must then call wait(). */
  isSpent = false;
  readonly #line = new Set<() => void>();
  /** Bytes that each connection has received since the time budget ran out. */
  readonly #brought = new Map<object, number>();
  #spentMs = 0;
  #isScheduled = false;

  spend(milliseconds: number): void {
    this.#spentMs += milliseconds;
    if (this.#spentMs >= TURN_MS) this.isSpent = true;
    this.#schedule();
  }

  /**
   * Returns whether a connection may parse its input now. The caller must pass every read's duration to spend(), because tiny pieces make
   * any input costly. After the budget is spent, each connection may still parse a few bytes, so that probes and single requests overtake a
   * flood.
   */
  admits(connection: object, bytes: number): boolean {
    if (!this.isSpent) return true;
    const brought = (this.#brought.get(connection) ?? 0) + Math.max(bytes, READ_BYTES_MIN);
    this.#brought.set(connection, brought);
    return brought < COSTLY_BYTES;
  }

  /** Calls `then` in a later event-loop iteration, in FIFO order. `then` must not throw. */
  wait(then: () => void): void {
    this.#line.add(then);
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
    setImmediate(() => this.#serve());
  }

  #serve(): void {
    this.#isScheduled = false;
    this.#spentMs = 0;
    this.isSpent = false;
    if (this.#brought.size > 0) this.#brought.clear();
    for (const then of this.#line) {
      this.#line.delete(then);
      then();
      if (this.isSpent) break;
    }
  }
}

/** The time budget per event-loop iteration. All servers of a process share it, because they share the event loop. */
export const turns: Turns = new Turns();

/**
 * Spreads costly requests over turns of the event loop. A few kilobytes can take milliseconds to inflate and decode, so a burst that ran
 * in one turn would keep timers and other sockets waiting, and cost a leader its followers.
 */

/** Size from which a request counts as costly. A compressed request always does. */
export const COSTLY_BYTES = 1024;
/** Milliseconds of one turn after which no further costly request begins. */
const TURN_MS = 10;
/** Bytes that a read counts at least, because each read has a cost of its own. */
const READ_BYTES_MIN = 64;

export class Turns {
  /** Whether costly work must call wait() instead of running now. */
  isSpent = false;
  readonly #line = new Set<() => void>();
  /** The bytes that each connection has brought since the turn was spent. */
  readonly #brought = new Map<object, number>();
  #spentMs = 0;
  #isScheduled = false;

  spend(milliseconds: number): void {
    this.#spentMs += milliseconds;
    if (this.#spentMs >= TURN_MS) this.isSpent = true;
    this.#schedule();
  }

  /**
   * Whether a connection may parse a read now. Tiny pieces make any input costly, so the caller spends the time of every read. A spent
   * turn still takes a few bytes from each connection, which lets probes and lone requests overtake a flood.
   */
  admits(connection: object, bytes: number): boolean {
    if (!this.isSpent) return true;
    const brought = (this.#brought.get(connection) ?? 0) + Math.max(bytes, READ_BYTES_MIN);
    this.#brought.set(connection, brought);
    return brought < COSTLY_BYTES;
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
    if (this.#brought.size > 0) this.#brought.clear();
    for (const then of this.#line) {
      this.#line.delete(then);
      then();
      if (this.isSpent) break;
    }
  }
}

/** All servers of a process share one event loop. */
export const turns: Turns = new Turns();

/**
 * Tracks deadlines that all have the same timeout. They form a linked list in order of expiry, and a single timer waits
 * for the earliest one. Adding or removing a deadline allocates nothing, which makes this cheaper than one timer per
 * deadline.
 *
 * gRPC's DeadlineWheel allows any timeout, but rounds up by some milliseconds. This list is exact, because a write's
 * deadline competes with the member's own timeout of the same length, which can give another status.
 */

export interface ListedDeadline {
  expiresAtMs: number;
  previous: ListedDeadline | undefined;
  next: ListedDeadline | undefined;
  expire(): void;
}

export class Deadlines {
  readonly #timeoutMs: number;
  readonly #nowMs: () => number;
  #first: ListedDeadline | undefined;
  #last: ListedDeadline | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(timeoutMs: number, nowMs: () => number) {
    this.#timeoutMs = timeoutMs;
    this.#nowMs = nowMs;
  }

  add(deadline: ListedDeadline): void {
    deadline.expiresAtMs = this.#nowMs() + this.#timeoutMs;
    deadline.previous = this.#last;
    deadline.next = undefined;
    if (this.#last === undefined) this.#first = deadline;
    else this.#last.next = deadline;
    this.#last = deadline;
    this.#timer ??= this.#arm(this.#timeoutMs);
  }

  /** Does nothing for a deadline that has expired or was removed. */
  remove(deadline: ListedDeadline): void {
    if (deadline.previous === undefined && this.#first !== deadline) return;
    if (deadline.previous === undefined) this.#first = deadline.next;
    else deadline.previous.next = deadline.next;
    if (deadline.next === undefined) this.#last = deadline.previous;
    else deadline.next.previous = deadline.previous;
    deadline.previous = undefined;
    deadline.next = undefined;
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /**
   * Starts the timer. The timer is not cancelled when the list becomes empty, so that the next request can reuse it.
   */
  #arm(delayMs: number): NodeJS.Timeout {
    return setTimeout(() => this.#run(), delayMs).unref();
  }

  #run(): void {
    this.#timer = undefined;
    const nowMs = this.#nowMs();
    while (this.#first !== undefined && this.#first.expiresAtMs <= nowMs) {
      const expired = this.#first;
      this.remove(expired);
      expired.expire();
    }
    // Restart the timer for the earliest remaining deadline. Wait at least 1 ms, because a timer may fire a fraction of
    // a millisecond early.
    if (this.#first !== undefined) this.#timer ??= this.#arm(Math.max(1, Math.ceil(this.#first.expiresAtMs - nowMs)));
  }
}

/** A clock that a test moves. Short pauses pass by themselves, so that a call which tries again needs no help. */
import type { Clock } from '@quorate/recipes';

interface Timer {
  readonly atMs: number;
  readonly callback: () => void;
}

/** Longest pause in milliseconds that passes by itself. */
const SHORT_MS = 100;
/** Number of turns of the event loop without activity after which nothing more happens by itself. */
const QUIET_TURNS = 4;

export class TestClock implements Clock {
  readonly #startDateMs: number;
  readonly #expiry: { readonly nextMs: () => number; readonly expire: () => void };
  readonly #timers = new Set<Timer>();
  #nowMs = 0;
  /** Changes whenever something happens that may lead to more. */
  #activity = 0;
  #advancing: Promise<void>;

  /** The time stands still until `ready`. `expiry` ends leases, and says when the next one is due. */
  constructor(
    startDateMs: number,
    ready: Promise<unknown>,
    expiry: { readonly nextMs: () => number; readonly expire: () => void },
  ) {
    this.#startDateMs = startDateMs;
    this.#advancing = ready.then(() => {});
    this.#expiry = expiry;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  dateMs(): number {
    return this.#startDateMs + this.#nowMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.#nowMs + Math.max(0, delayMs), callback };
    this.#timers.add(timer);
    this.noteActivity();
    if (delayMs <= SHORT_MS) {
      this.#advancing = this.#advancing.then(() => (this.#timers.has(timer) ? this.#advance(timer.atMs) : undefined));
    }
    return () => this.#timers.delete(timer);
  }

  noteActivity(): void {
    this.#activity += 1;
  }

  /** Moves the time. Everything that was to happen until then has happened when this resolves. */
  advance(byMs: number): Promise<void> {
    if (!(byMs >= 0)) throw new RangeError(`the clock moves by 0 ms or more, not by ${byMs}`);
    // One call after the other, also if the test does not wait.
    this.#advancing = this.#advancing.then(() => this.#advance(this.#nowMs + byMs));
    return this.#advancing;
  }

  async #advance(endMs: number): Promise<void> {
    await this.#drain();
    for (;;) {
      const next = this.#next();
      const leaseMs = this.#expiry.nextMs();
      const atMs = Math.min(next?.atMs ?? Infinity, leaseMs);
      if (atMs > endMs) break;
      this.#nowMs = Math.max(this.#nowMs, atMs);
      if (leaseMs <= this.#nowMs) this.#expiry.expire();
      else if (next !== undefined) {
        this.#timers.delete(next);
        next.callback();
      }
      this.noteActivity();
      await this.#drain();
    }
    this.#nowMs = Math.max(this.#nowMs, endMs);
  }

  /** The earliest timer; of several, the one that was set first. */
  #next(): Timer | undefined {
    let first: Timer | undefined;
    for (const timer of this.#timers) if (first === undefined || timer.atMs < first.atMs) first = timer;
    return first;
  }

  async #drain(): Promise<void> {
    for (let quiet = 0, seen = this.#activity; quiet < QUIET_TURNS; quiet += 1) {
      await new Promise((resolve) => setImmediate(resolve));
      if (seen !== this.#activity) {
        seen = this.#activity;
        quiet = 0;
      }
    }
  }
}

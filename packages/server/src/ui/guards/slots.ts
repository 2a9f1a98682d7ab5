/** Bounds the number of calls that run at the same time. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { onAbort } from '@quorate/api';
import { CallError } from '../common/errors.js';

/** Refuses a call beyond the limit. One caller gets only a share, so that others can still use the page. */
export class Slots {
  readonly #what: string;
  readonly #perCaller: number;
  readonly #total: number;
  readonly #taken = new Map<string, number>();
  #count = 0;

  constructor(what: string, perCaller: number, total: number) {
    this.#what = what;
    this.#perCaller = perCaller;
    this.#total = total;
  }

  async during(caller: string, work: () => Promise<void>): Promise<void> {
    const isOverShare = (this.#taken.get(caller) ?? 0) >= this.#perCaller;
    if (isOverShare || this.#count >= this.#total) {
      const limit = isOverShare ? `${this.#perCaller} ${this.#what} of one visitor` : `${this.#total} ${this.#what}`;
      throw new CallError(429, 'too-many-requests', `a member serves at most ${limit} at once`, { retryAfterMs: 1000 });
    }
    this.#add(caller, 1);
    await work().finally(() => this.#add(caller, -1));
  }

  #add(caller: string, change: number): void {
    const taken = (this.#taken.get(caller) ?? 0) + change;
    this.#count += change;
    if (taken === 0) this.#taken.delete(caller);
    else this.#taken.set(caller, taken);
  }
}

/** Runs calls one at a time, round-robin by caller, so a caller waits for at most one call of each other caller. */
export class FairQueue {
  /** Each caller's waiting calls, in the order in which the callers will be served. */
  readonly #lines = new Map<string, Set<() => Promise<void>>>();
  #isRunning = false;

  /** Rejects as soon as the signal is aborted, unless the work has begun. */
  during(caller: string, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const line = this.#lines.get(caller) ?? new Set();
      const begin = (): Promise<void> => {
        stop();
        return work().then(resolve, reject);
      };
      this.#lines.set(caller, line.add(begin));
      const stop = onAbort(signal, () => {
        line.delete(begin);
        reject(signal.reason);
      });
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // The loop also visits the callers that are added, or put back at the end, while it runs.
    for (const [caller, line] of this.#lines) {
      const [begin] = line;
      if (begin !== undefined) {
        line.delete(begin);
        await begin();
        // Yield to the event loop between calls.
        await nextTurn();
      }
      this.#lines.delete(caller);
      if (line.size > 0) this.#lines.set(caller, line);
    }
    this.#isRunning = false;
  }
}

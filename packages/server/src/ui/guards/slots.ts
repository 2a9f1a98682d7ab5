/** Bounds the number of calls that run at the same time. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { onAbort } from '@quorate/api';
import { CallError } from '../common/errors.js';

/** Refuses a call beyond the limit. One caller gets only a share, so that others can still use the page. */
export class PageCallLimiter {
  readonly #label: string;
  readonly #perCaller: number;
  readonly #total: number;
  readonly #runningByCaller = new Map<string, number>();
  #count = 0;

  constructor(what: string, perCaller: number, total: number) {
    this.#label = what;
    this.#perCaller = perCaller;
    this.#total = total;
  }

  async run(caller: string, work: () => Promise<void>): Promise<void> {
    const isOverShare = (this.#runningByCaller.get(caller) ?? 0) >= this.#perCaller;
    if (isOverShare || this.#count >= this.#total) {
      const limit = isOverShare ? `${this.#perCaller} ${this.#label} per caller` : `${this.#total} ${this.#label}`;
      throw new CallError(429, 'too-many-requests', `too many requests: a member serves at most ${limit} at once`, {
        retryAfterMs: 1000,
      });
    }
    this.#add(caller, 1);
    await work().finally(() => this.#add(caller, -1));
  }

  #add(caller: string, change: number): void {
    const taken = (this.#runningByCaller.get(caller) ?? 0) + change;
    this.#count += change;
    if (taken === 0) this.#runningByCaller.delete(caller);
    else this.#runningByCaller.set(caller, taken);
  }
}

/** Runs calls one at a time, round-robin by caller, so a caller waits for at most one call of each other caller. */
export class FairQueue {
  /** Each caller's waiting calls, in the order in which the callers will be served. */
  readonly #queuesByCaller = new Map<string, Set<() => Promise<void>>>();
  #isRunning = false;

  /** Rejects as soon as the signal is aborted, unless the work has begun. */
  run(caller: string, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const queue = this.#queuesByCaller.get(caller) ?? new Set();
      const begin = (): Promise<void> => {
        stop();
        return work().then(resolve, reject);
      };
      this.#queuesByCaller.set(caller, queue.add(begin));
      const stop = onAbort(signal, () => {
        queue.delete(begin);
        reject(signal.reason);
      });
      if (!this.#isRunning) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    this.#isRunning = true;
    // The loop also visits the callers that are added, or put back at the end, while it runs.
    for (const [caller, queue] of this.#queuesByCaller) {
      const [begin] = queue;
      if (begin !== undefined) {
        queue.delete(begin);
        await begin();
        // Yield to the event loop between calls.
        await nextTurn();
      }

      this.#queuesByCaller.delete(caller);
      if (queue.size > 0) this.#queuesByCaller.set(caller, queue);
    }
    this.#isRunning = false;
  }
}

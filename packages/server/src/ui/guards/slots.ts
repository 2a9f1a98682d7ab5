/** Bounds the number of calls that run at the same time. */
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

/** Lets calls run one after the other. */
export class Queue {
  #last: Promise<unknown> = Promise.resolve();

  /** Rejects as soon as the signal is aborted, unless the work has begun. */
  during(signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const stop = onAbort(signal, () => reject(signal.reason));
      this.#last = this.#last.then(() => {
        stop();
        return signal.aborted ? undefined : work().then(resolve, reject);
      });
    });
  }
}

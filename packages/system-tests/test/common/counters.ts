/**
 * Callers that each keep incrementing a counter of their own, and note every result that a write applied once would not
 * give.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { StoreError } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';

/** Number of new sums of each caller that show that the cluster takes writes. */
const SUMS = 3;

interface Counting {
  increment(key: string): Promise<number>;
}

export class Counters {
  readonly rejections: StoreError[] = [];
  /** The sums that show a lost write or a double write. */
  readonly wrongSums: string[] = [];
  readonly #sums: number[];
  readonly #running: Promise<unknown>;
  #isStopping = false;

  /** Without `pauseMs`, each caller always has a write in flight. */
  constructor(kv: Counting, prefix: string, callers: number, pauseMs = 0) {
    this.#sums = Array.from({ length: callers }, () => 0);
    this.#running = Promise.all(this.#sums.map((_, caller) => this.#count(kv, prefix + caller, caller, pauseMs)));
  }

  async #count(kv: Counting, key: string, caller: number, pauseMs: number): Promise<void> {
    let [least, most] = [1, 1];
    while (!this.#isStopping) {
      try {
        const sum = await kv.increment(key);
        if (sum < least || sum > most) this.wrongSums.push(`${key} is ${sum}, not from ${least} to ${most}`);
        this.#sums[caller] = sum;
        // A write with an unknown outcome may still be applied later.
        [least, most] = [sum + 1, most + 1];
        if (pauseMs > 0) await delay(pauseMs);
      } catch (error) {
        this.rejections.push(error as StoreError);
        if ((error as StoreError).outcome === 'unknown') most += 1;
        await delay(20);
      }
    }
  }

  /** Resolves when every caller has new sums. */
  async goOn(): Promise<void> {
    const wanted = this.#sums.map((sum) => sum + SUMS);
    const evidence = (): string => `last error: ${String(this.rejections.at(-1))}`;
    await waitUntil(() => wanted.every((sum, at) => (this.#sums[at] ?? 0) >= sum), 'all callers go on', { evidence });
  }

  /** Resolves with each caller's last sum. */
  async stop(): Promise<readonly number[]> {
    this.#isStopping = true;
    await this.#running;
    return this.#sums;
  }
}

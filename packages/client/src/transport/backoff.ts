/**
 * Retry backoff: no delay while untried endpoints remain, then a delay that doubles each time all endpoints have
 * failed.
 */
import { backoffMs, jittered } from '@quorate/common/backoff';
import type { Settings } from '../arguments/client-options.js';

export class Backoff {
  readonly #settings: Settings;
  readonly #endpoints: number;
  #failures = 0;
  #retries = 0;

  constructor(settings: Settings, endpoints: number) {
    this.#settings = settings;
    this.#endpoints = endpoints;
  }

  reset(): void {
    this.#failures = 0;
    this.#retries = 0;
  }

  /** Returns the delay before the next retry, with up to 50% jitter so that clients do not all reconnect at once. */
  nextMs(allFailed: boolean): number {
    this.#failures += 1;
    if (!allFailed && this.#failures < this.#endpoints) return 0;
    this.#failures = 0;
    const { backoffMs: firstMs, backoffMaxMs } = this.#settings;
    // The first pause may be longer than the maximum.
    const pauseMs = this.#retries === 0 ? firstMs : backoffMs(this.#retries, firstMs, backoffMaxMs);
    this.#retries += 1;
    return Math.ceil(jittered(pauseMs, Math.random()));
  }
}

/**
 * Sends requests that use one of Quorate's extensions to etcd's API, and remembers if the server lacks that extension.
 */
import type { Clock } from '../common/clock.js';
import { refusalIn } from '../common/errors.js';

/**
 * Milliseconds after which an extension that the server has rejected is tried again. The server may have been upgraded
 * by then.
 */
const RETRY_AFTER_MS = 60_000;

/**
 * Returns whether the server lacks an extension that the request uses. etcd rejects an extended put with
 * `LeaseProvided`.
 */
export function lacksExtension(error: unknown): boolean {
  const refusal = refusalIn(error);
  return refusal === 'NeedsUpgrade' || refusal === 'LeaseProvided' || refusal === 'UnknownField';
}

export class Extension {
  readonly #clock: Clock;
  #retryAtMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves with the result of `send`, or with undefined if the server lacks the extension. The request then had no
   * effect.
   */
  async use<Result>(send: () => Promise<Result>): Promise<Result | undefined> {
    if (this.#retryAtMs !== undefined && this.#clock.nowMs() < this.#retryAtMs) return undefined;
    try {
      return await send();
    } catch (error) {
      if (!lacksExtension(error)) throw error;
      // Do not cache `NeedsUpgrade`, so that all clients switch at the moment of the upgrade. A client that still used
      // a window in place of a token bucket would double the limit.
      if (refusalIn(error) !== 'NeedsUpgrade') this.#retryAtMs = this.#clock.nowMs() + RETRY_AFTER_MS;
      return undefined;
    }
  }
}

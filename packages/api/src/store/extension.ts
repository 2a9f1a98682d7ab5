/** Sends requests that use one of Quorate's extensions to etcd's API, and remembers if the server lacks that extension. */
import type { Clock } from '../common/clock.js';
import { StoreError } from '../common/errors.js';

/** Matches the rejections of a server without any extension, such as etcd, and of its gateway. */
const WITHOUT_EXTENSIONS = /lease is provided|unknown field/;
/**
 * Matches the rejections that an upgrade of Quorate ends. They are not remembered, so that all clients change at the same moment: a client
 * that still used a window in place of a token bucket would double the limit.
 */
const UNTIL_UPGRADE = /change is \d|invalid value for enum field|needs cluster version/;
/** Milliseconds after which an extension that the server has rejected is tried again. The server may have been upgraded by then. */
const ASK_AGAIN_MS = 60_000;

export class Extension {
  readonly #clock: Clock;
  #askAgainMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with the result of `send`, or with undefined if the server lacks the extension. The request then had no effect. */
  async use<Result>(send: () => Promise<Result>): Promise<Result | undefined> {
    if (this.#askAgainMs !== undefined && this.#clock.nowMs() < this.#askAgainMs) return undefined;
    try {
      return await send();
    } catch (error) {
      if (!(error instanceof StoreError) || error.outcome === 'unknown') throw error;
      if (UNTIL_UPGRADE.test(error.message)) return undefined;
      if (!WITHOUT_EXTENSIONS.test(error.message)) throw error;
      this.#askAgainMs = this.#clock.nowMs() + ASK_AGAIN_MS;
      return undefined;
    }
  }
}

/**
 * Warns once of each outage in which the client has reached no endpoint for a minute. Workers, watches and other
 * long-running calls retry for ever, so their program would otherwise never learn of a wrong port or an expired
 * certificate.
 *
 * Only a failed search raises the warning. So no timer runs, and a client that nobody uses stays quiet.
 */
import { messageOf } from '@quorate/common/message-of';
import type { Settings } from '../arguments/client-options.js';

const OUTAGE_MS = 60_000;
/** Longest time between two failed searches of one outage, apart from the client's own pause and timeout. */
const GAP_MS = 30_000;

export class OutageWarning {
  readonly #gapMs: number;
  /** The times of the outage's first and last failed search. Undefined while there is no outage. */
  #failedMs: { readonly first: number; readonly last: number } | undefined;
  #hasWarned = false;

  constructor({ backoffMaxMs, connectTimeoutMs }: Pick<Settings, 'backoffMaxMs' | 'connectTimeoutMs'>) {
    this.#gapMs = GAP_MS + backoffMaxMs + connectTimeoutMs;
  }

  connected(): void {
    this.#failedMs = undefined;
    this.#hasWarned = false;
  }

  searchFailed(error: unknown): void {
    // After a longer gap the count begins anew. A laptop may lose its network, sleep for hours, and wake before the
    // network is back. It has then tried for only a few seconds.
    const [nowMs, before] = [performance.now(), this.#failedMs];
    const first = before !== undefined && nowMs - before.last <= this.#gapMs ? before.first : nowMs;
    this.#failedMs = { first, last: nowMs };
    if (this.#hasWarned || nowMs - first < OUTAGE_MS) return;

    this.#hasWarned = true;
    const problem = 'the store has had no connection for a minute, so its workers, watches and other calls wait';
    process.emitWarning(`${problem}: ${messageOf(error)}`, { code: 'QUORATE_CONNECT' });
  }
}

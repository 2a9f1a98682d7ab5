/** Leases: `store.leases`. */

import { CALL_OPTION_CHECKS, type CallOptions } from '../arguments/call-options.js';
import type { OptionChecks } from '../arguments/checks.js';
import { checks } from '../arguments/store-checks.js';
import type { LeaseBackend, TimeToLive } from '../backend/backend.js';
import { invalid, StoreError } from '../common/errors.js';
import { addCallerStacks } from '../common/stacks.js';

export interface GrantOptions extends CallOptions {
  /** Time to live in milliseconds. The store counts in whole seconds and rounds up. */
  readonly ttlMs?: number | undefined;
  /** ID of the new lease. Default: the store chooses one. */
  readonly id?: bigint | undefined;
  /** Whether this process renews the lease until you revoke it or close the store. Default: true. */
  readonly keepAlive?: boolean | undefined;
}

export interface TimeToLiveOptions extends CallOptions {
  /** Whether to return the keys that are attached to the lease. Default: false. */
  readonly keys?: boolean | undefined;
}

/** A lease held by this process. Attached keys are deleted when the lease ends. */
export interface Lease extends AsyncDisposable {
  readonly id: bigint;
  /** TTL granted by the store, in seconds. May be longer than requested. */
  readonly ttlSeconds: number;
  /**
   * Aborted when the lease is lost. If the lease expires, the signal is aborted before the store deletes the lease's
   * keys. Pass this signal to any work that depends on the lease.
   */
  readonly signal: AbortSignal;
  /** Returns the lease's remaining time. */
  timeToLive(options?: TimeToLiveOptions): Promise<TimeToLive>;
  /** Ends the lease, which deletes its keys. If the call fails, the lease ends after its time to live. */
  revoke(options?: CallOptions): Promise<void>;
  /** Stops renewing the lease, so that it expires. */
  stopKeepAlive(): void;
}

const GRANT_CHECKS: OptionChecks<GrantOptions> = {
  ...CALL_OPTION_CHECKS,
  ttlMs: checks.ttlMs(1),
  id: checks.leaseId,
  keepAlive: checks.flag,
};
const TIME_TO_LIVE_CHECKS: OptionChecks<TimeToLiveOptions> = { ...CALL_OPTION_CHECKS, keys: checks.flag };
const checkSeconds = checks.integer(1);

export class Leases {
  static {
    addCallerStacks(Leases.prototype);
  }

  readonly #backend: LeaseBackend;

  /** Created by a Store. */
  constructor(backend: LeaseBackend) {
    this.#backend = backend;
  }

  /** Asks for a lease: `grant({ ttlMs: 10_000 })`, or `grant(10)` in seconds. */
  async grant(
    time: number | (GrantOptions & { readonly ttlMs: number }),
    options?: Omit<GrantOptions, 'ttlMs'>,
  ): Promise<Lease> {
    const checked = checks.optionsOf('grant', typeof time === 'number' ? options : time, GRANT_CHECKS);
    const { ttlMs, id = 0n, keepAlive = true } = checked;
    if (typeof time === 'number' && ttlMs !== undefined) {
      throw invalid('grant() accepts a TTL in seconds or the "ttlMs" option, not both');
    }
    if (typeof time !== 'number' && ttlMs === undefined) {
      throw invalid('grant() requires a time to live: set the "ttlMs" option');
    }
    const ttlSeconds = typeof time === 'number' ? checkSeconds('ttlSeconds', time) : Math.ceil((ttlMs ?? 0) / 1000);

    const granted = await this.#backend.grant(ttlSeconds, { ...checked, id, keepAlive });
    const revoke = (call?: CallOptions): Promise<void> => this.revoke(granted.id, call);
    return {
      id: granted.id,
      ttlSeconds: granted.ttlSeconds,
      signal: granted.signal,
      timeToLive: (ttlOptions) => this.timeToLive(granted.id, ttlOptions),
      revoke,
      stopKeepAlive: () => granted.stopKeepAlive(),
      [Symbol.asyncDispose]: () => revoke(),
    };
  }

  /**
   * Like grant(), but reports an error whose outcome is `unknown` as `rejected` (nothing changed). This is safe: even
   * if the lease was granted, it has no keys and simply expires.
   *
   * Call this method only before your operation's first write. After a write, `rejected` would wrongly tell the
   * application that nothing changed.
   * @internal
   */
  async unused(options: GrantOptions & { readonly ttlMs: number }): Promise<Lease> {
    try {
      return await this.grant(options);
    } catch (error) {
      if (!(error instanceof StoreError) || error.outcome !== 'unknown') throw error;
      throw new StoreError(error.code === 'outcome-unknown' ? 'unavailable' : error.code, 'rejected', error.message, {
        cause: error,
      });
    }
  }

  /** Ends a lease, which deletes its keys. */
  async revoke(id: bigint, options?: CallOptions): Promise<void> {
    await this.#backend.revoke(checks.leaseId('id', id), checks.optionsOf('revoke', options, CALL_OPTION_CHECKS));
  }

  /** Returns a lease's remaining time. */
  async timeToLive(id: bigint, options?: TimeToLiveOptions): Promise<TimeToLive> {
    const { keys = false, ...call } = checks.optionsOf('timeToLive', options, TIME_TO_LIVE_CHECKS);
    return await this.#backend.timeToLive(checks.leaseId('id', id), { ...call, keys });
  }

  /**
   * Returns the IDs of all leases. Beyond a million, or fewer with a small heap, Quorate omits those of keys with
   * `ttlMs`.
   */
  async list(options?: CallOptions): Promise<readonly bigint[]> {
    return await this.#backend.list(checks.optionsOf('list', options, CALL_OPTION_CHECKS));
  }

  /** Renews a lease once. Returns its new TTL in seconds, or 0 if the lease does not exist. */
  async keepAliveOnce(id: bigint, options?: CallOptions): Promise<number> {
    return await this.#backend.keepAliveOnce(
      checks.leaseId('id', id),
      checks.optionsOf('keepAliveOnce', options, CALL_OPTION_CHECKS),
    );
  }
}

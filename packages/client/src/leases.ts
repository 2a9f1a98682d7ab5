/** `client.leases`: wraps the leases of @quorate/api with the client's options and errors. */

import { Leases as CommonLeases, type LeaseBackend, type TimeToLive } from '@quorate/api';
import { checks } from './arguments/checks.js';
import { DIALECT } from './arguments/dialect.js';
import type { CallOptions } from './arguments/options.js';

export interface GrantOptions extends CallOptions {
  /** ID of the new lease. Default: the server chooses one. */
  readonly id?: bigint | undefined;
  /** Whether the client renews the lease until you revoke it or close the client. Default: true. */
  readonly keepAlive?: boolean | undefined;
}

export interface TimeToLiveOptions extends CallOptions {
  /** Whether to return the keys that are attached to the lease. Default: false. */
  readonly keys?: boolean | undefined;
}

/** A lease that the server granted to this client. */
export interface Lease {
  readonly id: bigint;
  /** TTL granted by the server, in seconds. May be longer than requested. */
  readonly ttlSeconds: number;
  /**
   * Aborted with a ClientError when the lease expires or the server no longer has the lease.
   * Pass this signal to work that depends on the lease. Neither revoke() nor Client.close() aborts the signal.
   */
  readonly signal: AbortSignal;
  timeToLive(options?: TimeToLiveOptions): Promise<TimeToLive>;
  /** Ends the lease, which deletes its keys. If the call fails, the lease expires after its time to live. */
  revoke(options?: CallOptions): Promise<void>;
  /** Stops renewing the lease. The lease then expires when its TTL runs out. */
  stopKeepAlive(): void;
}

export class Leases {
  readonly #leases: CommonLeases;

  constructor(keeper: LeaseBackend) {
    this.#leases = new CommonLeases(keeper, DIALECT);
  }

  /** Requests a lease. If `ttlSeconds` is below the server's minimum TTL, the server grants the minimum. */
  async grant(ttlSeconds: number, options?: GrantOptions): Promise<Lease> {
    return await this.#leases.grant(Math.max(1, checks.count('ttlSeconds', ttlSeconds)), options);
  }

  revoke(id: bigint, options?: CallOptions): Promise<void> {
    return this.#leases.revoke(id, options);
  }

  timeToLive(id: bigint, options?: TimeToLiveOptions): Promise<TimeToLive> {
    return this.#leases.timeToLive(id, options);
  }

  /**
   * Returns the IDs of all leases, ordered by expiry. Beyond a million, or fewer with a small heap, Quorate omits those
   * of keys with `ttlMs`.
   */
  list(options?: CallOptions): Promise<readonly bigint[]> {
    return this.#leases.list(options);
  }

  /** Renews a lease once. Returns its new TTL in seconds, or 0 if the lease does not exist. */
  keepAliveOnce(id: bigint, options?: CallOptions): Promise<number> {
    return this.#leases.keepAliveOnce(id, options);
  }
}

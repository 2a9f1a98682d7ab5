/** Leases: `client.leases`. */

import type { TimeToLive } from '@quorate/api';
import type { Table } from '@quorate/api/arguments/index';
import { GRPC_CODES, SERVICES } from '@quorate/proto';
import { checks, optionsOf } from './arguments/kinds.js';
import { CALL, type CallOptions } from './arguments/options.js';
import type { Calls } from './calls/calls.js';
import { ClientError, isPassing } from './common/errors.js';
import { bufferOf } from './key-value.js';
import { LEASE_NOT_FOUND, type LeaseDeadlines } from './lease-deadlines.js';
import type { LeaseKeeper } from './lease-keeper.js';
import { pause } from './transport/backoff.js';
import { Cancellation } from './transport/cancellation.js';

export interface GrantOptions extends CallOptions {
  /** ID of the new lease. Default: the server chooses one. */
  readonly id?: bigint;
  /** Whether the client renews the lease until you revoke it or close the client. Default: true. */
  readonly keepAlive?: boolean;
}

export interface TimeToLiveOptions extends CallOptions {
  /** Whether to return the keys that are attached to the lease. Default: false. */
  readonly keys?: boolean;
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

const METHODS = SERVICES['etcdserverpb.Lease'];

const GRANT: Table<GrantOptions> = { ...CALL, id: checks.leaseId, keepAlive: checks.flag };
const TIME_TO_LIVE: Table<TimeToLiveOptions> = { ...CALL, keys: checks.flag };

export class Leases {
  readonly #calls: Calls;
  readonly #deadlines: LeaseDeadlines;
  readonly #keeper: LeaseKeeper;

  constructor(calls: Calls, deadlines: LeaseDeadlines, keeper: LeaseKeeper) {
    this.#calls = calls;
    this.#deadlines = deadlines;
    this.#keeper = keeper;
  }

  /** Requests a lease. If `ttlSeconds` is below the server's minimum TTL, the server grants the minimum. */
  async grant(ttlSeconds: number, options?: GrantOptions): Promise<Lease> {
    const taken = optionsOf('grant', options, GRANT);
    const request = { TTL: checks.count('ttlSeconds', ttlSeconds), ID: taken.id };
    // Count the TTL from the time at which the request was sent. The client's expiry time is then never later than the server's.
    let askedMs = 0;
    const response = await this.#calls.call(METHODS.LeaseGrant, request, taken, () => {
      askedMs = performance.now();
    });
    const { ID: id, TTL: ttl } = response;
    const signal = this.#deadlines.begin(id, askedMs + ttl * 1000);
    if (taken.keepAlive !== false) this.#keeper.keep(id, ttl * 1000, askedMs);
    return {
      id,
      ttlSeconds: ttl,
      signal,
      timeToLive: (ttlOptions) => this.timeToLive(id, ttlOptions),
      revoke: (revokeOptions) => this.revoke(id, revokeOptions),
      stopKeepAlive: () => this.#keeper.forget(id),
    };
  }

  async revoke(id: bigint, options?: CallOptions): Promise<void> {
    const taken = optionsOf('revoke', options, CALL);
    const request = { ID: checks.leaseId('id', id) };
    this.#keeper.forget(id);
    try {
      await this.#calls.call(METHODS.LeaseRevoke, request, taken);
      this.#deadlines.forget(id);
    } catch (error) {
      if (error instanceof ClientError && error.etcdName === 'LeaseNotFound') this.#deadlines.forget(id);
      throw error;
    }
  }

  async timeToLive(id: bigint, options?: TimeToLiveOptions): Promise<TimeToLive> {
    const taken = optionsOf('timeToLive', options, TIME_TO_LIVE);
    const request = { ID: checks.leaseId('id', id), keys: taken.keys };
    let askedMs = 0;
    const response = await this.#calls.call(METHODS.LeaseTimeToLive, request, taken, () => {
      askedMs = performance.now();
    });
    // Another client may have renewed the lease, so extend the local expiry time to match the server's response.
    if (response.TTL > 0) this.#deadlines.extend(id, askedMs + response.TTL * 1000);
    return { remainingSeconds: response.TTL, grantedSeconds: response.grantedTTL, keys: response.keys.map(bufferOf) };
  }

  /** Returns the IDs of all leases, ordered by expiry. */
  async list(options?: CallOptions): Promise<readonly bigint[]> {
    const { leases } = await this.#calls.call(METHODS.LeaseLeases, {}, optionsOf('list', options, CALL));
    return leases.map(({ ID }) => ID);
  }

  /** Renews a lease once. Returns its new TTL in seconds, or 0 if the lease does not exist. */
  async keepAliveOnce(id: bigint, options?: CallOptions): Promise<number> {
    const taken = optionsOf('keepAliveOnce', options, CALL);
    const request = { ID: checks.leaseId('id', id) };
    const endMs = performance.now() + (taken.deadlineMs ?? this.#calls.settings.callTimeoutMs);
    const cancellation = new Cancellation(this.#calls.closing, taken.signal);
    const backoff = this.#calls.backoff();
    for (;;) {
      try {
        return await this.#renew(request, { ...taken, deadlineMs: endMs - performance.now() });
      } catch (error) {
        if (!(error instanceof ClientError) || !isPassing(error)) throw error;
        const pauseMs = backoff.nextMs(false);
        if (pauseMs >= endMs - performance.now()) throw error;
        await pause(pauseMs, cancellation);
        if (cancellation.isCanceled) throw error;
      }
    }
  }

  async #renew(request: { readonly ID: bigint }, options: CallOptions): Promise<number> {
    const stream = await this.#calls.stream(METHODS.LeaseKeepAlive, options);
    try {
      const askedMs = performance.now();
      await stream.send(request);
      const { value } = await stream.next();
      if (value === undefined)
        throw new ClientError(GRPC_CODES.UNAVAILABLE, 'unknown', 'the server did not answer the renewal');
      if (value.TTL > 0) this.#deadlines.extend(request.ID, askedMs + value.TTL * 1000);
      else this.#deadlines.lose(request.ID, LEASE_NOT_FOUND);
      return value.TTL;
    } finally {
      stream.cancel();
    }
  }
}

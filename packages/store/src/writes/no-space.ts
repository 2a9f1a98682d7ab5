/**
 * Retries a write that a full store has refused, with the store's reserved space.
 *
 * A write sets `useReserve` only after it has been refused, because a cluster below version 5 rejects that flag.
 */

import type { LeaseBackend } from '../backend/backend.js';
import { lacksExtension } from '../backend/extension.js';
import { StoreError } from '../common/errors.js';
import { Leases } from '../leases/leases.js';

/** Returns a lease API whose grants use the store's reserved space if the store is full. */
export function grantingFromReserve(leases: LeaseBackend): Leases {
  return new Leases({
    grant: (seconds, options) =>
      leases
        .grant(seconds, options)
        .catch(retryOnNoSpace(() => leases.grant(seconds, { ...options, useReserve: true }))),
    revoke: (id, call) => leases.revoke(id, call),
    timeToLive: (id, options) => leases.timeToLive(id, options),
    list: (call) => leases.list(call),
    keepAliveOnce: (id, call) => leases.keepAliveOnce(id, call),
  });
}

/** Returns an error handler that retries a `no-space` failure by calling `withReserve`. */
export function retryOnNoSpace<Result>(withReserve: () => Promise<Result>): (refusal: unknown) => Promise<Result> {
  return async (refusal) => {
    if (!(refusal instanceof StoreError) || refusal.kind !== 'no-space') throw refusal;
    try {
      return await withReserve();
    } catch (error) {
      throw lacksExtension(error) ? refusal : error;
    }
  };
}

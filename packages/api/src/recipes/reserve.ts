/**
 * Writes that may use the space that a full store keeps in reserve. A worker must take a lease and claim a job before
 * it can delete the job, so it could otherwise never drain a backlog that fills the quota.
 *
 * A write sets `useReserve` only after it has been refused, because a cluster below version 5 rejects that flag.
 */
import type { CallOptions } from '../arguments/call-options.js';
import { StoreError } from '../common/errors.js';
import { withIdleTimeout } from '../common/progress.js';
import type { Condition, Operation, TxnResult } from '../store/backend.js';
import { BasicStore } from '../store/basic-store.js';
import { lacksExtension } from '../store/extension.js';
import { Leases } from '../store/leases.js';

const BACKGROUND_CALL: CallOptions = withIdleTimeout({});

/** Commits a transaction. If the store is full, retries with its reserved space. */
export function commit(
  store: BasicStore,
  compare: readonly Condition[],
  success: readonly Operation[],
  failure: readonly Operation[] = [],
  call: CallOptions = BACKGROUND_CALL,
): Promise<TxnResult> {
  return BasicStore.writesOf(store)
    .run({ compare, success, failure }, call)
    .catch(
      retryOnNoSpace(() => BasicStore.backendOf(store).txn({ compare, success, failure, useReserve: true }, call)),
    );
}

/** Returns a lease API whose grants use the store's reserved space if the store is full. */
export function leasesWithReserve(store: BasicStore): Leases {
  const { leases } = BasicStore.backendOf(store);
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
function retryOnNoSpace<Result>(withReserve: () => Promise<Result>): (refusal: unknown) => Promise<Result> {
  return async (refusal) => {
    if (!(refusal instanceof StoreError) || refusal.kind !== 'no-space') throw refusal;
    try {
      return await withReserve();
    } catch (error) {
      throw lacksExtension(error) ? refusal : error;
    }
  };
}

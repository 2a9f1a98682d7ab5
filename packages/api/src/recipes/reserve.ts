/**
 * Writes that a full store still takes. A worker must take a lease and claim a job before it can delete the job, so it could otherwise
 * never work off a backlog that fills the quota.
 *
 * A write asks for the store's reserve only after it has been refused, because a cluster below version 5 refuses every write that asks.
 */
import type { CallOptions } from '../arguments/call-options.js';
import { StoreError } from '../common/errors.js';
import { patient } from '../common/progress.js';
import type { Condition, Operation, TxnResult } from '../store/backend.js';
import { BasicStore } from '../store/basic-store.js';
import { lacksExtension } from '../store/extension.js';
import { Leases } from '../store/leases.js';

const BACKGROUND: CallOptions = patient({});

/** Sends a transaction, with the reserve if the store is full. */
export function commit(
  store: BasicStore,
  compare: readonly Condition[],
  success: readonly Operation[],
  failure: readonly Operation[] = [],
  call: CallOptions = BACKGROUND,
): Promise<TxnResult> {
  return BasicStore.writesOf(store)
    .run({ compare, success, failure }, call)
    .catch(again(() => BasicStore.backendOf(store).txn({ compare, success, failure, useReserve: true }, call)));
}

/** Returns leases whose grants use the reserve if the store is full. */
export function leasesOf(store: BasicStore): Leases {
  const { leases } = BasicStore.backendOf(store);
  return new Leases({
    grant: (seconds, options) =>
      leases.grant(seconds, options).catch(again(() => leases.grant(seconds, { ...options, useReserve: true }))),
    revoke: (id, call) => leases.revoke(id, call),
    timeToLive: (id, options) => leases.timeToLive(id, options),
    list: (call) => leases.list(call),
    keepAliveOnce: (id, call) => leases.keepAliveOnce(id, call),
  });
}

/** Returns the handler of a write's error, which makes the write with the reserve if the store is full. */
function again<Result>(withReserve: () => Promise<Result>): (refusal: unknown) => Promise<Result> {
  return async (refusal) => {
    if (!(refusal instanceof StoreError) || refusal.kind !== 'no-space') throw refusal;
    try {
      return await withReserve();
    } catch (error) {
      throw lacksExtension(error) ? refusal : error;
    }
  };
}

/**
 * Writes that may use the space that a full store keeps in reserve. A worker must take a lease and claim a job before
 * it can delete the job, so it could otherwise never drain a backlog that fills the quota.
 */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import type { Condition, Operation, TxnResult } from '@quorate/store/backend/backend';
import { BasicStore } from '@quorate/store/basic-store';
import { withIdleTimeout } from '@quorate/store/common/progress';
import type { Leases } from '@quorate/store/leases/leases';
import { grantingFromReserve, retryOnNoSpace } from '@quorate/store/writes/no-space';

const BACKGROUND_CALL: CallOptions = withIdleTimeout({});

/** Commits a transaction. If the store is full, retries with its reserved space. */
export function commitWithReserve(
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
  return grantingFromReserve(BasicStore.backendOf(store).leases);
}

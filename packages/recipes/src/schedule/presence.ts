/**
 * Publishes a schedule's settings and processes for operators. Only the detection of missed runs depends on these keys.
 */

import { onAbort } from '@quorate/runtime/on-abort';
import { op } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { linkSignals } from '@quorate/store/common/signals';
import type { Lease } from '@quorate/store/leases/leases';
import { commitWithReserve, leasesWithReserve } from '../common/reserve.js';
import { isRetryable, retryUntilAborted } from '../common/retry.js';
import type { ScheduleKeys, ScheduleProcess } from './state.js';

/**
 * Milliseconds for which a dead process is still listed. Most schedules are idle for hours, so lease renewals should be
 * rare.
 */
const PRESENCE_TTL_MS = 60_000;
/** Longest wait in milliseconds for the revocation of a lease, which otherwise expires. */
const REVOKE_TIMEOUT_MS = 1_000;

/** Keeps this process registered until the signal is aborted. Registers again whenever the lease is lost. */
export async function publishPresence(
  store: BasicStore,
  keys: ScheduleKeys,
  settings: ScheduleProcess,
  since: number,
  signal: AbortSignal,
): Promise<void> {
  const value = JSON.stringify(settings);
  const register = async (lease: Lease, held: AbortSignal): Promise<void> => {
    const puts = [
      op.put(`${keys.processes}${lease.id.toString(16)}`, value, { lease: lease.id }),
      op.put(keys.settings, JSON.stringify({ ...settings, since })),
    ];
    await retryUntilAborted(store, held, () => commitWithReserve(store, [], puts, [], { signal: held }), isRetryable);
    await new Promise<void>((resolve) => void onAbort(held, resolve));
  };

  while (!signal.aborted) await withLease(store, PRESENCE_TTL_MS, signal, register);
}

/**
 * Waits for a lease, calls `use`, and revokes the lease. `held` is aborted with the signal or when the lease ends. A
 * write that finds the lease gone just ends the call.
 */
export async function withLease(
  store: BasicStore,
  ttlMs: number,
  signal: AbortSignal,
  use: (lease: Lease, held: AbortSignal) => Promise<void>,
): Promise<void> {
  const lease = await retryUntilAborted(
    store,
    signal,
    () => leasesWithReserve(store).unused({ ttlMs, signal }),
    isRetryable,
  );
  if (lease === undefined) return;

  const held = linkSignals(signal, lease.signal);
  try {
    await use(lease, held.signal);
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
  } finally {
    held.end();
    lease.stopKeepAlive();
    await lease.revoke({ deadlineMs: REVOKE_TIMEOUT_MS }).catch(() => {});
  }
}

/** Cancellation of calls through an AbortSignal. */

import type { Outcome } from '@quorate/api';
import { StoreError } from '@quorate/api';
import { onAbort } from '@quorate/runtime/on-abort';

/**
 * Runs `work`, but rejects as soon as the signal is aborted, with `outcomeOnAbort` as the error's `outcome`. Aborting
 * does not stop work that has begun. If the signal is already aborted, the work never starts.
 */
export function abortable<T>(
  signal: AbortSignal | undefined,
  outcomeOnAbort: Outcome,
  work: () => Promise<T>,
): Promise<T> {
  if (signal === undefined) return work();
  if (signal.aborted) return Promise.reject(cancelled(signal, 'rejected'));

  return new Promise((resolve, reject) => {
    const forget = onAbort(signal, () => reject(cancelled(signal, outcomeOnAbort)));
    void work().then(resolve, reject).finally(forget);
  });
}

function cancelled(signal: AbortSignal, outcome: Outcome): StoreError {
  return new StoreError('cancelled', outcome, 'the caller aborted this call', { cause: signal.reason });
}

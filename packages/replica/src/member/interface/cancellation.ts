/** Cancellation of calls through an AbortSignal. */
import { setMaxListeners } from 'node:events';
import { type Outcome, QuorateError } from './api.js';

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
    const onAbort = (): void => reject(cancelled(signal, outcomeOnAbort));
    // Many calls may share a signal, so disable Node.js's leak warning for more than 10 listeners.
    setMaxListeners(0, signal);
    signal.addEventListener('abort', onAbort, { once: true });
    void work()
      .then(resolve, reject)
      .finally(() => signal.removeEventListener('abort', onAbort));
  });
}

function cancelled(signal: AbortSignal, outcome: Outcome): QuorateError {
  return new QuorateError('cancelled', outcome, 'the caller aborted this call', { cause: signal.reason });
}

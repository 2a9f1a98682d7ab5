/**
 * Makes the order of a lone worker's jobs exact. A prefetched job may overtake another if a write takes over 100 ms, as
 * on a busy test machine (docs/reference/limits.md#order-of-jobs).
 */
import type { Backend, Store } from '@quorate/api';
import type { DispatchWorker } from '@quorate/api/internal';

/** Keeps the store's later workers from asking a member for prefetched jobs. */
export function disablePrefetch(store: Store): void {
  // A store of an earlier release has its own class.
  const backend = (store.constructor as typeof Store).backendOf(store);
  const { dispatch: original } = backend;
  if (original === undefined) return;

  const dispatch: Backend['dispatch'] = (worker, signal) => {
    const receive: DispatchWorker['receive'] = (response, ask) =>
      worker.receive(response, (request) => ask({ ...request, spares: 0 }));
    return original({ ...worker, receive }, signal);
  };
  Object.assign(backend, { dispatch });
}

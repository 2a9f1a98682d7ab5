/** Changes the requests that a store's workers send to a member's dispatcher. */
import type { Backend, Store } from '@quorate/api';
import type { DispatchRequest, MessageInit } from '@quorate/proto';
import type { DispatchWorker } from '@quorate/store/internal';

/** Sets these fields in each request of the store's later workers. Returns false if no member dispatches for them. */
function overrideRequests(store: Store, fields: MessageInit<DispatchRequest>): boolean {
  // A store of the previous release has its own class.
  const backend = (store.constructor as typeof Store).backendOf(store);
  const { dispatch: original } = backend;
  if (original === undefined) return false;

  const dispatch: Backend['dispatch'] = (worker, signal) => {
    const receive: DispatchWorker['receive'] = (response, ask) =>
      worker.receive(response, (request) => ask({ ...request, ...fields }));
    return original({ ...worker, receive }, signal);
  };
  Object.assign(backend, { dispatch });
  return true;
}

/**
 * Makes the order of a lone worker's jobs exact. A prefetched job may overtake another if a write takes over 100 ms, as
 * on a busy test machine (docs/reference/limits.md#order-of-jobs).
 */
export function disablePrefetch(store: Store): void {
  overrideRequests(store, { spares: 0 });
}

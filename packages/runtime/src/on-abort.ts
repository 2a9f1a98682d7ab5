/** Listens to an AbortSignal, on which thousands of calls may wait. */

const noop = (): void => {};

/**
 * The listeners of each signal, which share one event listener. Thousands of calls may wait on one signal, and
 * addEventListener() takes time in proportion to the number of event listeners, and warns about more than 10.
 */
const listenersBySignal = new WeakMap<AbortSignal, SharedListeners>();

interface SharedListeners {
  readonly listeners: Set<() => void>;
  /**
   * The event listener. It cannot find its signal in `this`, which is another object if the signal is a proxy or a
   * wrapper.
   */
  readonly notify: () => void;
}

function createSharedListeners(signal: AbortSignal): SharedListeners {
  const listeners = new Set<() => void>();
  const notify = (): void => {
    for (const listener of listeners) {
      try {
        listener();
      } catch (error) {
        // As with event listeners, the error is uncaught and the other listeners still run.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
    listeners.clear();
    signal.removeEventListener('abort', notify);
  };

  const shared = { listeners, notify };
  listenersBySignal.set(signal, shared);
  return shared;
}

/**
 * Calls the listener once on abort, or immediately if the signal is already aborted. Returns a function that
 * unsubscribes.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return noop;
  if (signal.aborted) {
    listener();
    return noop;
  }
  const { listeners, notify } = listenersBySignal.get(signal) ?? createSharedListeners(signal);
  if (listeners.size === 0) signal.addEventListener('abort', notify);
  listeners.add(listener);
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener('abort', notify);
  };
}

/** Helpers for listening to and combining AbortSignals. Every recipe uses them, often several times for one call. */
import { StoreError } from './errors.js';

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

/** Creates the error for a call that was aborted before anything was written. */
export function cancelledError(signal: AbortSignal): StoreError {
  return new StoreError('cancelled', 'rejected', 'the caller aborted this call', { cause: signal.reason });
}

const CHECK = Symbol('check');

interface CheckedSignal extends AbortSignal {
  [CHECK]: () => void;
}

function wasAborted(signal: AbortSignal): boolean {
  return Reflect.get<AbortSignal, 'aborted'>(AbortSignal.prototype, 'aborted', signal);
}

/**
 * The prototype of the signals that checkOnRead() patches. Sharing it costs much less than defining two properties on
 * each signal.
 */
const CHECKED_SIGNAL_PROTOTYPE: object = Object.create(AbortSignal.prototype, {
  aborted: {
    configurable: true,
    get(this: CheckedSignal): boolean {
      if (wasAborted(this)) return true;
      // Deno's abort() reads `aborted`, so a check that aborts the signal would call itself for ever.
      const check = this[CHECK];
      this[CHECK] = noop;
      try {
        check();
      } finally {
        this[CHECK] = check;
      }
      return wasAborted(this);
    },
  },
  throwIfAborted: {
    configurable: true,
    writable: true,
    value(this: CheckedSignal): void {
      if (this.aborted) throw this.reason;
    },
  },
}) as object;

/** Patches the signal so that reading its `aborted` property first calls `check`, which may abort the signal. */
export function checkOnRead(signal: AbortSignal, check: () => void): void {
  (signal as CheckedSignal)[CHECK] = check;
  Object.setPrototypeOf(signal, CHECKED_SIGNAL_PROTOTYPE);
}

export interface LinkedSignal {
  readonly signal: AbortSignal;
  /** Aborts the signal. */
  abort(reason?: unknown): void;
  /**
   * Unsubscribes from the source signals. AbortSignal.any() has no way to unsubscribe, so it leaks memory if a source
   * lives long.
   */
  end(): void;
}

/**
 * Returns a signal that aborts when any source signal does.
 *
 * Each read of the `aborted` property checks the sources again, instead of waiting for their abort events. A lease's
 * signal needs this after a process pause: the lease may already have expired although its timer has not fired yet.
 */
export function linkSignals(...given: readonly (AbortSignal | undefined)[]): LinkedSignal {
  const controller = new AbortController();
  const { signal } = controller;
  let sources = given.filter((source) => source !== undefined);
  const stops = sources.map((source) => onAbort(source, () => controller.abort(source.reason)));
  checkOnRead(signal, () => {
    for (const source of sources) if (source.aborted) controller.abort(source.reason);
  });

  return {
    signal,
    abort: (reason) => controller.abort(reason),
    end: () => {
      for (const stop of stops) stop();
      sources = [];
    },
  };
}

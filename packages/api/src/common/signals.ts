/** Helpers for listening to and combining AbortSignals. */
import { StoreError } from './errors.js';

/** The node:events module, used to raise listener limits. Undefined in browsers, which have no such limit. */
const events: { setMaxListeners(count: number, target: EventTarget): void } | undefined =
  globalThis.process?.getBuiltinModule?.('node:events');

/** Calls the listener once on abort, or immediately if the signal is already aborted. Returns a function that unsubscribes. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => {};
  if (signal.aborted) {
    listener();
    return () => {};
  }
  // Many calls may share a signal, so disable Node.js's leak warning for more than 10 listeners.
  events?.setMaxListeners(0, signal);
  signal.addEventListener('abort', listener, { once: true });
  return () => signal.removeEventListener('abort', listener);
}

/** Creates the error for a call that was aborted before anything was written. */
export function cancelled(signal: AbortSignal): StoreError {
  return new StoreError('cancelled', 'rejected', 'the caller has ended this call', { cause: signal.reason });
}

/** Patches the signal so that reading its `aborted` property first calls `check`, which may abort the signal. */
export function punctual(signal: AbortSignal, check: () => void): void {
  const isAborted = (): boolean => {
    check();
    return Reflect.get<AbortSignal, 'aborted'>(AbortSignal.prototype, 'aborted', signal);
  };
  Object.defineProperties(signal, {
    aborted: { configurable: true, get: isAborted },
    throwIfAborted: {
      configurable: true,
      value: () => {
        if (isAborted()) throw signal.reason;
      },
    },
  });
}

export interface Linked {
  readonly signal: AbortSignal;
  /** Aborts the signal. */
  abort(reason?: unknown): void;
  /** Unsubscribes from the source signals. AbortSignal.any() has no way to unsubscribe, so it leaks memory if a source lives long. */
  end(): void;
}

/**
 * Returns a signal that aborts when any source signal does.
 *
 * Each read of the `aborted` property checks the sources again, instead of waiting for their abort events. A lease's signal needs this
 * after a process pause: the lease may already have expired although its timer has not fired yet.
 */
export function linked(...given: readonly (AbortSignal | undefined)[]): Linked {
  const controller = new AbortController();
  const { signal } = controller;
  let sources = given.filter((source) => source !== undefined);
  const stops = sources.map((source) => onAbort(source, () => controller.abort(source.reason)));
  punctual(signal, () => {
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

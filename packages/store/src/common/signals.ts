/** Helpers for combining AbortSignals. Every recipe uses them, often several times for one call. */

import { onAbort } from '@quorate/runtime/on-abort';
import { StoreError } from './errors.js';

/** Creates the error for a call that was aborted before anything was written. */
export function cancelledError(signal: AbortSignal): StoreError {
  return new StoreError('cancelled', 'rejected', 'the caller aborted this call', { cause: signal.reason });
}

const noop = (): void => {};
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

/**
 * Combines abort signals. AbortSignal.any() would leak memory, because each call would stay registered on the client's
 * long-lived signal.
 */
import { setMaxListeners } from 'node:events';
import { inspect } from 'node:util';
import { linkSignals, pause, systemClock } from '@quorate/store/common';

/** Builds the error message for an abort reason of any type. */
export function cancelMessageOf(reason: unknown): string {
  if (reason === undefined) return 'canceled by the client';
  const text = reason instanceof Error ? reason.message : typeof reason === 'string' ? reason : inspect(reason);
  return `canceled by the client: ${text}`;
}

/** Disables Node.js's leak warning for more than 10 listeners, because many calls and clients may share a signal. */
export function allowManyListeners(signal: AbortSignal): void {
  try {
    setMaxListeners(0, signal);
  } catch {
    // Node.js refuses the signal of a polyfill or a DOM library, and never warns of its listeners.
  }
}

export class Cancellation {
  readonly #signals: readonly AbortSignal[];

  constructor(...signals: readonly (AbortSignal | undefined)[]) {
    this.#signals = signals.filter((signal) => signal !== undefined);
  }

  get isCanceled(): boolean {
    return this.#signals.some(({ aborted }) => aborted);
  }

  get reason(): unknown {
    return this.#signals.find(({ aborted }) => aborted)?.reason;
  }

  get message(): string {
    return cancelMessageOf(this.reason);
  }

  /**
   * Calls the listener once when any signal aborts, or immediately if already canceled. Returns a function that
   * unsubscribes.
   */
  listen(listener: () => void): () => void {
    const once = (): void => {
      stop();
      listener();
    };
    const stop = (): void => {
      for (const signal of this.#signals) signal.removeEventListener('abort', once);
    };

    for (const signal of this.#signals) {
      allowManyListeners(signal);
      signal.addEventListener('abort', once);
    }

    if (this.isCanceled) once();
    return stop;
  }

  /** Resolves after the delay, or earlier on cancellation. */
  async wait(delayMs: number): Promise<void> {
    if (delayMs <= 0) return;
    const combined = linkSignals(...this.#signals);
    await pause(systemClock, delayMs, combined.signal);
    combined.end();
  }
}

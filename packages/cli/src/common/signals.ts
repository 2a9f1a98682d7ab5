/** Signal handling: the first signal starts a graceful shutdown, and a second signal exits immediately. */
import { constants } from 'node:os';

export type StopSignal = NodeJS.Signals;

/**
 * Signals that arrive within this interval count as one. A single Ctrl-C can arrive twice: once from the terminal, and
 * once forwarded by npm or a shell.
 */
export const SIGNAL_DEBOUNCE_MS = 1_000;

/**
 * Calls `stop` when any of `signals` first arrives. A second signal ends the process with exit code 128 + the signal
 * number. Returns a function that removes the handlers.
 */
export function onStopSignals(signals: readonly StopSignal[], stop: (signal: StopSignal) => void): () => void {
  let askedAtMs: number | undefined;
  const handlers = signals.map((signal) => {
    const handler = (): void => {
      const nowMs = performance.now();
      if (askedAtMs === undefined) {
        askedAtMs = nowMs;
        stop(signal);
      } else if (nowMs - askedAtMs > SIGNAL_DEBOUNCE_MS) process.exit(128 + constants.signals[signal]);
    };
    process.on(signal, handler);
    return () => process.off(signal, handler);
  });

  return () => {
    for (const remove of handlers) remove();
  };
}

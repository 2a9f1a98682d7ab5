/** Signal handling: the first signal starts a graceful shutdown, and a second signal exits immediately. */

const SIGNAL_NUMBERS = { SIGINT: 2, SIGTERM: 15, SIGHUP: 1 } as const;

export type StopSignal = keyof typeof SIGNAL_NUMBERS;

/**
 * Signals within this time count as one. A terminal sends Ctrl-C to every process of its group, and npm or a shell passes the signal on
 * once more.
 */
export const SAME_REQUEST_MS = 1_000;

/**
 * Calls `stop` at the first of `signals`. A later signal exits with 128 + its number, as shells report it. Returns a function that removes
 * the handlers.
 */
export function onStopSignals(signals: readonly StopSignal[], stop: (signal: StopSignal) => void): () => void {
  let askedAtMs: number | undefined;
  const handlers = signals.map((signal) => {
    const handler = (): void => {
      const nowMs = performance.now();
      if (askedAtMs === undefined) {
        askedAtMs = nowMs;
        stop(signal);
      } else if (nowMs - askedAtMs > SAME_REQUEST_MS) process.exit(128 + SIGNAL_NUMBERS[signal]);
    };
    process.on(signal, handler);
    return () => process.off(signal, handler);
  });
  return () => {
    for (const remove of handlers) remove();
  };
}

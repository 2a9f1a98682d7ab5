/** Restarts background work that fails, with growing pauses and ever rarer warnings. */

import { backoffMs } from '@quorate/common/backoff';
import { messageOf } from '@quorate/common/message-of';
import { onAbort } from '@quorate/runtime/on-abort';
import { type Clock, pause } from './clock.js';
import { linkSignals } from './signals.js';
import { warnOfMistake } from './warnings.js';

const FIRST_PAUSE_MS = 1_000;
/** Duration in milliseconds of an attempt after which the earlier failures are forgotten. */
const HEALTHY_MS = 60_000;

/**
 * Runs `attempt` until it resolves or one of `stops` is aborted. Each attempt's signal is aborted at its end, so that a
 * worker which it had started does not run beside that of the next attempt.
 */
export async function restartOnFailure(
  what: string,
  clock: Clock,
  pauseMsMax: number,
  stops: readonly AbortSignal[],
  attempt: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const stop = linkSignals(...stops);
  for (let failures = 0; !stop.signal.aborted; failures += 1) {
    const [begunMs, current] = [clock.nowMs(), linkSignals(stop.signal)];
    const failure = await attempt(current.signal).catch((error: unknown) => ({ error }));
    current.abort();
    current.end();
    if (failure === undefined || stop.signal.aborted) break;

    if (clock.nowMs() - begunMs >= HEALTHY_MS) failures = 0;
    // Only the 1st, 2nd, 4th, 8th failure and so on are reported, so that a lasting fault does not flood the log.
    if (Number.isInteger(Math.log2(failures + 1))) {
      const count = failures === 0 ? '' : ` ${failures + 1} times`;
      warnOfMistake('QUORATE_BACKGROUND', `${what} failed${count}: ${messageOf(failure.error)}`);
    }
    await pause(clock, backoffMs(failures, FIRST_PAUSE_MS, pauseMsMax), stop.signal);
  }
  stop.end();
}

export async function untilAborted(...signals: readonly AbortSignal[]): Promise<void> {
  const any = linkSignals(...signals);
  await new Promise<void>((resolve) => onAbort(any.signal, resolve));
  any.end();
}

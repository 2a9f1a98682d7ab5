/** Helpers for waiting with a timeout. */
import { clearTimer, realSetTimeout } from './timers.js';

/** Maximum delay of a Node.js timer. A timer with a longer delay fires after one millisecond. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/**
 * Returns whether `work` resolves within `timeoutMs`, and rejects if `work` does. A timeout does not cancel the work.
 */
export async function waitAtMost(timeoutMs: number, work: Promise<unknown>): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<boolean>((resolve) => {
    if (timeoutMs <= DELAY_MS_MAX) timer = realSetTimeout(() => resolve(false), timeoutMs);
  });
  try {
    return await Promise.race([work.then(() => true), timeout]);
  } finally {
    clearTimer(timer);
  }
}

export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => void realSetTimeout(resolve, delayMs));
}

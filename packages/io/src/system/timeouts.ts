/** Helpers for waiting with a timeout. */
import { forget, later } from './timers.js';

/** Maximum delay of a Node.js timer. A timer with a longer delay fires after one millisecond. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Waits for the promise, but no longer than `timeoutMs`. A timeout does not cancel the underlying work. */
export async function within(timeoutMs: number, ended: Promise<void>): Promise<void> {
  if (timeoutMs > DELAY_MS_MAX) {
    await ended;
    return;
  }
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<void>((resolve) => {
    timer = later(resolve, timeoutMs);
  });
  await Promise.race([ended, late]);
  forget(timer);
}

export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => void later(resolve, delayMs));
}

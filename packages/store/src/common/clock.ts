/** Source of time and timers: the system clock, or a fake clock in tests. */
import { onAbort } from '@quorate/runtime/on-abort';

export interface Clock {
  /** Milliseconds on a clock that never goes back. */
  nowMs(): number;
  /** Milliseconds since 1970. */
  dateMs(): number;
  /**
   * Calls `callback` after `delayMs`. Returns a function that cancels the timer. If `isIdle` is true, the timer does
   * not keep the process alive.
   */
  after(delayMs: number, callback: () => void, isIdle?: boolean): () => void;
}

/** Longest delay of a timer, in milliseconds. */
const DELAY_MS_MAX = 2 ** 31 - 1;

export const systemClock: Clock = {
  nowMs: () => performance.now(),
  dateMs: () => Date.now(),
  after: (delayMs, callback, isIdle = false) => {
    let leftMs = delayMs;
    let timer: ReturnType<typeof setTimeout>;
    const wait = (): void => {
      const partMs = Math.min(Math.max(0, leftMs), DELAY_MS_MAX);
      leftMs -= partMs;
      timer = setTimeout(leftMs > 0 ? wait : callback, partMs);
      // In browsers, timer handles are numbers and have no unref().
      if (isIdle && typeof timer === 'object') timer.unref();
    };
    wait();
    return () => clearTimeout(timer);
  },
};

/** Waits for `delayMs`, or until the signal is aborted. */
export function pause(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(delayMs, () => {
      forget();
      resolve();
    });
    const forget = onAbort(signal, () => {
      cancel();
      resolve();
    });
  });
}

/**
 * Timers for network timeouts. After the process was busy or paused, Node.js runs due timers before it reads received
 * data. A plain timer could then close a connection even though the response has already arrived.
 */
import timers from 'node:timers';

/** The real setImmediate(). A program's tests may install fake timers, which must not stop the client from sending. */
export const afterPolling: (callback: () => void) => unknown = timers.setImmediate;

/** The real setInterval() and clearInterval(). Fake timers that jump ahead must not make a member look unresponsive. */
export const realTimers: Pick<typeof timers, 'setInterval' | 'clearInterval'> = {
  setInterval: timers.setInterval,
  clearInterval: timers.clearInterval,
};

const STEPS = 5;

/**
 * Starts a timeout that a stalled event loop cannot use up. The timeout fires after STEPS timer ticks, and a stall of
 * any length counts as only one tick. Returns a function that cancels the timeout.
 */
export function setStallTolerantTimeout(durationMs: number, callback: () => void): () => void {
  let left = STEPS;
  const timer = setInterval(() => {
    left -= 1;
    if (left > 0) return;
    clearInterval(timer);
    callback();
  }, durationMs / STEPS);
  return () => clearInterval(timer);
}

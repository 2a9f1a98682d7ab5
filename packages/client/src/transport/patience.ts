/**
 * Timers for network timeouts. After the process was busy or paused, Node.js runs due timers before it reads received data. A plain timer
 * could then close a connection even though the response has already arrived.
 */

const STEPS = 5;

/**
 * Starts a timeout that a stalled event loop cannot use up. The timeout fires after STEPS timer ticks, and a stall of any length counts as
 * only one tick. Returns a function that cancels the timeout.
 */
export function afterListening(durationMs: number, callback: () => void): () => void {
  let left = STEPS;
  const timer = setInterval(() => {
    left -= 1;
    if (left > 0) return;
    clearInterval(timer);
    callback();
  }, durationMs / STEPS);
  return () => clearInterval(timer);
}

/** Like setTimeout(), but lets pending socket data be read before the callback runs. Returns a function that cancels the timer. */
export function afterReading(durationMs: number, callback: () => void): () => void {
  let reading: NodeJS.Immediate | undefined;
  const timer = setTimeout(() => {
    reading = setImmediate(callback);
  }, durationMs);
  return () => {
    clearTimeout(timer);
    clearImmediate(reading);
  };
}

/** Node.js timer functions, captured at module load because test tools may later replace the globals. */
import { clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers';
import { scheduler } from 'node:timers/promises';

export const realSetTimeout: typeof setTimeout = setTimeout;
export const realSetInterval: typeof setInterval = setInterval;
export const realSetImmediate: typeof setImmediate = setImmediate;
/** Cancels a timeout or an interval. */
export const clearTimer: typeof clearTimeout = clearTimeout;

/**
 * Resolves in the next iteration of the event loop. Unlike realSetImmediate(), it also works if a test installed fake
 * timers before this module was loaded, because Jest, Vitest, Sinon and node:test all leave scheduler.yield() alone.
 */
export function nextIteration(): Promise<void> {
  return scheduler.yield();
}

const RESOLVED = Promise.resolve();

/**
 * Calls `run` in a microtask. Using a resolved promise for this is much cheaper than process.nextTick() or
 * queueMicrotask().
 */
export function inMicrotask(run: () => void): void {
  void RESOLVED.then(run);
}

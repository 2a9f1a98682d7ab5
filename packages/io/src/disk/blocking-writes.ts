/**
 * Lets a watchdog thread see whether the main thread is blocked in a disk write, which the main thread cannot report
 * itself.
 *
 * The watchdog costs several megabytes, so it runs only while writes are frequent. Rare writes gain little from
 * blocking, and go to the thread pool instead.
 */

/** The watchdog thread starts after this many writes within PERIOD_MS. */
export const FREQUENT_WRITES = 100;
const PERIOD_MS = 10_000;

let observe: ((counter: Int32Array) => void) | undefined;
/** Counts the beginnings and ends of blocking writes, so it is odd during a write. Undefined while no watchdog runs. */
let counter: Int32Array | undefined;
/** The value that this thread last gave the counter. */
let count = 0;
let periodStartMs = 0;
let writes = 0;

/**
 * Calls `listener` with a counter in shared memory whenever writes become frequent. To stop observing, raise an even
 * counter with Atomics.compareExchange().
 */
export function observeBlockingWrites(listener: (counter: Int32Array) => void): void {
  observe = listener;
}

/** Returns false if the write must not block the main thread, because no watchdog would detect a hang. */
export function beginBlockingWrite(nowMs: number): boolean {
  if (observe === undefined || incrementCounter()) return true;
  if (nowMs - periodStartMs > PERIOD_MS) [periodStartMs, writes] = [nowMs, 0];
  writes += 1;
  if (writes < FREQUENT_WRITES) return false;
  [counter, count, writes] = [new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)), 0, 0];
  observe(counter);
  return incrementCounter();
}

export function endBlockingWrite(): void {
  incrementCounter();
}

/** Increments the counter. Returns false if no watchdog observes it. */
function incrementCounter(): boolean {
  const next = (count + 1) | 0;
  if (counter !== undefined && Atomics.compareExchange(counter, 0, count, next) !== count) counter = undefined;
  count = next;
  return counter !== undefined;
}

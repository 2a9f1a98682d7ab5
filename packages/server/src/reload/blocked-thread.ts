/**
 * Logs a disk that hangs under a write of the main thread (QUORATE_AWAIT_DISK=brief). That thread can log nothing until
 * the write ends, so a small worker thread writes the line. The worker runs only while such writes are frequent, and so
 * never on a slow disk.
 */
import { Worker } from 'node:worker_threads';
import { observeBlockingWrites } from '@quorate/io/node';

/** Placeholder for the duration in the preformatted log line. */
export const DURATION_PLACEHOLDER = 987_654_321_012;
const REPEAT_MS = 60_000;
/** The worker ends after this many timeouts without a write. */
const IDLE_TIMEOUTS = 6;

/** The worker's program. It is text, so that it needs no file of its own in a bundle. */
const PROGRAM = String.raw`
const { workerData: { counter, timeoutMs, line } } = require('node:worker_threads');
const { writeSync } = require('node:fs');
const idle = new Int32Array(new SharedArrayBuffer(4));
const stepMs = timeoutMs / 10;
for (let seen = 0, waitedMs = 0, dueMs = timeoutMs; ; waitedMs += stepMs) {
  Atomics.wait(idle, 0, 0, stepMs);
  const count = Atomics.load(counter, 0);
  if (count !== seen) [seen, waitedMs, dueMs] = [count, 0, timeoutMs];
  const isIdle = count % 2 === 0;
  if (isIdle && waitedMs >= ${IDLE_TIMEOUTS} * timeoutMs && Atomics.compareExchange(counter, 0, count, count + 1) === count) break;
  if (isIdle || waitedMs < dueMs) continue;
  dueMs += ${REPEAT_MS};
  const now = new Date().toISOString();
  const timed = line.replace(/(\d{4}-\d\d-\d\dT)?\d\d:\d\d:\d\d\.\d{3}/, (_, date) => now.slice(date ? 0 : 11, 23));
  try {
    writeSync(2, timed.replace('${DURATION_PLACEHOLDER}', Math.round(waitedMs)));
  } catch {
    // A full standard error loses this line like any other.
  }
}`;

/** `line` is the complete line of the log, with DURATION_PLACEHOLDER as its duration. */
export function logBlockedThread(timeoutMs: number, line: string, onError: (error: unknown) => void): void {
  observeBlockingWrites((counter) => {
    try {
      const options = { eval: true, workerData: { counter, timeoutMs, line }, execArgv: [], env: {} };
      new Worker(PROGRAM, { ...options, resourceLimits: { maxYoungGenerationSizeMb: 1 } }).on('error', onError).unref();
    } catch (error) {
      onError(error);
    }
  });
}

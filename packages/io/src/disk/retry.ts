/**
 * Retries file system calls after transient errors.
 *
 * For example, the process or the machine may have run out of file handles. Windows also refuses to open, rename or
 * remove a file while another program has it open. This is common, because virus scanners open every new file.
 */

import { operatingSystem } from '../system/operating-system.js';
import { realSetTimeout } from '../system/timers.js';
import type { FileCallback } from './file-writing.js';

const OUT_OF_HANDLES: readonly string[] = ['EMFILE', 'ENFILE'];
const IN_USE: readonly string[] = ['EACCES', 'EBUSY', 'EPERM'];
const RETRY_TIMEOUT_MS = 10_000;
/** The retry delay grows by this many milliseconds per attempt, up to PAUSE_MS_MAX. */
const PAUSE_STEP_MS = 10;
const PAUSE_MS_MAX = 100;

export function retryTransient(attempt: (done: FileCallback) => void, finished: FileCallback): void {
  const transientCodes = operatingSystem().removesOpenFiles ? OUT_OF_HANDLES : [...OUT_OF_HANDLES, ...IN_USE];
  const startedMs = performance.now();
  let pauseMs = 0;

  const run = (): void =>
    attempt((error) => {
      const isTransient = error && transientCodes.includes((error as NodeJS.ErrnoException).code ?? '');
      if (!isTransient || performance.now() - startedMs > RETRY_TIMEOUT_MS) {
        finished(error);
        return;
      }
      pauseMs = Math.min(pauseMs + PAUSE_STEP_MS, PAUSE_MS_MAX);
      realSetTimeout(run, pauseMs);
    });

  run();
}

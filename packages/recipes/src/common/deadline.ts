/** Deadlines for recipes that would otherwise wait or retry indefinitely. */

import { BasicStore } from '@quorate/store/basic-store';
import { withBucketWait } from '@quorate/store/common/bounds';
import { StoreError } from '@quorate/store/common/errors';
import type { LinkedSignal } from '@quorate/store/common/signals';

export interface Deadline {
  /** Stops the timer. Safe to call more than once. */
  readonly clear: () => void;
  /** Resets the timeout, unless the timer was stopped. */
  readonly restart: () => void;
  /** Whether the deadline aborted the work. */
  readonly isMissed: () => boolean;
  /** Throws a `timeout` error if the deadline aborted the work. */
  readonly throwIfMissed: () => void;
}

/**
 * Starts a timer that aborts `controller` after `deadlineMs`. The result's clear() method cancels the timer. The
 * `callName` argument is the name of the call, for the error message.
 */
export function startDeadline(
  store: BasicStore,
  callName: string,
  controller: LinkedSignal,
  deadlineMs: number = Infinity,
): Deadline {
  let timeout: StoreError | undefined;
  const expire = (): void => {
    if (controller.signal.aborted) return;
    const message = `${callName}: no response from the store within ${deadlineMs} ms`;
    timeout = new StoreError('timeout', 'rejected', withBucketWait(BasicStore.backendOf(store), message));
    controller.abort(timeout);
  };

  if (deadlineMs === 0) expire();
  let stop = deadlineMs === 0 || deadlineMs === Infinity ? undefined : store.clock.after(deadlineMs, expire);

  return {
    clear: () => {
      stop?.();
      stop = undefined;
    },
    restart: () => {
      stop?.();
      stop &&= store.clock.after(deadlineMs, expire);
    },
    isMissed: () => timeout !== undefined,
    throwIfMissed: () => {
      if (timeout !== undefined) throw timeout;
    },
  };
}

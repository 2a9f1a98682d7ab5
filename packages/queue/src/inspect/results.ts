/**
 * The records of finished jobs, for queues with `keepDoneMs`, and the wait for them.
 *
 * A job that nearly fills one write leaves no room for more: if it fails, it is stored without its error. Likewise, a
 * worker keeps no result if the completion fills the request.
 */

import { messageOf } from '@quorate/common/message-of';
import { startDeadline } from '@quorate/recipes/common/deadline';
import { isHistoryGap, isTransient, retryUntilAborted } from '@quorate/recipes/common/retry';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { describeValue } from '@quorate/store/arguments/values';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { jsonOf } from '@quorate/store/common/json';
import { octets } from '@quorate/store/common/octets';
import { cancelledError, linkSignals } from '@quorate/store/common/signals';
import {
  type Crashes,
  type QueueKeys,
  RESULT_BYTES_MAX,
  type StoredJob,
  textOfJob,
  unparsedJobIn,
} from '../common/keys.js';
import { jobOf, type QueuedJob } from './inspection.js';
import { waitForJobEnd } from './job-end-watcher.js';

/**
 * Returns the record of a job whose handler has returned `result`. The work is done, so a result that cannot be kept
 * must not fail the job: the record then has an error in its place.
 */
export function recordOf(
  { stored, crashes }: { readonly stored: Uint8Array; readonly crashes: Crashes },
  result: unknown,
  doneAt: number,
): Uint8Array {
  const { value, ...job } = unparsedJobIn(stored) ?? { value: 'null', failures: 0 };
  const failures = job.failures + crashes.alone + crashes.shared;
  const encoded = (valueJson: string, ending: Pick<StoredJob, 'result' | 'error'>): Uint8Array =>
    octets(
      textOfJob(valueJson, {
        ...job,
        failures,
        token: undefined,
        error: undefined,
        stack: undefined,
        doneAt,
        ...ending,
      }),
    );
  const fitting = (ending: Pick<StoredJob, 'result' | 'error'>): Uint8Array => {
    const whole = encoded(value, ending);
    return whole.length <= RESULT_BYTES_MAX ? whole : encoded('null', ending);
  };

  try {
    const record = fitting(result === undefined ? {} : { result: jsonOf('the result', result) });
    if (record.length <= RESULT_BYTES_MAX) return record;
    return fitting({ error: `the result is too large to be kept; allowed: ${RESULT_BYTES_MAX} bytes` });
  } catch (error) {
    return fitting({ error: messageOf(error) });
  }
}

/** Waits until no job with this id is in the queue, and returns what is kept of it. */
export async function waitUntilFinished<Type>(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  { signal, deadlineMs }: CallOptions,
): Promise<QueuedJob<Type> | undefined> {
  const controller = linkSignals(signal, store.closing);
  const deadline = startDeadline(store, keys.name, controller, deadlineMs);

  const wait = async (): Promise<{ readonly job: QueuedJob<Type> | undefined }> => {
    for (;;) {
      await waitForJobEnd(store, keys, id, controller.signal);
      const job = await jobOf<Type>(store, keys, id, { signal: controller.signal });
      // A failed job may have been retried meanwhile.
      if (job === undefined || job.state === 'done' || job.state === 'failed') return { job };
    }
  };

  try {
    const ended = await retryUntilAborted(
      store,
      controller.signal,
      wait,
      (error) => isTransient(error) || isHistoryGap(error),
    );
    if (ended !== undefined) return ended.job;
    if (!deadline.isMissed()) throw signal?.aborted ? cancelledError(signal) : store.closing.reason;
    throw new StoreError('timeout', 'rejected', `the job ${describeValue(id)} did not finish within ${deadlineMs} ms`);
  } finally {
    deadline.clear();
    controller.end();
  }
}

/**
 * Retries opening a stream. A stream reports a server error only when it is read, so Calls cannot retry it like a unary
 * call.
 */
import type { ClientCallOptions } from '../arguments/options.js';
import type { GrpcError } from '../common/errors.js';
import { isGrpcError } from '../common/errors.js';
import { Cancellation } from '../transport/cancellation.js';
import type { Calls } from './calls.js';

/**
 * Retries `attempt` until the deadline, after an expired auth token and after each error that `isRetryable` accepts.
 */
export async function retryStreamOpen<Result>(
  calls: Calls,
  options: ClientCallOptions,
  isRetryable: (error: GrpcError) => boolean,
  attempt: (leftMs: number) => Promise<Result>,
): Promise<Result> {
  const endMs = performance.now() + (options.deadlineMs ?? calls.settings.callTimeoutMs);
  const cancellation = new Cancellation(calls.closing, options.signal);
  const backoff = calls.backoff();

  for (;;) {
    try {
      return await attempt(endMs - performance.now());
    } catch (error) {
      if (!isGrpcError(error) || !(isRetryable(error) || calls.discardInvalidToken(error))) throw error;

      const pauseMs = backoff.nextMs(false);
      if (pauseMs >= endMs - performance.now()) throw error;
      await cancellation.wait(pauseMs);
      if (cancellation.isCanceled) throw error;
    }
  }
}

/** The error with which a handler decides what becomes of its job. */
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import { invalid } from '@quorate/store/common/errors';
import { delay } from './delay-check.js';

export interface JobErrorOptions {
  /** False makes the job fail for good, whatever attempts it has left. Default: true. */
  readonly retry?: boolean | undefined;
  /** Pause before the next attempt in milliseconds. Default: the pause of the worker's queue. */
  readonly retryAfterMs?: number | undefined;
  /**
   * Postpones the job for this many milliseconds. That is no failure: the attempt does not count, and `onFailure` is
   * not called.
   */
  readonly postponeMs?: number | undefined;
  /** The error that led to this one. */
  readonly cause?: unknown;
}

const JOB_ERROR_CHECKS: OptionChecks<JobErrorOptions> = {
  retry: checks.flag,
  retryAfterMs: delay,
  postponeMs: delay,
  cause: (_, value) => value,
};

/** A process may hold several copies of the class, so a worker does not rely on `instanceof`. */
const IS_JOB_ERROR = Symbol.for('quorate.JobError');

/**
 * Fails a job for good, names the pause before its next attempt, or postpones it: `throw new JobError('no such
 * account', { retry: false })`.
 */
export class JobError extends Error {
  readonly retry: boolean;
  readonly retryAfterMs: number | undefined;
  readonly postponeMs: number | undefined;

  constructor(message: string, options?: JobErrorOptions) {
    const { retry = true, retryAfterMs, postponeMs, cause } = checks.optionsOf('JobError', options, JOB_ERROR_CHECKS);
    if (!retry && retryAfterMs !== undefined) {
      throw invalid('a JobError accepts "retry: false" or "retryAfterMs", not both');
    }
    if (postponeMs !== undefined && (!retry || retryAfterMs !== undefined)) {
      throw invalid('a JobError cannot combine "postponeMs" with "retry: false" or "retryAfterMs"');
    }
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'JobError';
    this.retry = retry;
    this.retryAfterMs = retryAfterMs;
    this.postponeMs = postponeMs;
  }
}

Object.defineProperty(JobError.prototype, IS_JOB_ERROR, { value: true });

export function isJobError(error: unknown): error is JobError {
  return typeof error === 'object' && error !== null && IS_JOB_ERROR in error;
}

/** Decides which attempts count towards a job's limit of attempts. An attempt that does not count is *excused*. */

import type { Crashes, StoredJob } from '../common/keys.js';

export type HandlerOutcome =
  | 'never started'
  | 'postponed the job'
  | 'threw JobError, or timed out'
  | 'threw, perhaps for the abort'
  | 'threw'
  | 'outlasts close()';

/** Why the handler's signal was aborted: the worker is stopping (`stop`), or it has lost the claim (`loss`). */
export type Interruption = 'none' | 'stop' | 'loss';

/**
 * `excused-if-retryable` counts only for a job with a single attempt, which applications choose for work that must not
 * be repeated.
 */
type Rule = 'failed' | 'excused' | 'excused-if-retryable';

/**
 * The rule for an unsuccessful attempt: one row for each outcome of the handler, and one column for each interruption.
 */
const RULES: Record<HandlerOutcome, Record<Interruption, Rule>> = {
  'never started': { none: 'failed', stop: 'excused', loss: 'excused' },
  'postponed the job': { none: 'excused', stop: 'excused', loss: 'excused' },
  'threw JobError, or timed out': { none: 'failed', stop: 'failed', loss: 'failed' },
  // The abort may have cut off a request that has had its effect. Many libraries turn it into an error of their own.
  'threw, perhaps for the abort': { none: 'failed', stop: 'excused-if-retryable', loss: 'excused-if-retryable' },
  threw: { none: 'failed', stop: 'failed', loss: 'excused-if-retryable' },
  'outlasts close()': { none: 'failed', stop: 'excused-if-retryable', loss: 'failed' },
};

export function isExcused(outcome: HandlerOutcome, interruption: Interruption, attemptsMax: number): boolean {
  const rule = RULES[outcome][interruption];
  return rule === 'excused' || (rule === 'excused-if-retryable' && attemptsMax !== 1);
}

/** Returns the number of the job's failures and crashes so far, including the excused crashes. */
export function earlierAttemptsOf(job: StoredJob, crashes: Crashes): number {
  return job.failures + (job.excused ?? 0) + crashes.alone + crashes.shared;
}

export function hasUsedAllAttempts(job: StoredJob, crashes: Crashes, attemptsMax: number): boolean {
  // A job with a single attempt must never run twice, so no crash is excused.
  if (attemptsMax === 1) return earlierAttemptsOf(job, crashes) > 0;
  // Another job may have killed the process, unless this job ran alone at its last crash.
  const countedCrashes = crashes.wasAlone ? crashes.alone + crashes.shared : 0;
  return job.failures + countedCrashes >= attemptsMax;
}

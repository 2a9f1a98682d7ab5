/** Decides which calls may be sent again. This file has no sockets and no clock, so that the simulator can run it. */

import { refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import { parseNewSessionStart } from '@quorate/proto/request-ids';
import { GRPC_CODES } from '@quorate/proto/status';
import { type CallFailure, outcomeOf } from '../common/call-failures.js';
import type { AttemptFailure, DeduplicatedWrite, RetryVerdict } from './request-ids.js';

/** The properties of a call that retry decisions depend on. */
export interface RetryContext {
  /** Whether a second execution does no harm, as for a read. */
  readonly isRepeatable: boolean;
  /** Whether the caller repeats the write itself after an unknown outcome. */
  readonly isRepeatedByCaller: boolean;
  /** Set for a write that a cluster of version 7 would deduplicate when it is retried. */
  readonly write?: DeduplicatedWrite | undefined;
  /** See CallFailure.expectsVoter. */
  readonly expectsVoter: boolean;
}

/** Returns whether the member could not serve the call, although another member may. */
export function shouldTryOtherMember(failure: CallFailure, { expectsVoter }: RetryContext): boolean {
  const { isLocal, retry: passes } = REFUSALS[refusalOf(failure)];
  return isLocal && (passes === 'soon' || expectsVoter || failure.expectsVoter === true);
}

/**
 * Returns whether a failed call may be sent again without a request id. A write qualifies only if it was certainly not
 * applied.
 */
function mayRepeat(failure: CallFailure, call: RetryContext): boolean {
  const isTransient =
    REFUSALS[refusalOf(failure)].retry === 'soon' ||
    failure.retryAfterMs !== undefined ||
    shouldTryOtherMember(failure, call);
  return isTransient && outcomeOf(failure, call.isRepeatable) === 'rejected';
}

/** Classifies a failed attempt. Call this before decideRetry(), which changes the write's state. */
export function classifyFailure(failure: CallFailure, call: RetryContext): AttemptFailure {
  const refusal = refusalOf(failure);
  if (call.write?.requestId !== undefined && failure.stage === 'answered') {
    if (failure.isFinal === true) return { kind: 'final' };
    if (refusal === 'Unimplemented') return { kind: 'unsupported' };
    const openingMs = refusal === 'SessionLost' ? parseNewSessionStart(failure.message) : undefined;
    if (openingMs !== undefined) return { kind: 'session-lost', openingMs };
  }
  const tryOtherMember = shouldTryOtherMember(failure, call);
  if (outcomeOf(failure, call.isRepeatable) === 'unknown') return { kind: 'unknown', isTransient: tryOtherMember };
  // A write that may have been applied also waits out a rate limit, because giving up would leave its outcome unknown.
  const mustWait = call.write?.isOutcomeUnknown === true && REFUSALS[refusal].retry === 'later';
  return { kind: 'refused', isTransient: mustWait || mayRepeat(failure, call) };
}

export interface RetryDecision {
  readonly verdict: RetryVerdict;
  /** The call's failure if no further attempt gets a response. */
  readonly failure: CallFailure;
}

/** Decides whether to retry a failed attempt, and records the failure in `call.write`. */
export function decideRetry(failure: CallFailure, call: RetryContext): RetryDecision {
  const { write } = call;
  if (write === undefined) return { verdict: mayRepeat(failure, call) ? 'retry' : 'fail', failure };
  const verdict = write.failed(classifyFailure(failure, call));
  const isAccurate = verdict === 'fail' || outcomeOf(failure, call.isRepeatable) === 'unknown';
  return { verdict, failure: isAccurate ? failure : preserveUnknownOutcome(write, failure) };
}

/**
 * Gives the failure an unknown outcome if an earlier attempt may have been applied. A refused retry must not read as
 * "not applied".
 */
export function preserveUnknownOutcome(write: DeduplicatedWrite | undefined, failure: CallFailure): CallFailure {
  if (write?.isOutcomeUnknown !== true) return failure;
  if (failure.stage !== 'answered') return { ...failure, stage: 'sent' };
  const message = `a response was lost, and the retry of the write was refused: ${failure.message}`;
  return { grpcCode: GRPC_CODES.UNAVAILABLE, message, stage: 'sent' };
}

/**
 * Whether a call may give up on an unresponsive member. A call that nobody would retry keeps waiting: the member may
 * only be paused.
 */
export function mayAbandonMember(stage: CallFailure['stage'], call: RetryContext): boolean {
  const isRepeated = call.isRepeatable || call.isRepeatedByCaller || call.write?.isDeduplicated === true;
  return stage === 'unsent' || isRepeated;
}

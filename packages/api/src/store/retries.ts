/** Decides which calls may be sent again. This file has no sockets and no clock, so that the simulator can run it. */

import { GRPC_CODES } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import { openingIn } from '@quorate/proto/tickets';
import { type CallFailure, outcomeOf } from '../common/call-failures.js';
import type { NumberedWrite, RetryVerdict, Setback } from './numbering.js';

/** The properties of a call that retry decisions depend on. */
export interface CallFacts {
  /** Whether a second execution does no harm, as for a read. */
  readonly isRepeatable: boolean;
  /** Whether the caller repeats the write itself after an unknown outcome. */
  readonly isRepeatedByCaller: boolean;
  /** Set for a write that a cluster of version 7 would deduplicate when it is retried. */
  readonly write?: NumberedWrite | undefined;
  /** See CallFailure.expectsVoter. */
  readonly expectsVoter: boolean;
}

/** Returns whether the member could not serve the call, although another member may. */
export function isMemberUnfit(failure: CallFailure, { expectsVoter }: CallFacts): boolean {
  const { isLocal, passes } = REFUSALS[refusalOf(failure)];
  return isLocal && (passes === 'soon' || expectsVoter || failure.expectsVoter === true);
}

/** Returns whether a failed call may be sent again without a request id. A write qualifies only if it was certainly not applied. */
function mayRepeat(failure: CallFailure, call: CallFacts): boolean {
  const mayPass =
    REFUSALS[refusalOf(failure)].passes === 'soon' ||
    failure.retryAfterMs !== undefined ||
    isMemberUnfit(failure, call);
  return mayPass && outcomeOf(failure, call.isRepeatable) === 'rejected';
}

/** Classifies a failed attempt. Call this before decideRetry(), which changes the write's state. */
export function setbackOf(failure: CallFailure, call: CallFacts): Setback {
  const refusal = refusalOf(failure);
  if (call.write?.ticket !== undefined && failure.stage === 'answered') {
    if (failure.isFinal === true) return { kind: 'final' };
    if (refusal === 'Unimplemented') return { kind: 'unsupported' };
    const openingMs = refusal === 'SessionLost' ? openingIn(failure.message) : undefined;
    if (openingMs !== undefined) return { kind: 'session-lost', openingMs };
  }
  const isUnfit = isMemberUnfit(failure, call);
  if (outcomeOf(failure, call.isRepeatable) === 'unknown') return { kind: 'unknown', isPassing: isUnfit };
  // A write that may have been applied also waits out a rate limit, because giving up would leave its outcome unknown.
  const mustWait = call.write?.isInDoubt === true && REFUSALS[refusal].passes === 'later';
  return { kind: 'refused', isPassing: mustWait || mayRepeat(failure, call) };
}

export interface Decision {
  readonly verdict: RetryVerdict;
  /** The call's failure if no further attempt gets a response. */
  readonly failure: CallFailure;
}

/** Decides whether to retry a failed attempt, and records the failure in `call.write`. */
export function decide(failure: CallFailure, call: CallFacts): Decision {
  const { write } = call;
  if (write === undefined) return { verdict: mayRepeat(failure, call) ? 'retry' : 'fail', failure };
  const verdict = write.failed(setbackOf(failure, call));
  const isWhole = verdict === 'fail' || outcomeOf(failure, call.isRepeatable) === 'unknown';
  return { verdict, failure: isWhole ? failure : inDoubtIf(write, failure) };
}

/** Gives the failure an unknown outcome if an earlier attempt may have been applied. A refused retry must not read as "not applied". */
export function inDoubtIf(write: NumberedWrite | undefined, failure: CallFailure): CallFailure {
  if (write?.isInDoubt !== true) return failure;
  if (failure.stage !== 'answered') return { ...failure, stage: 'sent' };
  const message = `a response was lost, and the retry of the write was refused: ${failure.message}`;
  return { grpcCode: GRPC_CODES.UNAVAILABLE, message, stage: 'sent' };
}

/** Whether a call may give up on an unresponsive member. A call that nobody would retry keeps waiting: the member may only be paused. */
export function mayLeave(stage: CallFailure['stage'], call: CallFacts): boolean {
  const isRepeated = call.isRepeatable || call.isRepeatedByCaller || call.write?.isRecognised === true;
  return stage === 'unsent' || isRepeated;
}

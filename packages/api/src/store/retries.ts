/** Decides which calls may be sent again. This file has no sockets and no clock, so that the simulator can run it. */

import { GRPC_CODES } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import { openingIn } from '@quorate/proto/tickets';
import { type CallFailure, outcomeOf } from '../common/call-failures.js';
import type { NumberedWrite, RetryVerdict, Setback } from './numbering.js';

/** The facts about a call that the decisions depend on. */
export interface CallFacts {
  /** Whether a second execution does no harm, as for a read. */
  readonly isRepeatable: boolean;
  /** Whether the caller repeats the write itself after an unknown outcome. */
  readonly isRepeatedByCaller: boolean;
  /** Set for a write that a cluster of version 7 would recognise when it is repeated. */
  readonly write?: NumberedWrite | undefined;
  /** See CallFailure.expectsVoter. */
  readonly expectsVoter: boolean;
}

/** Returns whether the member could not serve the call, although another member may. */
export function isMemberUnfit(failure: CallFailure, { expectsVoter }: CallFacts): boolean {
  const { isLocal, passes } = REFUSALS[refusalOf(failure)];
  return isLocal && (passes === 'soon' || expectsVoter || failure.expectsVoter === true);
}

/** Returns whether a failed call may be sent again without a ticket. That is so for a write only if it was certainly not applied. */
function mayRepeat(failure: CallFailure, call: CallFacts): boolean {
  const mayPass =
    REFUSALS[refusalOf(failure)].passes === 'soon' ||
    failure.retryAfterMs !== undefined ||
    isMemberUnfit(failure, call);
  return mayPass && outcomeOf(failure, call.isRepeatable) === 'rejected';
}

/** Returns what a failed attempt means for its write. Call this before decide(), which changes the write. */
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
  // A write in doubt also waits for a rate limit, because giving up would leave its outcome unknown.
  const mustWait = call.write?.isInDoubt === true && REFUSALS[refusal].passes === 'later';
  return { kind: 'refused', isPassing: mustWait || mayRepeat(failure, call) };
}

export interface Decision {
  readonly verdict: RetryVerdict;
  /** The call's failure if no further attempt gets a response. */
  readonly failure: CallFailure;
}

/** Decides what follows a failed attempt, and tells the call's write of it. */
export function decide(failure: CallFailure, call: CallFacts): Decision {
  const { write } = call;
  if (write === undefined) return { verdict: mayRepeat(failure, call) ? 'retry' : 'fail', failure };
  const verdict = write.failed(setbackOf(failure, call));
  const isWhole = verdict === 'fail' || outcomeOf(failure, call.isRepeatable) === 'unknown';
  return { verdict, failure: isWhole ? failure : inDoubtIf(write, failure) };
}

/** A refusal of a repetition must not read as if the write had not been applied. */
export function inDoubtIf(write: NumberedWrite | undefined, failure: CallFailure): CallFailure {
  if (write?.isInDoubt !== true) return failure;
  if (failure.stage !== 'answered') return { ...failure, stage: 'sent' };
  const message = `a response was lost, and the retry of the write was refused: ${failure.message}`;
  return { grpcCode: GRPC_CODES.UNAVAILABLE, message, stage: 'sent' };
}

/** Returns whether a call stops waiting for a silent member. A call that nobody would repeat stays, because the member may only pause. */
export function mayLeave(stage: CallFailure['stage'], call: CallFacts): boolean {
  const isRepeated = call.isRepeatable || call.isRepeatedByCaller || call.write?.isRecognised === true;
  return stage === 'unsent' || isRepeated;
}

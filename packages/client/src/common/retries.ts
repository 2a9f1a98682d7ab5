/** Decides which calls may be sent again. This file has no sockets and no clock, so that a simulation can run it. */
import { GRPC_CODES } from '@quorate/proto';
import type { CallFailure, ClientError } from './errors.js';

/** The facts about a call that the decisions depend on. */
export interface CallFacts {
  /** Whether a second execution does no harm, as for a read. */
  readonly isRepeatable: boolean;
  /** Whether the caller repeats the write itself after an unknown outcome. */
  readonly isRepeatedByCaller: boolean;
  /** Whether another endpoint may serve the call. */
  readonly hasOtherEndpoints: boolean;
}

type Verdict = Pick<ClientError, 'grpcCode' | 'etcdName'>;

/** Returns whether the member could not serve the call, although another member, or the same one later, may. */
export function isMemberUnfit({ grpcCode, etcdName }: Verdict, { hasOtherEndpoints }: CallFacts): boolean {
  return grpcCode === GRPC_CODES.UNAVAILABLE || (etcdName === 'NotSupportedForLearner' && hasOtherEndpoints);
}

/** Returns whether the client sends a failed call again. A write is sent again only if it was certainly not applied. */
export function mayRepeat(stage: CallFailure['stage'], error: Verdict, call: CallFacts): boolean {
  if (!isMemberUnfit(error, call)) return false;
  const isUnbegun = stage === 'unsent' || error.etcdName === 'NoLeader' || error.etcdName === 'NotSupportedForLearner';
  return isUnbegun || call.isRepeatable;
}

/** Returns whether a call stops waiting for a silent member. A call that nobody would repeat stays, because the member may only pause. */
export function mayLeave(stage: CallFailure['stage'], call: CallFacts): boolean {
  return call.hasOtherEndpoints && (stage === 'unsent' || call.isRepeatable || call.isRepeatedByCaller);
}

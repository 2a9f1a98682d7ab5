/**
 * Refuses long reads under overload. A member is overloaded from when a list misses its deadline while
 * WAITING_LISTS_MAX others wait on its connection, until no list waits. So a burst that the member serves in time is
 * never refused, however large it is.
 */
import type { UnaryCall } from '@quorate/grpc';
import { slicedWork } from '@quorate/member/serving';
import { GRPC_CODES } from '@quorate/proto';
import type { RpcFailure } from '../common/service.js';

/** Number of lists that may wait on one connection of an overloaded member. */
export const WAITING_LISTS_MAX = 1_000;

/** Has no `retryAfterMs`, so that clients do not retry: retries would take the time that the refusal saves. */
const TOO_MANY_LISTS: RpcFailure = {
  code: GRPC_CODES.RESOURCE_EXHAUSTED,
  refusal: 'RateLimited',
  message: 'etcdserver: too many lists wait on this connection, and the member is overloaded',
};

type ListCall = Pick<UnaryCall, 'peer' | 'deadlineMs'>;

/** All members of a process share this state, as they share slicedWork. */
let isOverloaded = false;

/** Call this when a list ends because its call was cancelled. */
export function noteAbandonedList(call: ListCall): void {
  if (hasBacklog(call) && performance.now() >= call.deadlineMs) isOverloaded = true;
}

/** Returns the error for a read that is about to wait for slices, if it must not. */
export function overloadFailure(call: ListCall): RpcFailure | undefined {
  if (slicedWork.isIdle) isOverloaded = false;
  // A call without a deadline gets its response, however long it waits.
  return isOverloaded && hasBacklog(call) && Number.isFinite(call.deadlineMs) ? TOO_MANY_LISTS : undefined;
}

function hasBacklog({ peer }: ListCall): boolean {
  return slicedWork.waitingOf(peer) >= WAITING_LISTS_MAX;
}

/** Executes the write of a call that may have a request id (docs/internals/decisions/0041-client-sessions.md). */

import type { LongListener } from '@quorate/core';
import { GRPC_CODES } from '@quorate/proto';
import { type SentTicket, sessionLostMessage } from '@quorate/proto/tickets';
import { ownStoreOf } from '@quorate/replica/serving';
import { type Command, type Response } from '@quorate/store';
import { SINCE } from '@quorate/store/model/features';
import { storeFailure, writeFailure } from './errors.js';
import type { EtcdOwner } from './owner.js';
import type { CallContext, Reply, RpcFailure } from './service.js';

/** A server without request ids sends the same code, so the client handles both cases alike. */
const TOO_EARLY: RpcFailure = {
  code: GRPC_CODES.UNIMPLEMENTED,
  refusal: 'Unimplemented',
  message: `etcdserver: a ticket needs cluster version ${SINCE.sessions}`,
};

function lost({ door }: EtcdOwner): RpcFailure {
  const message = sessionLostMessage(ownStoreOf(door).numbered.openingMs(door.user));
  return { ...storeFailure('session-lost'), message };
}

/** Returns an error if the request id is for another cluster, or the cluster version does not support request ids. */
export function ticketFailure(owner: EtcdOwner, ticket: SentTicket | undefined): RpcFailure | undefined {
  if (ticket === undefined) return undefined;
  if (ticket.clusterId !== 0n && ticket.clusterId !== owner.headers.clusterId) return lost(owner);
  return ownStoreOf(owner.door).clusterVersion < SINCE.sessions ? TOO_EARLY : undefined;
}

/** Returns the failure of a write that the store has refused. */
export function refusedWrite(
  owner: EtcdOwner,
  { code, position, isFinal }: Extract<Response, { kind: 'error' }>,
): RpcFailure {
  if (isFinal === true) return { ...storeFailure(code, position), isFinal };
  return code === 'session-lost' ? lost(owner) : storeFailure(code, position);
}

/** Calls `applied` or `long` with the response, or fails the call. */
export function executeWrite(
  owner: EtcdOwner,
  operation: Command['operation'],
  { ticket }: CallContext,
  reply: Pick<Reply<never>, 'fail'>,
  applied: (response: Exclude<Response, { kind: 'error' }>) => void,
  long?: LongListener,
): void {
  const failure = ticketFailure(owner, ticket);
  if (failure !== undefined) return reply.fail(failure);
  owner.door.execute(
    { operation, limits: undefined, ticket },
    (result) => {
      if (!result.ok) reply.fail(writeFailure(result));
      else if (result.value.kind === 'error') reply.fail(refusedWrite(owner, result.value));
      else applied(result.value);
    },
    long,
  );
}

/** Executes the write of a call that may have a ticket (docs/internals/decisions/0041-client-sessions.md). */
import { GRPC_CODES } from '@quorate/proto';
import { sessionLostMessage } from '@quorate/proto/tickets';
import type { LongListener } from '@quorate/replica/core/requests/requests';
import { ownStoreOf } from '@quorate/replica/member/owner-door';
import { type Command, type Response, SEVENTH_VERSION } from '@quorate/store';
import { storeFailure, writeFailure } from './errors.js';
import type { EtcdOwner } from './owner.js';
import type { CallContext, Reply, RpcFailure } from './service.js';

/** The client takes this code as it does from a server that knows no tickets. */
const TOO_EARLY: RpcFailure = {
  code: GRPC_CODES.UNIMPLEMENTED,
  message: `etcdserver: a ticket needs cluster version ${SEVENTH_VERSION}`,
};

/** Calls `applied` or `long` with the response, or fails the call. */
export function executeWrite(
  { door, headers }: EtcdOwner,
  operation: Command['operation'],
  { ticket }: CallContext,
  reply: Pick<Reply<never>, 'fail'>,
  applied: (response: Exclude<Response, { kind: 'error' }>) => void,
  long?: LongListener,
): void {
  const lost = (): RpcFailure => ({
    ...storeFailure('session-lost'),
    message: sessionLostMessage(ownStoreOf(door).numbered.openingMs(door.user)),
  });
  if (ticket !== undefined) {
    if (ticket.clusterId !== 0n && ticket.clusterId !== headers.clusterId) return reply.fail(lost());
    if (ownStoreOf(door).clusterVersion < SEVENTH_VERSION) return reply.fail(TOO_EARLY);
  }
  door.execute(
    { operation, limits: undefined, ticket },
    (result) => {
      if (!result.ok) return reply.fail(writeFailure(result));
      const response = result.value;
      if (response.kind !== 'error') applied(response);
      else if (response.isFinal === true) reply.fail({ ...storeFailure(response.code), isFinal: true });
      else reply.fail(response.code === 'session-lost' ? lost() : storeFailure(response.code));
    },
    long,
  );
}

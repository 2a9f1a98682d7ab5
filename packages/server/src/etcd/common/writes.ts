/** Executes the write of a call that may have a request id (docs/internals/decisions/client-sessions.md). */

import { uncheckedStoreOf } from '@quorate/member/serving';
import { GRPC_CODES } from '@quorate/proto';
import { sessionLostMessage, type WireRequestId } from '@quorate/proto/request-ids';
import type { LongListener } from '@quorate/replica';
import { type Command, type Response } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import type { EtcdDependencies } from './dependencies.js';
import { storeFailure, writeFailure } from './errors.js';
import type { CallContext, Reply, RpcFailure } from './service.js';

/** A server without request ids sends the same code, so the client handles both cases alike. */
const REQUEST_IDS_UNSUPPORTED: RpcFailure = {
  code: GRPC_CODES.UNIMPLEMENTED,
  refusal: 'Unimplemented',
  message: `etcdserver: a request id needs cluster version ${SINCE.sessions}`,
};

function sessionLostFailure({ executor }: EtcdDependencies): RpcFailure {
  const message = sessionLostMessage(uncheckedStoreOf(executor).deduplicator.newSessionStartMs(executor.user));
  return { ...storeFailure('session-lost'), message };
}

/** Returns an error if the request id is for another cluster, or the cluster version does not support request ids. */
export function requestIdFailure(deps: EtcdDependencies, requestId: WireRequestId | undefined): RpcFailure | undefined {
  if (requestId === undefined) return undefined;
  if (requestId.clusterId !== 0n && requestId.clusterId !== deps.headers.clusterId) return sessionLostFailure(deps);
  return uncheckedStoreOf(deps.executor).clusterVersion < SINCE.sessions ? REQUEST_IDS_UNSUPPORTED : undefined;
}

/** Returns the failure of a write that the store has refused. */
export function refusedWriteFailure(
  deps: EtcdDependencies,
  { code, position, isFinal }: Extract<Response, { kind: 'error' }>,
): RpcFailure {
  if (isFinal === true) return { ...storeFailure(code, position), isFinal };
  return code === 'session-lost' ? sessionLostFailure(deps) : storeFailure(code, position);
}

/** Calls `applied` or `long` with the response, or fails the call. */
export function executeWrite(
  deps: EtcdDependencies,
  operation: Command['operation'],
  { requestId }: CallContext,
  reply: Pick<Reply<never>, 'fail'>,
  applied: (response: Exclude<Response, { kind: 'error' }>) => void,
  long?: LongListener,
): void {
  const failure = requestIdFailure(deps, requestId);
  if (failure !== undefined) return reply.fail(failure);
  deps.executor.execute(
    { operation, limits: undefined, requestId },
    (result) => {
      if (!result.ok) reply.fail(writeFailure(result));
      else if (result.value.kind === 'error') reply.fail(refusedWriteFailure(deps, result.value));
      else applied(result.value);
    },
    long,
  );
}

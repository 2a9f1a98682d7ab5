/** The stream between a queue's worker and the dispatcher in a member. See Backend.dispatch(). */

import { SERVICES } from '@quorate/proto';
import { REFUSALS } from '@quorate/proto/refusals';
import type { DispatchWorker, SendToDispatcher } from '@quorate/store/internal';
import type { Calls } from './calls/calls.js';
import { explainDenial } from './common/denials.js';
import { isGrpcError, isTransient } from './common/errors.js';
import { abandonCall } from './transport/grpc-call.js';

export async function runDispatchStream(calls: Calls, worker: DispatchWorker, signal: AbortSignal): Promise<void> {
  const { queue, lease, permits, periodMs } = worker;
  const call = { signal, metadata: { hasleader: 'true' }, onUnresponsive: abandonCall };
  try {
    // The stream has no deadline, because a worker waits until an endpoint can be reached.
    const stream = await calls.stream(SERVICES['quoratepb.Queue'].Dispatch, call, Infinity);

    let hasSuccessors = false;
    const ask: SendToDispatcher = (request) => {
      // If the worker returns an offered job, send its writes through the dispatcher's member again. The dispatcher
      // offers a group's next job when it sees the previous job claimed. If that claim went directly to the leader, a
      // short job has ended by then and the offer is returned, which costs more time than the extra hop.
      if (hasSuccessors && request.returned?.length) calls.router?.suspendLeaderRoute();
      void stream.send(request);
    };

    ask({ queue, lease, permits, periodMs });
    for await (const response of stream) {
      hasSuccessors ||= response.spares.some(({ follows }) => follows !== '');
      worker.receive(response, ask);
    }
  } catch (error) {
    if (signal.aborted) return;
    if (!isGrpcError(error)) throw error;

    // A client with a certificate has no token to renew, and only needs a new stream.
    const isOutdated = calls.discardInvalidToken(error) || error.refusal === 'InvalidAuthToken';
    if (isTransient(error) || REFUSALS[error.refusal].retry === 'later' || isOutdated) return;
    throw explainDenial(error, calls.user(), { key: Buffer.from(`${queue}/`), rangeEnd: Buffer.from(`${queue}0`) });
  }
}

/** The stream between a queue's worker and the dispatcher in a member. See Backend.dispatch(). */
import type { Applicant, Ask } from '@quorate/api/internal';
import { SERVICES } from '@quorate/proto';
import { REFUSALS } from '@quorate/proto/refusals';
import type { Calls } from './calls/calls.js';
import { explainDenial } from './common/denials.js';
import { ClientError, isPassing } from './common/errors.js';
import { leave } from './transport/grpc-call.js';

export async function dispatchOver(calls: Calls, worker: Applicant, signal: AbortSignal): Promise<void> {
  const { queue, lease, permits, periodMs } = worker;
  const call = { signal, metadata: { hasleader: 'true' }, onSilence: leave };
  try {
    // The stream has no deadline, because a worker waits until an endpoint can be reached.
    const stream = await calls.stream(SERVICES['quoratepb.Queue'].Dispatch, call, Infinity);
    let hasSuccessors = false;
    const ask: Ask = (request) => {
      // If the worker returns an offered job, send its writes through the dispatcher's member again. The dispatcher offers a group's next
      // job when it sees the previous job claimed. If that claim went directly to the leader, a short job has ended by then and the offer
      // is returned, which costs more time than the extra hop.
      if (hasSuccessors && request.returned?.length) calls.router?.stayHome();
      void stream.send(request);
    };
    ask({ queue, lease, permits, periodMs });
    for await (const response of stream) {
      hasSuccessors ||= response.spares.some(({ follows }) => follows !== '');
      worker.receive(response, ask);
    }
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ClientError)) throw error;
    // A client with a certificate has no token to renew, and only needs a new stream.
    const isOutdated = calls.renewsToken(error) || error.refusal === 'InvalidAuthToken';
    if (isPassing(error) || REFUSALS[error.refusal].passes === 'later' || isOutdated) return;
    throw explainDenial(error, calls.user(), { key: Buffer.from(`${queue}/`), rangeEnd: Buffer.from(`${queue}0`) });
  }
}

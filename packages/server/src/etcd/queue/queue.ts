/** Implements Quorate's own Queue service. Each stream connects one worker with its queue's dispatcher. */

import { type DispatchRequest, type DispatchResponse, GRPC_CODES, SERVICES } from '@quorate/proto';
import type { SendToDispatcher } from '@quorate/store/internal';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure, invalidArgument } from '../common/errors.js';
import { whenLeaderless } from '../common/leaderless.js';
import { type CallContext, type Duplex, type RpcFailure, type ServedMethod, stream } from '../common/service.js';
import { keyOf } from '../common/translate.js';
import type { Dispatchers } from './dispatchers.js';

/** Maximum length of a queue name. The stream keeps the name in memory, and the memory budget does not count it. */
const NAME_LENGTH_MAX = 512;

export class QueueService {
  readonly #deps: EtcdDependencies;
  readonly #dispatchers: Dispatchers;

  constructor(deps: EtcdDependencies, dispatchers: Dispatchers) {
    this.#deps = deps;
    this.#dispatchers = dispatchers;
  }

  methods(): readonly ServedMethod[] {
    return [stream(SERVICES['quoratepb.Queue'].Dispatch, (duplex, call) => this.#dispatch(duplex, call))];
  }

  #dispatch(duplex: Duplex<DispatchRequest, DispatchResponse>, call: CallContext): void {
    const deps = this.#deps;
    const controller = new AbortController();
    const cleanUps: (() => void)[] = [];

    const end = (failure?: RpcFailure): void => {
      if (controller.signal.aborted) return;
      controller.abort();
      for (const cleanUp of cleanUps) cleanUp();
      duplex.end(failure);
    };
    const passes = (failure: RpcFailure | undefined): boolean => {
      if (failure !== undefined) end(failure);
      return !controller.signal.aborted;
    };

    let onRequest = ({ queue, lease, permits, periodMs }: DispatchRequest): void => {
      if (queue === '' || queue.length > NAME_LENGTH_MAX || permits < 0) {
        return end(
          invalidArgument(
            `the queue name must be 1 to ${NAME_LENGTH_MAX} characters long, and "permits" must not be negative`,
          ),
        );
      }

      // The dispatcher reads and deletes the queue's keys on the worker's behalf, so the worker must be allowed to do
      // both.
      const name = keyOf(Buffer.from(queue));
      const access = { kind: 'delete', key: `${name}/`, rangeEnd: `${name}0`, returnPrevious: true } as const;
      if (!passes(deps.checkPermission?.(access, call))) return;

      let sendToDispatcher: SendToDispatcher | undefined;
      onRequest = (request) => void (passes(deps.recheckPermission?.(access)) && sendToDispatcher?.(request));
      const receive = (response: DispatchResponse, given: SendToDispatcher): void => {
        sendToDispatcher = given;
        if (passes(deps.recheckPermission?.(access))) duplex.send(response);
      };
      this.#dispatchers.serve({ queue, lease, permits, periodMs, receive }, controller.signal).then(
        () => end(),
        (error: unknown) => end({ code: GRPC_CODES.FAILED_PRECONDITION, refusal: 'Failed', message: String(error) }),
      );
    };

    call.reservation?.markForWatch();
    cleanUps.push(whenLeaderless(deps, () => end(etcdFailure('NoLeader'))));
    cleanUps.push(deps.onStop(() => end(etcdFailure('Stopped'))));

    duplex.onMessage((request) => onRequest(request));
    duplex.onHalfClose(() => end());
    call.onCancel(() => end());
  }
}

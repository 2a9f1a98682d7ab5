/**
 * Rejects calls that need a leader while the member has no leader [E24]. On a learner, also rejects calls that only voters serve [E34].
 */
import type { RangeRequest } from '@quorate/proto';
import { etcdFailure } from '../common/errors.js';
import type { EtcdOwner } from '../common/owner.js';
import type { CallContext, RpcFailure, Served } from '../common/service.js';

const RANGE = '/etcdserverpb.KV/Range';
const STATUS = '/etcdserverpb.Maintenance/Status';
const SNAPSHOT = '/etcdserverpb.Maintenance/Snapshot';

export function guarded(owner: EtcdOwner, served: readonly Served[]): readonly Served[] {
  return served.map((one) => {
    const { path } = one.method;
    if (one.kind === 'unary') {
      const { handler, direct } = one;
      return {
        ...one,
        // The fast path (`direct`) cannot send errors. If a call must be rejected, the fast path returns false, and the ordinary `handler`
        // sends the error.
        direct: direct && ((request, call) => refusalOf(owner, false, call) === undefined && direct(request, call)),
        handler: (request, call, reply) => {
          const isForLearners = path === STATUS || (path === RANGE && (request as RangeRequest).serializable);
          const refusal = refusalOf(owner, isForLearners, call);
          if (refusal === undefined) handler(request, call, reply);
          else reply.fail(refusal);
        },
      };
    }
    const { handler } = one;
    return {
      ...one,
      handler: (duplex: Parameters<typeof handler>[0], call: CallContext) => {
        const refusal = refusalOf(owner, path === SNAPSHOT, call);
        if (refusal === undefined) handler(duplex, call);
        else duplex.end(refusal);
      },
    };
  });
}

function refusalOf(
  owner: EtcdOwner,
  isForLearners: boolean,
  call: Pick<CallContext, 'metadata'>,
): RpcFailure | undefined {
  if (!isForLearners && owner.door.isLearner()) return etcdFailure('NotSupportedForLearner');
  if (call.metadata('hasleader') === 'true' && !owner.door.hasLeader()) return etcdFailure('NoLeader');
  return undefined;
}

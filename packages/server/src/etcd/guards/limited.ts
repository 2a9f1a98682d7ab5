/** Applies the per-user and per-address rate limits to etcd calls. */
import type { RequestLimits } from '../../auth/request-limits.js';
import { TOO_MANY } from '../common/login-failures.js';
import type { CallContext, Duplex, RpcFailure, Served } from '../common/service.js';
import { authorizationOf } from './services-by-caller.js';

export function limited(served: readonly Served[], limits: RequestLimits): readonly Served[] {
  const refusalOf = (call: CallContext): RpcFailure | undefined => {
    const credentials = { authorization: authorizationOf(call), certificateName: call.certificateName };
    const retryAfterMs = limits.refuseFor(credentials, call.address ?? '');
    return retryAfterMs === undefined ? undefined : { ...TOO_MANY, retryAfterMs };
  };
  return served.map((one): Served => {
    // Do not rate-limit bidirectional streams. etcd clients give up on a watch or lease if the server rejects its stream.
    if (one.method.kind === 'duplex') return one;
    if (one.kind === 'stream') {
      return {
        ...one,
        handler: (duplex: Duplex<unknown, unknown>, call: CallContext) => {
          const refusal = refusalOf(call);
          if (refusal === undefined) one.handler(duplex, call);
          else duplex.end(refusal);
        },
      };
    }
    return {
      ...one,
      // Disable the fast path. Every call then goes through `handler`, which counts it against the rate limits exactly once.
      direct: undefined,
      handler: (request, call, reply) => {
        const refusal = refusalOf(call);
        if (refusal === undefined) one.handler(request, call, reply);
        else reply.fail(refusal);
      },
    };
  });
}

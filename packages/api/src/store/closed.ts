/** Makes calls on a closed store fail with the same kind of error on every backend. */
import type { CallOptions } from '../arguments/call-options.js';
import { STORE_CLOSED, StoreError } from '../common/errors.js';
import type { Backend } from './backend.js';

/**
 * Wraps a backend to change one error code: a call that close() interrupts fails with `stopped` instead of `cancelled`. The code
 * `cancelled` then always means that the caller aborted the call.
 */
export function withClosedErrors(backend: Backend): Backend {
  const { clock, name, closed, leases } = backend;
  const remove = backend.delete?.bind(backend);
  const mapped = <Result>({ signal }: CallOptions, result: Promise<Result>): Promise<Result> =>
    result.catch((error: unknown) => {
      const isCancelled = error instanceof StoreError && error.kind === 'cancelled';
      throw isCancelled && closed.aborted && signal?.aborted !== true ? STORE_CLOSED : error;
    });
  return {
    clock,
    name,
    closed,
    leases: {
      grant: (ttlSeconds, call) => mapped(call, leases.grant(ttlSeconds, call)),
      revoke: (id, call) => mapped(call, leases.revoke(id, call)),
      timeToLive: (id, call) => mapped(call, leases.timeToLive(id, call)),
      list: (call) => mapped(call, leases.list(call)),
      keepAliveOnce: (id, call) => mapped(call, leases.keepAliveOnce(id, call)),
    },
    random: () => backend.random(),
    range: (request, call) => mapped(call, backend.range(request, call)),
    txn: (request, call) => mapped(call, backend.txn(request, call)),
    compact: (revision, call) => mapped(call, backend.compact(revision, call)),
    watch: (range, settings) => backend.watch(range, settings),
    // Only an embedded member has these three, and its close() cancels no call.
    ...(backend.get && { get: backend.get.bind(backend) }),
    ...(backend.put && { put: backend.put.bind(backend) }),
    ...(backend.putIf && { putIf: backend.putIf.bind(backend) }),
    ...(remove && { delete: (range, call) => mapped(call, remove(range, call)) }),
  };
}

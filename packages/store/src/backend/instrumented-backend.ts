/**
 * Adds three things to every backend:
 * - Its requests are published on the channel `quorate.call`. Without a subscriber, a request passes with one check.
 * - A call that close() interrupts fails with `stopped` instead of `cancelled`, which then always means that the caller
 *   aborted the call.
 * - A request from inside a transaction's function is reported to that transaction (transaction-scope.ts).
 */
import type { MessageInit, RangeRequest, TxnRequest } from '@quorate/proto';
import type { CallOptions } from '../arguments/call-options.js';
import { type Bytes, decodeUtf8 } from '../arguments/values.js';
import { StoreError } from '../common/errors.js';
import { CALL_TRACING, type CallEvent } from '../common/tracing.js';
import type { Backend } from './backend.js';
import { op } from './operations.js';
import { type AnyResult, isInTransactionScope, observersOf, sendObserved } from './transaction-scope.js';

function eventOf(operation: string, key: Bytes | undefined): CallEvent {
  return { operation, key: typeof key === 'object' ? decodeUtf8(key) : key };
}

function rangeEventOf({ key, rangeEnd }: MessageInit<RangeRequest>): CallEvent {
  return eventOf((rangeEnd?.length ?? 0) === 0 ? 'get' : 'range', key);
}

/**
 * A put or deletion with `fence` or `once` is sent as a transaction, so a transaction with one write is traced as that
 * write.
 */
function txnEventOf({ success = [], failure = [] }: MessageInit<TxnRequest>): CallEvent {
  const [write, another] = [...success, ...failure].filter(({ requestRange }) => requestRange === undefined);
  if (another !== undefined) return { operation: 'txn' };
  if (write?.requestPut !== undefined) return eventOf('put', write.requestPut.key);
  return write?.requestDeleteRange === undefined
    ? { operation: 'txn' }
    : eventOf('delete', write.requestDeleteRange.key);
}

/** `event` is false while tracing has no subscriber. */
type TracedSender = <Result>(
  event: CallEvent | false,
  call: CallOptions,
  send: () => Promise<Result>,
) => Promise<Result>;

/**
 * Returns a function that traces a request, and rejects with the reason of `closed` if that has cancelled the
 * request.
 */
function tracedSender(closed: AbortSignal): TracedSender {
  return (event, call, send) => {
    const mapped = (): ReturnType<typeof send> =>
      send().catch((error: unknown) => {
        const isCancelled = error instanceof StoreError && error.kind === 'cancelled';
        throw isCancelled && closed.aborted && call.signal?.aborted !== true ? closed.reason : error;
      });
    return event === false ? mapped() : CALL_TRACING.run(event, mapped);
  };
}

function tracedLeases(leases: Backend['leases'], run: ReturnType<typeof tracedSender>): Backend['leases'] {
  return {
    grant: (ttlSeconds, call) => run({ operation: 'grant' }, call, () => leases.grant(ttlSeconds, call)),
    revoke: (id, call) => run({ operation: 'revoke' }, call, () => leases.revoke(id, call)),
    timeToLive: (id, call) => run({ operation: 'timeToLive' }, call, () => leases.timeToLive(id, call)),
    list: (call) => run({ operation: 'list' }, call, () => leases.list(call)),
    keepAliveOnce: (id, call) => run({ operation: 'keepAliveOnce' }, call, () => leases.keepAliveOnce(id, call)),
  };
}

export function instrumentBackend(backend: Backend): Backend {
  const { clock, name, closed, leases, callTimeoutMs, bucketWait, dispatch, isMember } = backend;
  const [get, remove] = [backend.get?.bind(backend), backend.delete?.bind(backend)];
  const [put, putIf] = [backend.put?.bind(backend), backend.putIf?.bind(backend)];
  const run = tracedSender(closed);

  /** Like run(), and reports `request` to the enclosing transactions. It is false outside of one. */
  const runObserved = <Result extends AnyResult>(
    request: MessageInit<TxnRequest> | false,
    event: CallEvent | false,
    call: CallOptions,
    send: () => Promise<Result>,
  ): Promise<Result> =>
    request ? sendObserved(backend, request, () => run(event, call, send)) : run(event, call, send);

  /** The fast path of a put may decline, so its trace begins just after the put does. */
  const traceFastPut = <Result>(key: Bytes, call: CallOptions, sent?: Promise<Result>): Promise<Result> | undefined =>
    sent && run(CALL_TRACING.isOn && eventOf('put', key), call, () => sent);

  return {
    clock,
    name,
    closed,
    callTimeoutMs,
    bucketWait,
    dispatch,
    isMember,
    quota: (call) => backend.quota?.(call) ?? Promise.resolve({ bytesUsed: 0, bytesMax: 0 }),
    dateOf: (revision, call) => backend.dateOf?.(revision, call) ?? Promise.resolve(undefined),
    readSource: () => backend.readSource?.(),
    stopError: () => backend.stopError?.(),
    random: () => backend.random(),
    watch: (range, settings) => backend.watch(range, settings),
    leases: tracedLeases(leases, run),
    range: (request, call) =>
      runObserved(
        isInTransactionScope() && { success: [{ requestRange: request }] },
        CALL_TRACING.isOn && rangeEventOf(request),
        call,
        () => backend.range(request, call),
      ),
    txn: (request, call) =>
      runObserved(isInTransactionScope() && request, CALL_TRACING.isOn && txnEventOf(request), call, () =>
        backend.txn(request, call),
      ),
    compact: (revision, call) => run({ operation: 'compact' }, call, () => backend.compact(revision, call)),
    ...(remove && {
      delete: (range, call) =>
        runObserved(
          isInTransactionScope() && { success: [{ requestDeleteRange: range }] },
          CALL_TRACING.isOn && eventOf('delete', range.key),
          call,
          () => remove(range, call),
        ),
    }),
    // Only an embedded member has get(), and its close() cancels no call, so no error needs the mapping of run().
    ...(get && {
      get: (key, call) => {
        if (isInTransactionScope()) for (const observer of observersOf(backend)) observer({ success: [op.get(key)] });
        return CALL_TRACING.isOn ? CALL_TRACING.run(eventOf('get', key), () => get(key, call)) : get(key, call);
      },
    }),
    // Inside a transaction's function, decline the fast path. The put is then sent through txn(), where it is observed.
    ...(put && {
      put: (key, value, call) => (isInTransactionScope() ? undefined : traceFastPut(key, call, put(key, value, call))),
    }),
    ...(putIf && {
      putIf: (key, modRevision, value, call) =>
        isInTransactionScope() ? undefined : traceFastPut(key, call, putIf(key, modRevision, value, call)),
    }),
  };
}

/** Publishes a backend's requests on the channel `quorate.call`. Without a subscriber, a request passes with one check. */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import { type Bytes, textOf } from '../arguments/values.js';
import { CALLS, type CallEvent } from '../common/tracing.js';
import type { Backend } from './backend.js';

function eventOf(operation: string, key: Bytes | undefined): CallEvent {
  return { operation, key: typeof key === 'object' ? textOf(key) : key };
}

/** A put or a deletion travels as a transaction, so a transaction with one write is named for that write. */
function txnEventOf({ success = [], failure = [] }: MessageInit<TxnRequest>): CallEvent {
  const [write, another] = [...success, ...failure].filter(({ requestRange }) => requestRange === undefined);
  if (another !== undefined) return { operation: 'txn' };
  if (write?.requestPut !== undefined) return eventOf('put', write.requestPut.key);
  return write?.requestDeleteRange === undefined
    ? { operation: 'txn' }
    : eventOf('delete', write.requestDeleteRange.key);
}

/** The fast path of a put may decline, so its trace begins just after the put does. */
function tracedPut<Result>(key: Bytes, result: Promise<Result> | undefined): Promise<Result> | undefined {
  return result !== undefined && CALLS.isOn ? CALLS.run(eventOf('put', key), () => result) : result;
}

export function withTracing(backend: Backend): Backend {
  const { clock, name, closed, leases } = backend;
  const [get, remove] = [backend.get?.bind(backend), backend.delete?.bind(backend)];
  const [put, putIf] = [backend.put?.bind(backend), backend.putIf?.bind(backend)];
  return {
    clock,
    name,
    closed,
    random: () => backend.random(),
    watch: (range, settings) => backend.watch(range, settings),
    leases: {
      grant: (ttlSeconds, call) => CALLS.run({ operation: 'grant' }, () => leases.grant(ttlSeconds, call)),
      revoke: (id, call) => CALLS.run({ operation: 'revoke' }, () => leases.revoke(id, call)),
      timeToLive: (id, call) => CALLS.run({ operation: 'timeToLive' }, () => leases.timeToLive(id, call)),
      list: (call) => CALLS.run({ operation: 'list' }, () => leases.list(call)),
      keepAliveOnce: (id, call) => CALLS.run({ operation: 'keepAliveOnce' }, () => leases.keepAliveOnce(id, call)),
    },
    range(request, call) {
      if (!CALLS.isOn) return backend.range(request, call);
      const operation = (request.rangeEnd?.length ?? 0) === 0 ? 'get' : 'range';
      return CALLS.run(eventOf(operation, request.key), () => backend.range(request, call));
    },
    txn: (request, call) =>
      CALLS.isOn ? CALLS.run(txnEventOf(request), () => backend.txn(request, call)) : backend.txn(request, call),
    compact: (revision, call) => CALLS.run({ operation: 'compact' }, () => backend.compact(revision, call)),
    ...(get && {
      get: (key, call) => (CALLS.isOn ? CALLS.run(eventOf('get', key), () => get(key, call)) : get(key, call)),
    }),
    ...(put && { put: (key, value, call) => tracedPut(key, put(key, value, call)) }),
    ...(putIf && { putIf: (key, modRevision, value, call) => tracedPut(key, putIf(key, modRevision, value, call)) }),
    ...(remove && {
      delete: (range, call) =>
        CALLS.isOn ? CALLS.run(eventOf('delete', range.key), () => remove(range, call)) : remove(range, call),
    }),
  };
}

/**
 * kv.put() reports whether it created its key, so it sends a transaction: a count of the key, then the put. A Put request that asks for the
 * previous pair tells the same, and costs the server and the client a third less. `omit_prev` leaves out the previous value. etcd
 * transfers that value anyway, so the request is used only for a small value, which usually replaces a small one.
 */
import type { OperationResult, TxnResult } from '@quorate/api';
import type { MessageInit, PutRequest, TxnRequest } from '@quorate/proto';

const VALUE_BYTES_MAX = 1024;

/** Returns the Put request that stands for this transaction, if there is one. */
export function countedPutOf({
  compare,
  success,
  failure,
}: MessageInit<TxnRequest>): MessageInit<PutRequest> | undefined {
  if (success?.length !== 2 || compare?.length !== 0 || failure?.length !== 0) return undefined;
  const [count, put] = [success[0]?.requestRange, success[1]?.requestPut];
  if (count?.countOnly !== true || put === undefined || count.key !== put.key) return undefined;
  // etcd 3.4 checks every key of the lease for a Put request, which would make filling one lease take quadratic time.
  if (put.lease !== undefined && put.ignoreLease !== true) return undefined;
  const isPlain = Object.keys(count).length === 2 && put.prevKv !== true && put.change === undefined;
  // V8 takes a microsecond to add a new property after a spread, so `omitPrev` comes first.
  return isPlain && (put.value?.length ?? 0) <= VALUE_BYTES_MAX ? { omitPrev: true, ...put, prevKv: true } : undefined;
}

/** Returns the result that the transaction would have had. */
export function countedPutResultOf(revision: number, created: boolean): TxnResult {
  const count: OperationResult = { kind: 'range', keyValues: [], count: created ? 0 : 1, more: false };
  return { revision, succeeded: true, results: [count, { kind: 'put', previous: undefined }] };
}

/** Converts a server's responses to the results of calls. Shared by the Node.js and browser clients. */

import { type KeyValue, type OperationResult, octets, type TxnResult } from '@quorate/api';
import type { ResponseOp, TxnResponse, KeyValue as WireKeyValue } from '@quorate/proto';

const hasBuffer = typeof globalThis.Buffer === 'function';

/**
 * Converts a slice of a response to a Buffer. A slice of at most half the response is copied, because a view would keep
 * the whole response in memory. The copy is not from the buffer pool, whose slabs (64 KiB on Node.js 24) it would keep
 * likewise.
 */
export function bufferOf(bytes: Uint8Array): Buffer {
  if (!hasBuffer || bytes.byteLength * 2 > bytes.buffer.byteLength) return octets(bytes);
  const copy = Buffer.allocUnsafeSlow(bytes.byteLength);
  copy.set(bytes);
  return copy;
}

export function keyValueOf(wire: WireKeyValue): KeyValue {
  const { key, value, createRevision, modRevision, version, lease } = wire;
  return { key: bufferOf(key), value: bufferOf(value), createRevision, modRevision, version, lease };
}

function resultOf(response: ResponseOp): OperationResult {
  const { responseRange, responsePut, responseDeleteRange, responseTxn } = response;
  if (responseRange !== undefined) {
    const { kvs, count, more } = responseRange;
    return { kind: 'range', keyValues: kvs.map(keyValueOf), count, more };
  }
  if (responseDeleteRange !== undefined) {
    const { deleted, prevKvs } = responseDeleteRange;
    return { kind: 'delete', deleted, previous: prevKvs.map(keyValueOf) };
  }
  if (responseTxn !== undefined) {
    return { kind: 'txn', succeeded: responseTxn.succeeded, results: responseTxn.responses.map(resultOf) };
  }

  const previous = responsePut?.prevKv && keyValueOf(responsePut.prevKv);
  if (responsePut === undefined || responsePut.value.length === 0) return { kind: 'put', previous };
  return { kind: 'put', previous, value: bufferOf(responsePut.value) };
}

export function txnResultOf({ header, succeeded, responses }: TxnResponse): TxnResult {
  return { revision: header?.revision ?? 0, succeeded, results: responses.map(resultOf) };
}

/** Converts TxnResponse messages to transaction results. Shared by the Node.js and browser clients. */

import { type KeyValue, type OperationResult, octets, type TxnResult } from '@quorate/api';
import type { ResponseOp, TxnResponse, KeyValue as WireKeyValue } from '@quorate/proto';

const NOTHING = new Uint8Array(0);

type ToKeyValue = (wire: WireKeyValue) => KeyValue;

function resultOf(response: ResponseOp, keyValueOf: ToKeyValue): OperationResult {
  const { responseRange, responsePut, responseDeleteRange, responseTxn } = response;
  if (responseRange !== undefined) {
    const { kvs, count, more } = responseRange;
    return { kind: 'range', keyValues: kvs.map(keyValueOf), count, more };
  }
  if (responseDeleteRange !== undefined) {
    const { deleted, prevKvs } = responseDeleteRange;
    return { kind: 'delete', deleted, previous: prevKvs.map(keyValueOf) };
  }
  if (responseTxn !== undefined) return { kind: 'txn', ...resultsOf(responseTxn, keyValueOf) };
  const { prevKv: previous, value = NOTHING } = responsePut ?? {};
  return {
    kind: 'put',
    previous: previous === undefined ? undefined : keyValueOf(previous),
    ...(value.length > 0 && { value: octets(value) }),
  };
}

function resultsOf(
  { succeeded, responses }: TxnResponse,
  keyValueOf: ToKeyValue,
): Pick<TxnResult, 'succeeded' | 'results'> {
  return { succeeded, results: responses.map((response) => resultOf(response, keyValueOf)) };
}

export function txnResultOf(response: TxnResponse, keyValueOf: ToKeyValue): TxnResult {
  return { revision: response.header?.revision ?? 0, ...resultsOf(response, keyValueOf) };
}

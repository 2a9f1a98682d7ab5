/** Translates between the Backend interface's etcd-style messages and the store's operations. */

import type { KeyValue, OperationResult } from '@quorate/api';
import type { Compare as CompareMessage, MessageInit, RangeRequest, RequestOp, TxnRequest } from '@quorate/proto';
import {
  type Compare,
  type Key,
  type LeaseId,
  NO_LEASE,
  type Operation,
  putOf,
  type RangeOperation,
  type Response,
  rangeOf,
  type KeyValue as StoredKeyValue,
  type TxnOperation,
} from '@quorate/store';
import { checks } from '../member/arguments/kinds.js';
import { COMPARE_RESULTS, SORT_ORDERS, SORT_TARGETS } from './etcd-names.js';
import { updateOf } from './put-updates.js';

const NOTHING = new Uint8Array(0);

export function keyOf(bytes: Uint8Array = NOTHING): Key {
  // Only an operation that was built by hand can have anything else.
  const { buffer, byteOffset, byteLength } = checks.uint8Array('a key', bytes);
  return Buffer.from(buffer, byteOffset, byteLength).toString('latin1');
}

export function rangeEndOf(bytes: Uint8Array = NOTHING): Key | undefined {
  return bytes.length === 0 ? undefined : keyOf(bytes);
}

export function rangeOperation(request: MessageInit<RangeRequest>): RangeOperation {
  const { key, rangeEnd, limit = 0, revision = 0, sortOrder = 'NONE', sortTarget = 'KEY' } = request;
  return rangeOf(keyOf(key), rangeEndOf(rangeEnd), {
    limit,
    revision,
    sortOrder: SORT_ORDERS[sortOrder] ?? 'none',
    sortTarget: SORT_TARGETS[sortTarget] ?? 'key',
    keysOnly: request.keysOnly ?? false,
    countOnly: request.countOnly ?? false,
    minModRevision: request.minModRevision ?? 0,
    maxModRevision: request.maxModRevision ?? 0,
    minCreateRevision: request.minCreateRevision ?? 0,
    maxCreateRevision: request.maxCreateRevision ?? 0,
  });
}

export function txnOperation(
  { compare = [], success = [], failure = [], useReserve }: MessageInit<TxnRequest>,
  newLeaseId: () => LeaseId,
): TxnOperation {
  const own = (operation: MessageInit<RequestOp>): Operation => operationOf(operation, newLeaseId);
  const txn = {
    kind: 'txn',
    compares: compare.map(compareOf),
    success: success.map(own),
    failure: failure.map(own),
  } as const;
  return useReserve === true ? { ...txn, useReserve } : txn;
}

function operationOf(
  { requestRange, requestPut, requestDeleteRange, requestTxn }: MessageInit<RequestOp>,
  newLeaseId: () => LeaseId,
): Operation {
  if (requestRange !== undefined) return rangeOperation(requestRange);
  if (requestTxn !== undefined) return txnOperation(requestTxn, newLeaseId);
  if (requestDeleteRange !== undefined) {
    const { key, rangeEnd, prevKv = false } = requestDeleteRange;
    return { kind: 'delete', key: keyOf(key), rangeEnd: rangeEndOf(rangeEnd), returnPrevious: prevKv };
  }
  const {
    key,
    value = NOTHING,
    lease = NO_LEASE,
    prevKv = false,
    ignoreLease = false,
    ignoreValue = false,
  } = requestPut ?? {};
  const update = requestPut && updateOf(requestPut, newLeaseId);
  return putOf(keyOf(key), value, { lease, returnPrevious: prevKv, ignoreLease, ignoreValue, ...update });
}

function compareOf(message: MessageInit<CompareMessage>): Compare {
  const [key, rangeEnd] = [keyOf(message.key), rangeEndOf(message.rangeEnd)];
  const result = COMPARE_RESULTS[message.result ?? 'EQUAL'] ?? 'equal';
  switch (message.target) {
    case 'VALUE':
      return { key, rangeEnd, result, target: 'value', operand: message.value ?? NOTHING };
    case 'LEASE':
      return { key, rangeEnd, result, target: 'lease', operand: message.lease ?? NO_LEASE };
    case 'CREATE':
      return { key, rangeEnd, result, target: 'create', operand: message.createRevision ?? 0 };
    case 'MOD':
      return { key, rangeEnd, result, target: 'mod', operand: message.modRevision ?? 0 };
    case 'VERSION':
    case undefined:
    default:
      return { key, rangeEnd, result, target: 'version', operand: message.version ?? 0 };
  }
}

/** Copies the value, because the original points into the store's memory. */
export function keyValueOf(stored: StoredKeyValue): KeyValue {
  const { key, value, createRevision, modRevision, version, lease } = stored;
  return { key: Buffer.from(key, 'latin1'), value: Buffer.from(value), createRevision, modRevision, version, lease };
}

export function resultOf(response: Response): OperationResult {
  if (response.kind === 'range') {
    const { keyValues, count, more } = response;
    return { kind: 'range', keyValues: keyValues.map(keyValueOf), count, more };
  }
  if (response.kind === 'put') {
    const { previous, value } = response;
    return {
      kind: 'put',
      previous: previous && keyValueOf(previous),
      ...(value !== undefined && { value: Buffer.from(value) }),
    };
  }
  if (response.kind === 'delete') {
    return { kind: 'delete', deleted: response.deleted, previous: response.previous.map(keyValueOf) };
  }
  if (response.kind === 'txn') {
    return { kind: 'txn', succeeded: response.succeeded, results: response.responses.map(resultOf) };
  }
  throw new Error(`assertion failed: a transaction was answered with a ${response.kind}`);
}

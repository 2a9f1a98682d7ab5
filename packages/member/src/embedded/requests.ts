/**
 * Translates etcd's requests into the store's operations, for the embedded backend and for the server, and the store's
 * responses into the embedded backend's results. Missing fields get protobuf's defaults. The server first makes etcd's
 * checks (etcd/common/translate.ts).
 */

import type { KeyValue, OperationResult } from '@quorate/api';
import { nodePlatform } from '@quorate/io/node';
import type {
  Compare as CompareMessage,
  DeleteRangeRequest,
  MessageInit,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '@quorate/proto';
import {
  type Compare,
  type CompareResult,
  type DeleteOperation,
  type Key,
  NO_LEASE,
  type Operation,
  type PutOperation,
  type RangeOperation,
  type Response,
  type SortOrder,
  type SortTarget,
  type KeyValue as StoredKeyValue,
  type TxnOperation,
} from '@quorate/state-machine';
import { checks } from '@quorate/store/arguments';
import { type LeaseIdGenerator, updateOf } from './put-updates.js';

const EMPTY_BYTES = new Uint8Array(0);

export const SORT_ORDERS: Readonly<Record<string, SortOrder>> = {
  NONE: 'none',
  ASCEND: 'ascending',
  DESCEND: 'descending',
};
export const SORT_TARGETS: Readonly<Record<string, SortTarget>> = {
  KEY: 'key',
  VERSION: 'version',
  CREATE: 'create',
  MOD: 'mod',
  VALUE: 'value',
};
export const COMPARE_RESULTS: Readonly<Record<string, CompareResult>> = {
  EQUAL: 'equal',
  GREATER: 'greater',
  LESS: 'less',
  NOT_EQUAL: 'not-equal',
};

export function keyOf(bytes: Uint8Array = EMPTY_BYTES): Key {
  // Only an operation that was built by hand can fail the check, which is too slow for every key of a server.
  if (!(bytes instanceof Uint8Array) || bytes.length === 0) checks.uint8Array('a key', bytes);
  return nodePlatform.latin1(bytes, 0, bytes.length);
}

export function rangeEndOf(bytes: Uint8Array = EMPTY_BYTES): Key | undefined {
  return bytes.length === 0 ? undefined : keyOf(bytes);
}

/**
 * Clamps a client's int64 to the safe integer range, which the store uses. Comparisons are unaffected, because real
 * revisions, versions and counts never get near that limit.
 */
export function safeInteger(int64: number): number {
  if (int64 > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
  return int64 < Number.MIN_SAFE_INTEGER ? Number.MIN_SAFE_INTEGER : int64;
}

export function rangeOperation(request: MessageInit<RangeRequest>): RangeOperation {
  return {
    kind: 'range',
    key: keyOf(request.key),
    rangeEnd: rangeEndOf(request.rangeEnd),
    limit: safeInteger(request.limit ?? 0),
    revision: safeInteger(request.revision ?? 0),
    sortOrder: SORT_ORDERS[request.sortOrder ?? 'NONE'] ?? 'none',
    sortTarget: SORT_TARGETS[request.sortTarget ?? 'KEY'] ?? 'key',
    keysOnly: request.keysOnly ?? false,
    countOnly: request.countOnly ?? false,
    minModRevision: safeInteger(request.minModRevision ?? 0),
    maxModRevision: safeInteger(request.maxModRevision ?? 0),
    minCreateRevision: safeInteger(request.minCreateRevision ?? 0),
    maxCreateRevision: safeInteger(request.maxCreateRevision ?? 0),
  };
}

/** The value is not copied: the returned operation shares the request's buffer. */
export function putOperation(request: MessageInit<PutRequest>, newLeaseId?: LeaseIdGenerator): PutOperation {
  const {
    key,
    value = EMPTY_BYTES,
    lease = NO_LEASE,
    prevKv = false,
    ignoreValue = false,
    ignoreLease = false,
  } = request;
  const update = updateOf(request, newLeaseId);
  const put = { kind: 'put', key: keyOf(key), value, lease, returnPrevious: prevKv, ignoreValue, ignoreLease } as const;
  // V8 takes over a microsecond to add a new property after a spread.
  return update === undefined ? put : Object.assign(put, update);
}

export function deleteOperation({ key, rangeEnd, prevKv = false }: MessageInit<DeleteRangeRequest>): DeleteOperation {
  return { kind: 'delete', key: keyOf(key), rangeEnd: rangeEndOf(rangeEnd), returnPrevious: prevKv };
}

export function txnOperation(
  { compare = [], success = [], failure = [], useReserve }: MessageInit<TxnRequest>,
  newLeaseId: LeaseIdGenerator,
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
  newLeaseId: LeaseIdGenerator,
): Operation {
  if (requestRange !== undefined) return rangeOperation(requestRange);
  if (requestTxn !== undefined) return txnOperation(requestTxn, newLeaseId);
  if (requestDeleteRange !== undefined) return deleteOperation(requestDeleteRange);
  return putOperation(requestPut ?? {}, newLeaseId);
}

export function compareOf(message: MessageInit<CompareMessage>): Compare {
  const key = keyOf(message.key);
  const rangeEnd = rangeEndOf(message.rangeEnd);
  const result = COMPARE_RESULTS[message.result ?? 'EQUAL'] ?? 'equal';
  switch (message.target) {
    case 'VALUE':
      return { key, rangeEnd, result, target: 'value', operand: message.value ?? EMPTY_BYTES };
    case 'LEASE':
      return { key, rangeEnd, result, target: 'lease', operand: message.lease ?? NO_LEASE };
    case 'CREATE':
      return { key, rangeEnd, result, target: 'create', operand: safeInteger(message.createRevision ?? 0) };
    case 'MOD':
      return { key, rangeEnd, result, target: 'mod', operand: safeInteger(message.modRevision ?? 0) };
    case 'VERSION':
    case undefined:
    default:
      return { key, rangeEnd, result, target: 'version', operand: safeInteger(message.version ?? 0) };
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
  throw new Error(`assertion failed: unexpected ${response.kind} response in a transaction`);
}

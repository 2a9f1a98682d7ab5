/**
 * Validates etcd's requests, converts them with the translator that the embedded API also uses, and turns the store's
 * responses into etcd's messages.
 *
 * This file rejects only requests that cannot be represented as an operation, such as a range with an unknown sort
 * order. The checks run in the same order as in etcd, so that a request with several errors gets the same error [E1]
 * [E6] [E9] [E10].
 */

import { type LeaseIdGenerator, requests, sharedLeaseIds } from '@quorate/member/serving';
import type {
  Compare as CompareMessage,
  DeleteRangeRequest,
  DeleteRangeResponse,
  KeyValue as KeyValueMessage,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseHeader,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from '@quorate/proto';
import type {
  Compare,
  DeleteOperation,
  DeleteResponse,
  Key,
  KeyValue,
  Operation,
  PutOperation,
  RangeOperation,
  Response,
  PutResponse as StorePutResponse,
  RangeResponse as StoreRangeResponse,
  TxnResponse as StoreTxnResponse,
  TxnOperation,
} from '@quorate/state-machine';
import { withExclusionPrefixes } from '@quorate/state-machine';
import { etcdFailure, invalidArgument } from './errors.js';
import type { RpcFailure } from './service.js';

export { keyOf, rangeEndOf, safeInteger } from '@quorate/member/serving';

/**
 * An invalid request, rejected before execution. The translation functions throw this error, and their caller sends it
 * to the client.
 */
export class InvalidRequestError extends Error {
  readonly failure: RpcFailure;

  constructor(failure: RpcFailure) {
    super(failure.message);
    this.failure = failure;
  }
}

export function keyBytes(key: Key): Uint8Array {
  return Buffer.from(key, 'latin1');
}

export function rangeOperation(request: RangeRequest): RangeOperation {
  requireKey(request.key);
  if (
    requests.SORT_ORDERS[request.sortOrder] === undefined ||
    requests.SORT_TARGETS[request.sortTarget] === undefined
  ) {
    throw new InvalidRequestError(etcdFailure('InvalidSortOption'));
  }
  return requests.rangeOperation(request);
}

/** Like rangeOperation(), for a read outside a transaction. */
export function loneRangeOperation(request: RangeRequest): RangeOperation {
  return withExclusionPrefixes(rangeOperation(request), request.unlessUnder, requests.keyOf);
}

export function putOperation(request: PutRequest, leaseIds?: LeaseIdGenerator): PutOperation {
  requireKey(request.key);
  if ((request.min !== '' || request.max !== '') && request.change !== 'BOUNDED_INCREMENT') {
    throw new InvalidRequestError(
      invalidArgument('"min" and "max" can be used only when "change" is BOUNDED_INCREMENT'),
    );
  }
  if (request.change !== 'SET' || request.ttlMs !== 0) return extendedPutOperation(request, leaseIds);
  if (request.ignoreValue && request.value.length > 0) throw new InvalidRequestError(etcdFailure('ValueProvided'));
  if (request.ignoreLease && request.lease !== 0n) throw new InvalidRequestError(etcdFailure('LeaseProvided'));
  return requests.putOperation(request);
}

/** Translates a put request that uses a Quorate extension (`change` or `ttl_ms`). */
function extendedPutOperation(request: PutRequest, leaseIds: LeaseIdGenerator | undefined): PutOperation {
  const { change, ttlMs, ignoreValue, lease, ignoreLease } = request;
  if (ignoreValue) {
    throw new InvalidRequestError(invalidArgument('"ignore_value" cannot be combined with "change" or "ttl_ms"'));
  }
  // Allow `lease` together with `ignore_lease`, although etcd rejects that combination. Quorate's clients set both
  // fields to provoke etcd's rejection. Without it, etcd would accept the put and silently ignore `change` and
  // `ttl_ms`.
  if (lease !== 0n && !ignoreLease) {
    throw new InvalidRequestError(invalidArgument('"lease" cannot be combined with "change" or "ttl_ms"'));
  }
  if (ttlMs < 0) {
    throw new InvalidRequestError(invalidArgument(`invalid ttl_ms ${ttlMs}: expected 0 or more milliseconds`));
  }

  const put = requests.putOperation({ ...request, ttlMs: requests.safeInteger(ttlMs) }, leaseIds);
  if (put.update !== undefined) return put;

  if (change === 'BOUNDED_INCREMENT') {
    throw new InvalidRequestError(
      invalidArgument('"min" and "max" must be empty or decimal integers between -2^53 and 2^53'),
    );
  }
  if (change === 'TAKE_SLOT') {
    throw new InvalidRequestError(
      invalidArgument('TAKE_SLOT requires "ttl_ms" and a "value" of at least 1 (the number of slots)'),
    );
  }
  if (change === 'TAKE_TOKEN') {
    throw new InvalidRequestError(
      invalidArgument('TAKE_TOKEN requires "ttl_ms" and a "value" of at least 1 (the number of tokens)'),
    );
  }
  throw new InvalidRequestError(
    invalidArgument(
      `change is ${change}; allowed: SET, INCREMENT, APPEND, MERGE, TAKE_SLOT, TAKE_TOKEN and BOUNDED_INCREMENT`,
      'NeedsUpgrade',
    ),
  );
}

export function deleteOperation(request: DeleteRangeRequest): DeleteOperation {
  requireKey(request.key);
  return requests.deleteOperation(request);
}

/**
 * Translates a TxnRequest that may have at most `operationsMax` operations. A nested transaction's limit is its
 * parent's limit minus the parent's own operations [E10].
 */
export function txnOperation(
  request: TxnRequest,
  operationsMax: number,
  leaseIds: LeaseIdGenerator = sharedLeaseIds(),
): TxnOperation {
  const operations = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (operations > operationsMax) throw new InvalidRequestError(etcdFailure('TooManyOps'));
  for (const { key } of request.compare) requireKey(key);

  const left = operationsMax - operations;
  return {
    kind: 'txn',
    compares: request.compare.map(compareOf),
    success: request.success.map((operation) => operationOf(operation, left, leaseIds)),
    failure: request.failure.map((operation) => operationOf(operation, left, leaseIds)),
    ...(request.useReserve && { useReserve: true }),
  };
}

function operationOf(operation: RequestOp, operationsMax: number, leaseIds: LeaseIdGenerator): Operation {
  if (operation.requestRange !== undefined) return rangeOperation(operation.requestRange);
  if (operation.requestPut !== undefined) return putOperation(operation.requestPut, leaseIds);
  if (operation.requestDeleteRange !== undefined) return deleteOperation(operation.requestDeleteRange);
  if (operation.requestTxn !== undefined) return txnOperation(operation.requestTxn, operationsMax, leaseIds);
  // etcd reports "key not found" for an empty operation. Return the same misleading error.
  throw new InvalidRequestError(etcdFailure('KeyNotFound'));
}

const COMPARE_TARGETS: ReadonlySet<CompareMessage['target']> = new Set(['VERSION', 'CREATE', 'MOD', 'VALUE', 'LEASE']);

function compareOf(message: CompareMessage): Compare {
  const compare = requests.compareOf(message);
  if (requests.COMPARE_RESULTS[message.result] === undefined) return unknownResult(compare, message.target === 'VALUE');
  return COMPARE_TARGETS.has(message.target) ? compare : unknownTarget(compare);
}

/**
 * Translates a comparison whose operator is unknown. etcd evaluates the comparison as true, unless it compares the
 * value of a missing key.
 *
 * A version comparison gives the same result: `version > -1` is always true, and `version > 0` is true only if the key
 * exists.
 */
function unknownResult({ key, rangeEnd }: Compare, comparesValue: boolean): Compare {
  return { key, rangeEnd, target: 'version', result: 'greater', operand: comparesValue ? 0 : -1 };
}

/**
 * Translates a comparison whose target field is unknown. etcd treats the two sides as equal, so only the operator
 * `equal` yields true.
 *
 * The fixed result is expressed as a version comparison: `version > -1` is always true, and `version < -1` is always
 * false.
 */
function unknownTarget({ key, result }: Compare): Compare {
  return { key, rangeEnd: undefined, target: 'version', result: result === 'equal' ? 'greater' : 'less', operand: -1 };
}

function requireKey(key: Uint8Array): void {
  if (key.length === 0) throw new InvalidRequestError(etcdFailure('EmptyKey'));
}

export function keyValueMessage(stored: KeyValue): KeyValueMessage {
  return {
    key: keyBytes(stored.key),
    createRevision: stored.createRevision,
    modRevision: stored.modRevision,
    version: stored.version,
    value: stored.value,
    lease: stored.lease,
  };
}

export function rangeMessage(response: StoreRangeResponse, header?: ResponseHeader): RangeResponse {
  return {
    header,
    kvs: response.keyValues.map(keyValueMessage),
    more: response.more,
    count: response.count,
  };
}

const EMPTY_BYTES = new Uint8Array(0);

export function putMessage(response: StorePutResponse, header?: ResponseHeader): PutResponse {
  const { previous, value = EMPTY_BYTES } = response;
  return { header, prevKv: previous && keyValueMessage(previous), value };
}

export function deleteMessage(response: DeleteResponse, header?: ResponseHeader): DeleteRangeResponse {
  return { header, deleted: response.deleted, prevKvs: response.previous.map(keyValueMessage) };
}

export function txnMessage(response: StoreTxnResponse, header?: ResponseHeader): TxnResponse {
  return {
    header,
    succeeded: response.succeeded,
    responses: response.responses.map(responseOp),
  };
}

/** Converts one of a transaction's nested responses. As in etcd, its header contains only the revision [E13]. */
export function responseOp(response: Response): ResponseOp {
  const { kind } = response;
  if (kind !== 'range' && kind !== 'put' && kind !== 'delete' && kind !== 'txn') {
    throw new Error(`unexpected response kind in a transaction: ${kind}`);
  }
  const header = { clusterId: 0n, memberId: 0n, revision: response.revision, raftTerm: 0 };
  return {
    responseRange: kind === 'range' ? rangeMessage(response, header) : undefined,
    responsePut: kind === 'put' ? putMessage(response, header) : undefined,
    responseDeleteRange: kind === 'delete' ? deleteMessage(response, header) : undefined,
    responseTxn: kind === 'txn' ? txnMessage(response, header) : undefined,
  };
}

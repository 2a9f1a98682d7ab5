/**
 * Limits the number of messages and fields in a decoded request, for both transports. The limits apply before
 * authentication.
 */
import { type Codec, type DecodeLimits, GRPC_CODES, TxnRequest } from '@quorate/proto';
import type { TooManyPartsError } from '@quorate/proto/serving';
import { etcdFailure } from '../common/errors.js';
import type { RpcFailure } from '../common/service.js';

/** The limits of every request but a transaction. JSON may nest 10,000 deep, as in etcd. */
export const PLAIN_LIMITS: DecodeLimits = { messagesMax: 20_000, fieldsMax: 20_000 };

/** Lower bound of the limit on a transaction's comparisons and operations, including nested ones. */
const TOTAL_MIN = 16_384;
/** Lists in a transaction: its comparisons and two branches. */
const LISTS = 3;
/** Each operation decodes into two messages: a RequestOp and the request inside it. */
const MESSAGES_PER_OPERATION = 2;
/** Fields of the largest operation: a range with every field set. */
const FIELDS_PER_OPERATION = 18;

/** Estimated heap bytes of one decoded list item, such as an operation. */
const ITEM_BYTES = 256;
/** A request with at most this many items is covered by the fixed cost of its call. */
const FREE_ITEMS = 16;

export class RequestDecodeLimits {
  readonly limits: DecodeLimits;
  readonly #isTxn: boolean;
  readonly #operationsMax: number;
  readonly #totalMax: number;

  constructor(request: Codec<unknown>, txnOperationsMax: number) {
    this.#isTxn = request.name === TxnRequest.name;
    this.#operationsMax = txnOperationsMax;
    // Allow one more list's worth of operations, for the nested transactions that the client's `once` option adds.
    this.#totalMax = Math.max(TOTAL_MIN, (LISTS + 1) * txnOperationsMax);
    this.limits = this.#isTxn
      ? { messagesMax: MESSAGES_PER_OPERATION * this.#totalMax + 1, fieldsMax: FIELDS_PER_OPERATION * this.#totalMax }
      : PLAIN_LIMITS;
  }

  /** The error for a request whose decoding has stopped at the limits. */
  failureOf({ message, width }: TooManyPartsError): RpcFailure {
    return this.#isTxn
      ? this.#tooMany(width > LISTS * this.#operationsMax)
      : { code: GRPC_CODES.INVALID_ARGUMENT, refusal: 'Invalid', message };
  }

  /**
   * Returns the bytes that a decoded request takes beyond its encoding, or the error if it has too many operations in
   * all.
   */
  estimateHeapBytes(request: unknown): number | RpcFailure {
    const items = this.#isTxn ? operationsIn(request as TxnRequest) : itemsIn(request as object);
    if (items <= FREE_ITEMS) return 0;
    if (!this.#isTxn || items <= this.#totalMax) return items * ITEM_BYTES;
    return this.#tooMany(etcdOperationCount(request as TxnRequest) > this.#operationsMax);
  }

  /** Clients recognize etcd's error by its exact text, so a request that etcd refuses gets that text. */
  #tooMany(isRefusedByEtcd: boolean): RpcFailure {
    const failure = etcdFailure('TooManyOps');
    if (isRefusedByEtcd) return failure;
    const allowed = `${this.#totalMax} comparisons and operations, including those in nested transactions`;
    return { ...failure, message: `${failure.message}; allowed: ${allowed}` };
  }
}

function operationsIn({ compare, success, failure }: TxnRequest): number {
  let count = compare.length + success.length + failure.length;
  for (const { requestTxn } of success) if (requestTxn !== undefined) count += operationsIn(requestTxn);
  for (const { requestTxn } of failure) if (requestTxn !== undefined) count += operationsIn(requestTxn);
  return count;
}

/** The size of a transaction as etcd counts it [E10]. */
function etcdOperationCount({ compare, success, failure }: TxnRequest): number {
  let nested = 0;
  for (const { requestTxn } of [...success, ...failure]) {
    if (requestTxn !== undefined) nested = Math.max(nested, etcdOperationCount(requestTxn));
  }
  return Math.max(compare.length, success.length, failure.length) + nested;
}

/** Apart from transactions, the only list in a call's request is that of a member's URLs. */
function itemsIn({ peerURLs }: { readonly peerURLs?: readonly string[] }): number {
  return peerURLs?.length ?? 0;
}

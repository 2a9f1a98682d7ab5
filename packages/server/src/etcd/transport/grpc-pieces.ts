/**
 * Lays out the protobuf encoding of a response whose key-values are still to be read, once their encoded size is known.
 */

import { varintBytes, writeVarint } from '@quorate/common/integers';
import {
  DeleteRangeResponse,
  type MessageInit,
  RangeResponse,
  type ResponseHeader,
  TxnResponse,
  Writer,
} from '@quorate/proto';
import { hasPostponedReads, type RangeWalk, type Response } from '@quorate/state-machine';
import { type ListResponse, REFERENCED_BYTES_MIN } from '../common/service.js';
import { responseOp } from '../common/translate.js';
import { KVS, PREV_KVS } from './key-value-writer.js';

/**
 * Either fields that are already encoded, or a range iterator whose results will take `length` bytes in the field with
 * the given tag.
 */
export type Piece = Uint8Array | { readonly walk: RangeWalk; readonly tag: number; readonly length: number };

/** Tags of TxnResponse.responses and of the fields of ResponseOp. */
const RESPONSES = 0x1a;
const NESTED_TAGS = { range: 0x0a, delete: 0x1a, txn: 0x22 } as const;
type Nested = Extract<Response, { readonly kind: keyof typeof NESTED_TAGS }>;

/**
 * Splits the response into pieces, in sending order. All range iterators must be done, and `resultBytes` must hold the
 * size of their results.
 */
export function piecesOf(list: ListResponse, resultBytes: ReadonlyMap<RangeWalk, number>): Piece[] {
  const { walks } = list;
  const split = (response: Response, header: MessageInit<ResponseHeader>): Piece[] => {
    if (response.kind === 'txn') {
      return [TxnResponse.encode({ header, succeeded: response.succeeded }), ...response.responses.flatMap(nested)];
    }

    const walk = walks.get(response) as RangeWalk;
    const length = resultBytes.get(walk) ?? 0;
    if (response.kind === 'delete') {
      return [DeleteRangeResponse.encode({ header, deleted: response.deleted }), { walk, tag: PREV_KVS, length }];
    }
    const tail = RangeResponse.encode({ more: walk.more, count: walk.count });
    return [RangeResponse.encode({ header }), { walk, tag: KVS, length }, tail];
  };

  const nested = (response: Response): Piece[] => {
    if (!hasPostponedReads(response, walks)) return encodeNested(response);
    const { kind, revision } = response as Nested;
    // As in etcd, the headers of a transaction's nested responses contain only the revision [E13].
    return withTagAndLength(RESPONSES, withTagAndLength(NESTED_TAGS[kind], split(response, { revision })));
  };

  return split(list.response, list.header);
}

/**
 * Encodes a complete nested response. Large values are not copied, because a transaction can read one value thousands
 * of times.
 */
function encodeNested(response: Response): Piece[] {
  const writer = new Writer(undefined, REFERENCED_BYTES_MIN);
  TxnResponse.encodeInto(writer, { responses: [responseOp(response)] });
  return [...writer.takeParts()];
}

export function lengthOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

/** Puts a tag and a length before the pieces of a nested message. */
function withTagAndLength(tag: number, pieces: readonly Piece[]): Piece[] {
  const length = lengthOf(pieces);
  const head = new Uint8Array(1 + varintBytes(length));
  head[0] = tag;
  writeVarint(head, 1, length);
  return [head, ...pieces];
}

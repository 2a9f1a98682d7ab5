/**
 * Sends a response with many key-values as JSON. The key-values are encoded slice by slice, at the pace of the client.
 * Two example responses:
 *
 *     {"header":{...},"kvs":[{...},{...}],"more":true,"count":"2"}
 *     {"header":{...},"succeeded":true,"responses":[{"response_range":{"header":{...},"kvs":[...],"count":"2"}}]}
 */
import type { ServerResponse } from 'node:http';
import { slicedWork } from '@quorate/member/serving';
import { DeleteRangeResponse, type MessageInit, RangeResponse, type ResponseHeader, TxnResponse } from '@quorate/proto';
import type { JsonPart } from '@quorate/proto/serving';
import { hasPostponedReads, nextSlice, type RangeWalk, type Response } from '@quorate/state-machine';
import type { ListResponse } from '../common/service.js';
import { keyValueMessage, responseOp } from '../common/translate.js';
import type { JsonSender } from './json-sender.js';

type KeyValues = RangeResponse['kvs'];

/** Key-values that are still to be read, and the field that they go into. */
interface Results {
  readonly walk: RangeWalk;
  readonly field: 'kvs' | 'prev_kvs';
}

type Piece = readonly JsonPart[] | Results;

const NESTED_FIELDS = { range: 'response_range', delete: 'response_delete_range', txn: 'response_txn' } as const;
type Nested = Extract<Response, { readonly kind: keyof typeof NESTED_FIELDS }>;

/**
 * Streams a response. For a Range call, `first` holds the first slice of results. The `ended` callback runs once, when
 * the whole response is queued or the client disconnects.
 */
export function sendJsonList(
  list: ListResponse,
  first: KeyValues,
  outgoing: ServerResponse,
  sender: JsonSender,
  ended: (isComplete: boolean) => void,
): void {
  const pieces = piecesOf(list.response, list.header, list);

  let hasResults = false;
  const sendResults = (kvs: KeyValues, field: Results['field']): void => {
    if (kvs.length === 0) return;
    // Omit the closing bracket, so that the next slice can append to the array.
    sender.send([text(hasResults ? ',' : `,"${field}":[`), ...cut(fieldsOf({ kvs }), '"kvs":['.length, 1)]);
    hasResults = true;
  };
  const endResults = ({ walk: { more, count }, field }: Results): void => {
    const last = field === 'kvs' ? fieldsOf({ more, count }) : [];
    sender.send([text(`${hasResults ? ']' : ''}${last.length > 0 ? ',' : ''}`), ...last]);
    hasResults = false;
  };

  const end = (isComplete: boolean): false => {
    list.release();
    ended(isComplete);
    return false;
  };

  const connection = outgoing.socket;
  let isPaused = false;
  const next = (): boolean => {
    if (list.failure() !== undefined) outgoing.destroy();
    if (outgoing.destroyed) return end(false);
    if (sender.isFull) {
      isPaused = true;
      return false;
    }

    const [piece] = pieces;
    if (piece === undefined) {
      sender.end();
      return end(true);
    }

    if ('walk' in piece) {
      sendResults(nextSlice(piece.walk).map(keyValueMessage), piece.field);
      if (!piece.walk.isDone) return true;
      endResults(piece);
    } else {
      sender.send(piece);
    }
    pieces.shift();
    return true;
  };

  const resume = (): void => {
    if (!isPaused) return;
    isPaused = false;
    slicedWork.add(next, connection);
  };
  sender.onDrain(resume);
  outgoing.once('close', resume);

  sender.send(pieces.shift() as readonly JsonPart[]);
  sendResults(first, 'kvs');
  slicedWork.add(next, connection);
}

/** Splits a response that lacks key-values into pieces, in sending order. The first piece is text. */
function piecesOf(response: Response, header: MessageInit<ResponseHeader>, list: ListResponse): Piece[] {
  const walk = list.walks.get(response) as RangeWalk;
  if (response.kind === 'delete') {
    const head = DeleteRangeResponse.toJsonParts({ header, deleted: response.deleted });
    return [cut(head, 0, 1), { walk, field: 'prev_kvs' }, [text('}')]];
  }
  if (response.kind !== 'txn') return [[text('{'), ...fieldsOf({ header })], { walk, field: 'kvs' }, [text('}')]];

  const nested = response.responses.flatMap((one, index): Piece[] => {
    const comma = index > 0 ? ',' : '';
    if (!hasPostponedReads(one, list.walks)) {
      const whole = cut(TxnResponse.toJsonParts({ responses: [responseOp(one)] }), '{"responses":['.length, 2);
      return [index > 0 ? [text(comma), ...whole] : whole];
    }
    const { kind, revision } = one as Nested;
    // As in etcd, the headers of a transaction's nested responses contain only the revision [E13].
    return [[text(`${comma}{"${NESTED_FIELDS[kind]}":`)], ...piecesOf(one, { revision }, list), [text('}')]];
  });

  const head = cut(TxnResponse.toJsonParts({ header, succeeded: response.succeeded }), 0, 1);
  return [[...head, text(',"responses":[')], ...nested, [text(']}')]];
}

/** Encodes the message as JSON without the enclosing braces. */
function fieldsOf(message: MessageInit<RangeResponse>): readonly JsonPart[] {
  return cut(RangeResponse.toJsonParts(message), 1, 1);
}

/**
 * Removes `first` bytes from the start of the JSON and `last` bytes from its end. The first and last elements of
 * `parts` must be text.
 */
function cut(parts: readonly JsonPart[], first: number, last: number): readonly JsonPart[] {
  const end = parts.length - 1;
  return parts
    .map((part, index) => {
      const from = index === 0 ? first : 0;
      const to = part.bytes.length - (index === end ? last : 0);
      return from === 0 && to === part.bytes.length ? part : { ...part, bytes: part.bytes.subarray(from, to) };
    })
    .filter(({ bytes }) => bytes.length > 0);
}

function text(content: string): JsonPart {
  return { bytes: Buffer.from(content), isBase64: false };
}

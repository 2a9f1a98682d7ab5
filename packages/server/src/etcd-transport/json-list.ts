/**
 * Sends large range results as JSON. The results are encoded slice by slice, at the pace of the client. Two example responses:
 *
 *     {"header":{...},"kvs":[{...},{...}],"more":true,"count":"2"}
 *     {"header":{...},"succeeded":true,"responses":[{"response_range":{"header":{...},"kvs":[...],"count":"2"}}]}
 */
import type { ServerResponse } from 'node:http';
import { type JsonPart, type MessageInit, RangeResponse, TxnResponse } from '@quorate/proto';
import { nextSlice, type RangeWalk, slicedWork } from '@quorate/replica/internal';
import type { List } from '../etcd/service.js';
import { keyValueMessage } from '../etcd/translate.js';
import type { JsonSender } from './json-sender.js';

type KeyValues = RangeResponse['kvs'];

/**
 * Streams a range response. `first` holds the first slice of results. The `ended` callback runs once, when the whole response is queued or
 * the client disconnects.
 */
export function sendJsonList(
  { header, walks, succeeded, ended: releaseMemory }: List,
  first: KeyValues,
  outgoing: ServerResponse,
  sender: JsonSender,
  ended: (isWhole: boolean) => void,
): void {
  const isTransaction = succeeded !== undefined;
  let index = 0;
  let hasResults = false;
  const sendResults = (kvs: KeyValues): void => {
    if (kvs.length === 0) return;
    // Omit the closing bracket, so that the next slice can append to the array.
    sender.send([text(hasResults ? ',' : ',"kvs":['), ...cut(fieldsOf({ kvs }), '"kvs":['.length, 1)]);
    hasResults = true;
  };
  const beginRange = (): void => {
    if (!isTransaction) return;
    // As in etcd, the headers of a transaction's nested responses contain only the revision [E13].
    const own = fieldsOf({ header: { revision: header.revision } });
    sender.send([text(`${index > 0 ? ',' : ''}{"response_range":{`), ...own]);
  };
  const endRange = ({ more, count }: RangeWalk): void => {
    const last = fieldsOf({ more, count });
    sender.send([text(`${hasResults ? ']' : ''}${last.length > 0 ? ',' : ''}`), ...last]);
    if (isTransaction) sender.send([text('}}')]);
    hasResults = false;
  };
  const end = (isWhole: boolean): false => {
    for (const walk of walks) walk.release();
    releaseMemory();
    ended(isWhole);
    return false;
  };
  const connection = outgoing.socket;
  let isPaused = false;
  const next = (): boolean => {
    if (walks.some(({ isGivenUp }) => isGivenUp)) outgoing.destroy();
    if (outgoing.destroyed) return end(false);
    if (sender.isFull) {
      isPaused = true;
      return false;
    }
    const walk = walks[index];
    if (walk === undefined) {
      sender.send([text(isTransaction ? ']}' : '}')]);
      sender.end();
      return end(true);
    }
    sendResults(nextSlice(walk).map(keyValueMessage));
    if (walk.isDone) {
      endRange(walk);
      index += 1;
      if (index < walks.length) beginRange();
    }
    return true;
  };
  const goOn = (): void => {
    if (!isPaused) return;
    isPaused = false;
    slicedWork.add(next, connection);
  };
  sender.onDrain(goOn);
  outgoing.once('close', goOn);
  if (isTransaction)
    sender.send([text('{'), ...cut(TxnResponse.toJsonParts({ header, succeeded }), 1, 1), text(',"responses":[')]);
  else sender.send([text('{'), ...fieldsOf({ header })]);
  beginRange();
  sendResults(first);
  slicedWork.add(next, connection);
}

/** Encodes the message as JSON without the enclosing braces. */
function fieldsOf(message: MessageInit<RangeResponse>): readonly JsonPart[] {
  return cut(RangeResponse.toJsonParts(message), 1, 1);
}

/** Removes `first` bytes from the start of the JSON and `last` bytes from its end. The first and last elements of `parts` must be text. */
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

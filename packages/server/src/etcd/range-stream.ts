/**
 * A range in parts, all as of one revision. Header, count and `more` come with the last part, as etcd's clients expect. Each part is read
 * when the client has room for it, so neither large ranges nor slow clients take time or memory from others.
 */
import type { RangeRequest, RangeStreamResponse, ResponseHeader } from '@quorate/proto';
import { nextSlice, type RangeWalk, slicedWork } from '@quorate/replica/internal';
import { type CallContext, type Duplex, TOO_SLOW } from './service.js';
import { keyValueMessage } from './translate.js';

/** Streams the results of `walk`, which must have been created in the current turn. */
export function streamRange(
  walk: RangeWalk,
  parts: Duplex<RangeRequest, RangeStreamResponse>,
  call: CallContext,
  header: ResponseHeader,
): void {
  let isPaused = false;
  const sendPart = (): boolean => {
    if (call.isCancelled) return false;
    if (walk.isGivenUp) {
      parts.end(TOO_SLOW);
      return false;
    }
    if (parts.isFull) {
      isPaused = true;
      return false;
    }
    const kvs = nextSlice(walk).map(keyValueMessage);
    if (walk.isDone) {
      walk.release();
      parts.send({ rangeResponse: { header, kvs, more: walk.more, count: walk.count } });
      parts.end();
      return false;
    }
    if (kvs.length > 0) parts.send({ rangeResponse: { header: undefined, kvs, more: false, count: 0 } });
    return true;
  };
  walk.keep();
  call.onCancel(() => walk.release());
  parts.onDrain(() => {
    if (!isPaused) return;
    isPaused = false;
    slicedWork.add(sendPart, call.address);
  });
  if (!slicedWork.mayBegin() || sendPart()) slicedWork.add(sendPart, call.address);
}

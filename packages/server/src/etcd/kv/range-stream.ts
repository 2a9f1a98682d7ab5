/**
 * Streams a range in chunks, all read at one revision. The last chunk carries the header, count and `more`, as etcd
 * clients expect. Chunks are read only as the client consumes them, so large ranges and slow clients do not starve
 * other calls of time or memory.
 */

import { slicedWork } from '@quorate/member/serving';
import type { RangeRequest, RangeStreamResponse, ResponseHeader } from '@quorate/proto';
import { nextSlice, type RangeWalk } from '@quorate/state-machine';
import type { CallContext, Duplex } from '../common/service.js';
import { keyValueMessage } from '../common/translate.js';
import { TOO_SLOW } from './list.js';

/**
 * Streams the results of the range iterator `walk`. Call this in the same event loop iteration that created the
 * iterator.
 */
export function streamRange(
  walk: RangeWalk,
  parts: Duplex<RangeRequest, RangeStreamResponse>,
  call: CallContext,
  header: ResponseHeader,
): void {
  let isPaused = false;
  const sendPart = (): boolean => {
    if (call.isCancelled || walk.isAborted) {
      walk.release();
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

  walk.retain();
  const resume = (): void => {
    if (!isPaused) return;
    isPaused = false;
    slicedWork.add(sendPart, call.address);
  };
  call.onCancel(() => {
    walk.release();
    resume();
  });
  parts.onDrain(resume);

  if (!slicedWork.mayBegin() || sendPart()) slicedWork.add(sendPart, call.address);
}

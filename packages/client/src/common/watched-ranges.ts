/**
 * Tracks the key ranges that a client watches. A write to a watched key goes through the watch's member, which sends
 * the event with the response. If it went directly to the leader, the response would arrive before a follower's event,
 * and a cache would miss the client's own write for longer.
 */
import type { KeyRange } from '@quorate/api';
import type { AnyMethod, MessageInit, TxnRequest } from '@quorate/proto';
import { SERVICES } from '@quorate/proto/messages/services.generated';
import { txnKeyRanges } from '@quorate/proto/txn-parts';
import { type KeySpan, overlaps, spanOf } from '@quorate/store/arguments';

const { Put, DeleteRange, Txn } = SERVICES['etcdserverpb.KV'];
const { LeaseRevoke } = SERVICES['etcdserverpb.Lease'];
/** Above this number of watches, every key counts as watched, to avoid comparing each write with every range. */
const COMPARED_RANGES_MAX = 64;

export class WatchedRanges {
  readonly #spans = new Set<KeySpan>();

  /** Adds a watched range, and returns a function that removes it. */
  add(range: KeyRange): () => void {
    const span = spanOf(range);
    this.#spans.add(span);
    return () => void this.#spans.delete(span);
  }

  mayOverlapWrite({ path }: Pick<AnyMethod, 'path'>, request: unknown): boolean {
    if (this.#spans.size === 0) return false;
    if (path === Put.path || path === DeleteRange.path) return this.#overlaps(spanOf(request as Partial<KeyRange>));
    if (path !== Txn.path) return path === LeaseRevoke.path;
    for (const part of txnKeyRanges(request as MessageInit<TxnRequest>)) {
      if (!part.isRead && this.#overlaps(spanOf(part))) return true;
    }
    return false;
  }

  #overlaps(written: KeySpan): boolean {
    if (this.#spans.size > COMPARED_RANGES_MAX) return true;
    for (const span of this.#spans) if (overlaps(span, written)) return true;
    return false;
  }
}

/**
 * The ranges that a client watches. A write to one of them goes through the watch's member, which sends the event with the response. A
 * follower learns of a commit later than the leader's client does, so a cache would lack the client's own write for longer.
 */
import type { KeyRange } from '@quorate/api';
import { overlaps, type Span, spanOf } from '@quorate/api/arguments/key-order';
import { type AnyMethod, type MessageInit, SERVICES, type TxnRequest } from '@quorate/proto';
import { partsOf } from '@quorate/proto/txn-parts';

const { Put, DeleteRange, Txn } = SERVICES['etcdserverpb.KV'];
const { LeaseRevoke } = SERVICES['etcdserverpb.Lease'];
/** With more watches, every key counts as watched, because each write would be compared with all of them. */
const COMPARED_MAX = 64;

export class OwnWatches {
  readonly #spans = new Set<Span>();

  /** Returns the function that removes the range again. */
  add(range: KeyRange): () => void {
    const span = spanOf(range);
    this.#spans.add(span);
    return () => void this.#spans.delete(span);
  }

  maySee({ path }: Pick<AnyMethod, 'path'>, request: unknown): boolean {
    if (this.#spans.size === 0) return false;
    if (this.#spans.size > COMPARED_MAX || path === LeaseRevoke.path) return true;
    if (path === Put.path || path === DeleteRange.path) return this.#overlaps(spanOf(request as Partial<KeyRange>));
    if (path !== Txn.path) return false;
    for (const part of partsOf(request as MessageInit<TxnRequest>))
      if (!part.isRead && this.#overlaps(spanOf(part))) return true;
    return false;
  }

  #overlaps(written: Span): boolean {
    for (const span of this.#spans) if (overlaps(span, written)) return true;
    return false;
  }
}

/**
 * Remembers which requests the leader has recently received from other members, and their log positions. This record
 * has two uses:
 * - The leader recognises a duplicated frame, and does not execute the write twice.
 * - A member that missed the leader's reply can ask for the request's log position instead of resending the request.
 *
 * Each time a member starts, it picks a random first request id and counts up from there (see Requests). Ids from
 * different runs of the member's process are unrelated, so the leader keeps a separate ring buffer of recent requests
 * for each run.
 */

import { assert } from '@quorate/common/assert';
import type { MemberId } from '@quorate/raft';
import { WAITING_REQUESTS_MAX } from '../common/limits.js';

/** Ring buffer size: a power of two above WAITING_REQUESTS_MAX, so that all of a member's pending requests fit. */
const SLOTS = 32_768;
/** Request ids at least this far apart are assumed to come from different runs of the sender's process. */
const IDS_PER_RUN: number = 2 ** 32;
/**
 * Number of ring buffers per sender: one for each of the most recent runs of the sender's process. Older runs need no
 * buffer, because their frames should no longer be in flight.
 */
const RUNS_TRACKED = 3;

/** Sentinel index: the request was received but not yet proposed. */
export const PENDING = 0;
/** Sentinel index: the request is not in the log and never will be. */
export const NEVER = -1;

/** Ring buffer of the requests received from one run of a member's process. */
interface RequestRing {
  /** The highest request id. */
  last: number;
  readonly ids: Float64Array;
  readonly indexes: Float64Array;
}

export class ReceivedRequests {
  /** Each sender's ring buffers, one per process run, newest first. */
  readonly #senders = new Map<MemberId, RequestRing[]>();

  /** Registers a request. Returns false if the request is a duplicate, or too old to be tracked in the ring buffer. */
  register(from: MemberId, requestId: number): boolean {
    const ring = this.#findOrCreateRing(from, requestId);
    const { ids, indexes } = ring;
    const slot = requestId % SLOTS;
    if ((ids[slot] as number) >= requestId) return false;
    ids[slot] = requestId;
    indexes[slot] = PENDING;
    ring.last = Math.max(ring.last, requestId);
    return true;
  }

  /** Records a request's log index. The sentinel NEVER means that the request will not enter the log. */
  record(from: MemberId, requestId: number, index: number): void {
    const ring = this.#findRing(from, requestId);
    const slot = requestId % SLOTS;
    if (ring?.ids[slot] === requestId) ring.indexes[slot] = index;
  }

  /**
   * Looks up a forwarded request and makes its status final. Returns:
   * - its log index, if it was proposed;
   * - PENDING, if it has arrived but is not proposed yet;
   * - NEVER, if it was refused or has not arrived;
   * - undefined, if it is too old to be tracked.
   *
   * The result NEVER is final: it is recorded, so that the request is dropped if it arrives later.
   */
  find(from: MemberId, requestId: number): number | undefined {
    const { ids, indexes } = this.#findOrCreateRing(from, requestId);
    const slot = requestId % SLOTS;
    if ((ids[slot] as number) > requestId) return undefined;
    if (this.register(from, requestId)) indexes[slot] = NEVER;
    return indexes[slot];
  }

  /** Forgets removed members. */
  forgetAllBut(members: ReadonlySet<MemberId>): void {
    for (const from of this.#senders.keys()) if (!members.has(from)) this.#senders.delete(from);
  }

  #findRing(from: MemberId, requestId: number): RequestRing | undefined {
    return this.#senders.get(from)?.find(({ last }) => Math.abs(last - requestId) < IDS_PER_RUN);
  }

  #findOrCreateRing(from: MemberId, requestId: number): RequestRing {
    const known = this.#findRing(from, requestId);
    if (known !== undefined) return known;
    const ring = { last: requestId, ids: new Float64Array(SLOTS), indexes: new Float64Array(SLOTS) };
    this.#senders.set(from, [ring, ...(this.#senders.get(from) ?? [])].slice(0, RUNS_TRACKED));
    return ring;
  }
}

assert(
  SLOTS > WAITING_REQUESTS_MAX,
  () => 'a sender must not have more requests in flight than the receiver remembers',
);

/**
 * Decides when the main thread may write to the log itself instead of using the thread pool (docs/decisions/0004).
 *
 * Such a write saves two thread switches, but blocks all other work. It is allowed in two situations:
 *
 * - The member is nearly idle, and its disk is very fast.
 * - The member is a follower that only replicates the log, and its disk is fairly fast. This needs the mode `follower`.
 */
import type { DiskWaiting } from '../adapters/file-disk.js';
import type { Clock } from '../seams/index.js';

/** A nearly idle member waits for the disk while the average write takes less than this many milliseconds. */
const CALM_WRITE_MS = 0.4;
/** The same limit for a follower that only replicates. It can be higher, because no request is waiting for this member. */
const FOLLOWER_WRITE_MS = 2;
/** A follower counts as only replicating after this many milliseconds without a request. */
const UNASKED_MS = 1_000;
/**
 * The member counts as busy if it has served more than this many serializable reads since the last log write. Serializable reads need their
 * own limit because they bypass the replica's loop, which measures all other load.
 */
const READS_BESIDE_WRITE_MAX = 4;

/** The member's current load. */
export interface Load {
  readonly isCalm: boolean;
  readonly isFollower: boolean;
  readonly serializableReads: number;
  /** Total number of other requests: writes, linearizable reads, and the leader's requests to confirm its reads. */
  readonly requests: number;
}

export interface DiskWaitsOwner {
  readonly clock: Clock;
  load(): Load;
  waited(milliseconds: number): void;
}

export class DiskWaits implements DiskWaiting {
  readonly #mode: 'brief' | 'follower';
  readonly #owner: DiskWaitsOwner;
  #serializableReads = 0;
  #requests = 0;
  /** The last time at which a write found that a request had arrived. */
  #askedMs: number = Number.NEGATIVE_INFINITY;

  constructor(mode: 'brief' | 'follower', owner: DiskWaitsOwner) {
    this.#mode = mode;
    this.#owner = owner;
  }

  averageMsMax(): number {
    const { isCalm, isFollower, serializableReads, requests } = this.#owner.load();
    const newReads = serializableReads - this.#serializableReads;
    const wasAsked = newReads > 0 || requests > this.#requests;
    this.#serializableReads = serializableReads;
    this.#requests = requests;
    if (this.#mode === 'follower' && isFollower) {
      const nowMs = this.#owner.clock.nowMs();
      if (wasAsked) this.#askedMs = nowMs;
      if (nowMs - this.#askedMs >= UNASKED_MS) return FOLLOWER_WRITE_MS;
    }
    return isCalm && newReads <= READS_BESIDE_WRITE_MAX ? CALM_WRITE_MS : 0;
  }

  waited(milliseconds: number): void {
    this.#owner.waited(milliseconds);
  }
}

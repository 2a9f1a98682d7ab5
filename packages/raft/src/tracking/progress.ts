/**
 * The leader's knowledge of one member's log, which decides what to send next (Raft thesis 10.2.1). The states are
 * those of etcd-io/raft.
 *
 *     1 ........ match ........ next ........ last
 *     acknowledged | in flight    | not yet sent
 *
 *                    rejected, unreachable
 *               +--------------------------------+
 *               v                                |
 *           +-------+   first acceptance   +-----------+
 *     ----> | probe | -------------------> | replicate |
 *           +-------+                      +-----------+
 *             ^   |  entries needed are       |     ^
 *             |   |  compacted away           |     | accepted at or after the leader's first index
 *      sent / |   v                           v     |
 *      failed |  +-------------------------------+  |
 *             +- |           snapshot            | -+
 *                +-------------------------------+
 *
 * - `probe`: the position where the logs agree is unknown. One append is sent at a time, the next one after a response.
 *   A large probe is repeated without its entries.
 * - `replicate`: appends are pipelined within the in-flight window, and `next` is ahead of `match`.
 * - `snapshot`: no append is sent until the snapshot has arrived or failed.
 *
 * If `match` were too high, the leader could commit entries without a quorum. So the caller must drop acknowledgements
 * from other terms or beyond the leader's last index [B21]. A delayed rejection never moves `next` back to `match` or
 * below [B22] [B57].
 */
import { assert } from '@quorate/common/assert';
import { Inflights } from './inflights.js';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export interface ProgressOptions {
  /** Index of the next entry to send; greater than `match`. */
  readonly next: number;
  /** Highest index that the member is known to have; 0 if unknown. */
  readonly match: number;
  readonly learner: boolean;
  /** The current tick; default 0. */
  readonly nowTick?: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}

/**
 * A probe of up to this size fits one packet, as an empty one does. Repeating its entries saves a round trip after a
 * loss.
 */
const SMALL_PROBE_BYTES = 1_280;

/** Names of the states in etcd-io/raft. */
const STATE_NAMES: Readonly<Record<ProgressState, string>> = {
  probe: 'StateProbe',
  replicate: 'StateReplicate',
  snapshot: 'StateSnapshot',
};

export class Progress {
  /** Highest index that is known to be durable at the member. */
  match: number;
  /**
   * Index of the next entry to send. In the `replicate` state, all entries between the match index and this index are
   * in flight. Invariant: 0 <= match < next.
   */
  next: number;
  state: ProgressState = 'probe';
  /** The last index of the snapshot in flight, or 0 outside the `snapshot` state. Invariant: pendingSnapshot < next. */
  pendingSnapshot = 0;
  /**
   * True if the member has sent a message since the leader last cleared this flag, which happens once per election
   * timeout.
   *
   * A newly added member starts with true, because it has had no time to respond. After an election, all followers
   * start with false.
   */
  recentlyActive = true;
  /** Tick of the member's last message. Initially the tick at which this Progress was created. */
  heardTick: number;
  /** The value that `recentlyActive` had just before the leader last cleared it. */
  activeBefore = false;
  /**
   * True while sending is paused, because a probe is unanswered or the in-flight window is full. Any response ends the
   * pause, even a heartbeat response. So lost messages cannot stall replication forever.
   */
  probeSent = false;
  /**
   * True if an unanswered probe has exceeded SMALL_PROBE_BYTES. Its entries may still be crossing a slow link, or being
   * synced.
   */
  hasLargeProbe = false;
  learner: boolean;
  /** Append messages in flight. Invariant: empty outside `replicate`. */
  readonly inflights: Inflights;
  /**
   * The commit index last sent to the member, used to avoid sending the same index twice.
   *
   * The value can go down in two cases:
   * - An append was rejected or probably lost.
   * - A heartbeat carried a lower index. Heartbeats cap the commit index at the member's match index.
   */
  #commitSent = 0;

  /**
   * True if the member has sent a message within the last two election timeouts. Unlike `recentlyActive`, this value
   * does not drop to false each time the leader starts a new election timeout.
   */
  get isActive(): boolean {
    return this.recentlyActive || this.activeBefore;
  }

  constructor(options: ProgressOptions) {
    this.match = options.match;
    this.next = options.next;
    this.learner = options.learner;
    this.heardTick = options.nowTick ?? 0;
    this.inflights = new Inflights(options.inflightMessagesMax, options.inflightBytesMax);
    this.#check();
  }

  /**
   * Switches to the `probe` state. Probing starts after the match index, or after the snapshot in flight if that is
   * further ahead.
   *
   * If sending the snapshot failed, clear pendingSnapshot before this call.
   */
  becomeProbe(): void {
    const snapshot = this.pendingSnapshot;
    this.#reset('probe');
    this.next = Math.max(this.match, snapshot) + 1;
    this.#commitSent = Math.min(this.#commitSent, this.next - 1);
    this.#check();
  }

  /** Switches to the `replicate` state, which pipelines entries starting after `match`. */
  becomeReplicate(): void {
    this.#reset('replicate');
    this.next = this.match + 1;
    this.#check();
  }

  /** Switches to the `snapshot` state for a snapshot at `index`. No entries are sent in this state. */
  becomeSnapshot(index: number): void {
    assert(
      index > this.match,
      () => `unnecessary snapshot at index ${index}: the member's match index is ${this.match}`,
    );
    this.#reset('snapshot');
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.#commitSent = index;
    this.#check();
  }

  /**
   * Records that the member has stored everything up to `index`. Returns false for a stale acknowledgement.
   *
   * The caller must free the acknowledged in-flight messages (inflights.freeUpTo) and update the replication state.
   */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.probeSent = false;
    this.#check();
    return true;
  }

  /**
   * Handles the rejection of an append. `rejected` is the append's previousIndex, and `hint` is the highest index at
   * which the logs may match.
   *
   * If the rejection is stale, returns false and does nothing. Otherwise lowers the next index, but keeps it above the
   * match index.
   *
   * After a true result, the caller must resend the entries. In the `replicate` state, the caller must call
   * becomeProbe() first.
   */
  maybeDecrementTo(rejected: number, hint: number): boolean {
    if (this.state === 'replicate') {
      // A rejection at or below `match` is stale: messages can be delayed or duplicated.
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else if (this.state === 'probe') {
      // Only one probe is in flight at a time, so a rejection of any other index is stale.
      if (rejected !== this.next - 1) return false;
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
      this.probeSent = false;
      this.hasLargeProbe = false;
    } else {
      // A snapshot is in flight. The rejection concerns an append sent before that snapshot, so ignore it.
      return false;
    }

    // A follower ignores the commit index in an append that it rejects, so the commit index must be sent again.
    this.#commitSent = Math.min(this.#commitSent, this.next - 1);
    this.#check();
    return true;
  }

  /**
   * Records that an append was sent, starting at the follower's next index. `count` is the number of entries and
   * `bytes` is their size.
   *
   * An append may be empty, to probe the log or to carry the commit index. While the in-flight window is full, appends
   * must be empty. In the `snapshot` state, no append is allowed.
   */
  sentEntries(count: number, bytes: number): void {
    assert(this.state !== 'snapshot', () => 'append sent while a snapshot is under way');
    if (this.state === 'probe') {
      // Every append in this state is a probe, even an empty one. The next index advances only when the response
      // arrives.
      this.probeSent = true;
      this.hasLargeProbe ||= bytes > SMALL_PROBE_BYTES;
      return;
    }

    if (count > 0) {
      this.next += count;
      this.inflights.add(this.next - 1, bytes);
    }
    // If the in-flight window is full, pause sending until the follower's next response, even if this append was empty.
    this.probeSent = this.inflights.full();
    this.#check();
  }

  /**
   * True if no append may be sent to the member now.
   *
   * A heartbeat response ends a pause caused by a full in-flight window, but only for one empty append.
   */
  isPaused(): boolean {
    return this.state === 'snapshot' || this.probeSent;
  }

  /** Records the commit index that was just sent to the member. */
  sentCommit(commit: number): void {
    this.#commitSent = commit;
  }

  /** True if sending `commit` could advance the member's commit index. Used to avoid redundant empty appends. */
  canBumpCommit(commit: number): boolean {
    return commit > this.#commitSent && this.#commitSent < this.next - 1;
  }

  /** Formats the progress as etcd-io/raft does, such as "StateReplicate match=4 next=9 learner inflight=2". */
  describe(): string {
    const parts = [STATE_NAMES[this.state], `match=${this.match}`, `next=${this.next}`];
    if (this.learner) parts.push('learner');
    if (this.isPaused()) parts.push('paused');
    if (this.pendingSnapshot > 0) parts.push(`pendingSnap=${this.pendingSnapshot}`);
    if (!this.recentlyActive) parts.push('inactive');
    if (this.inflights.count > 0) {
      parts.push(`inflight=${this.inflights.count}${this.inflights.full() ? '[full]' : ''}`);
    }
    return parts.join(' ');
  }

  #reset(state: ProgressState): void {
    this.state = state;
    this.hasLargeProbe = false;
    this.probeSent = false;
    this.pendingSnapshot = 0;
    this.inflights.reset();
  }

  #check(): void {
    const { match, next, state } = this;
    assert(
      Number.isSafeInteger(match) && Number.isSafeInteger(next),
      () => `${this.describe()}: match and next must be safe integers`,
    );
    assert(match >= 0 && match < next, () => `${this.describe()}: match must be below next`);
    assert(
      state === 'snapshot' ? this.pendingSnapshot > 0 && this.pendingSnapshot < next : this.pendingSnapshot === 0,
      () => `${this.describe()}: pending snapshot does not fit the state`,
    );
    assert(
      state === 'replicate' || this.inflights.count === 0,
      () => `${this.describe()}: messages can only be in flight in the replicate state`,
    );
  }
}

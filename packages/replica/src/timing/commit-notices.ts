/**
 * Commit notices: appends without entries, which carry only a newer commit index to a follower.
 *
 * Under load, and in a series of lone writes, the leader delays a notice briefly, because its next append would carry
 * the commit index anyway. A follower then handles one message per replication round instead of two
 * (docs/internals/decisions/commit-notices.md). The delay only affects watchers and serializable reads at the
 * follower. Before the leader responds to a follower's read index request or forwarded request, it sends that
 * follower's pending notice.
 *
 *     waiting --(next append or snapshot to that member)--> dropped
 *     waiting --(a response to that member)--> sent
 *     waiting --(a lone write is applied)--> sent
 *     waiting --(two calls of sendOld())--> sent
 *
 * Delaying or dropping a notice is safe, because Raft tolerates late and lost messages. A notice is harmless even if
 * the term has changed by the time it is sent. The entries that it reports as committed stay committed, and a follower
 * in the newer term rejects the message.
 */
import type { AppendMessage, MemberId } from '@quorate/raft';

/** Number of lone writes that make a series, and that each notice which has waited in vain takes off its length. */
const SERIES_WRITES = 64;
/** Maximum counted length of a series, so that a few notices which wait in vain end it. */
const SERIES_WRITES_MAX = 3 * SERIES_WRITES;
/** Longest time between two commits of a series. */
const SERIES_GAP_MS = 5;

/**
 * The pending message that tells one follower the new commit index. The object is reused, because updating a Map on
 * every write would create garbage (see NumberWindow).
 */
interface Notice {
  message: AppendMessage | undefined;
  isOld: boolean;
}

export class CommitNotices {
  readonly #notices = new Map<MemberId, Notice>();
  readonly #send: (message: AppendMessage) => void;
  #seriesWrites = 0;
  #committedMs = 0;

  constructor(send: (message: AppendMessage) => void) {
    this.#send = send;
  }

  get hasWaiting(): boolean {
    for (const { message } of this.#notices.values()) if (message !== undefined) return true;
    return false;
  }

  /**
   * Counts the commit of a lone write, and returns whether it belongs to a series. A writer that waits for a watcher at
   * a follower sends no next write, so its delayed notice ends the series.
   */
  continueSeries(nowMs: number): boolean {
    const isClose = nowMs - this.#committedMs <= SERIES_GAP_MS;
    this.#committedMs = nowMs;
    this.#seriesWrites = isClose ? Math.min(this.#seriesWrites + 1, SERIES_WRITES_MAX) : 0;
    return this.#seriesWrites >= SERIES_WRITES;
  }

  /**
   * Queues a commit notice (an append that carries only the commit index). It replaces any older notice for the same
   * follower.
   */
  postpone(message: AppendMessage): void {
    const notice = this.#notices.get(message.to);
    if (notice === undefined) {
      this.#notices.set(message.to, { message, isOld: false });
      return;
    }
    notice.message = message;
    notice.isOld = false;
  }

  /**
   * Drops the delayed message that would tell this follower the new commit index. Call this when another message to the
   * follower carries that index.
   */
  supersede(to: MemberId): void {
    const notice = this.#notices.get(to);
    if (notice !== undefined) notice.message = undefined;
  }

  /** Immediately sends the delayed message, if any, that tells this follower the new commit index. */
  sendTo(to: MemberId): void {
    const notice = this.#notices.get(to);
    const message = notice?.message;
    if (notice === undefined || message === undefined) return;
    notice.message = undefined;
    this.#send(message);
  }

  sendWaiting(): void {
    for (const to of this.#notices.keys()) this.sendTo(to);
  }

  /**
   * Sends the delayed commit index updates that were already waiting at the previous call. Returns true if newer
   * updates are still waiting.
   */
  sendOld(): boolean {
    let hasWaitedInVain = false;
    for (const [to, notice] of this.#notices) {
      hasWaitedInVain ||= notice.isOld && notice.message !== undefined;
      if (notice.isOld) this.sendTo(to);
      notice.isOld = true;
    }
    if (hasWaitedInVain) this.#seriesWrites = Math.max(0, this.#seriesWrites - SERIES_WRITES);
    return this.hasWaiting;
  }

  /**
   * Sends all delayed commit index updates to the followers when leadership ends. Also clears the per-member state,
   * because the membership may change.
   */
  sendAll(): void {
    this.sendWaiting();
    this.#notices.clear();
  }
}

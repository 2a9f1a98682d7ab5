/**
 * Reduces the number of messages for linearizable reads: the leader confirms a read with only the fastest members that
 * form a quorum.
 *
 * Raft sends each round of heartbeats to all members, but needs responses only from a quorum. A heartbeat is called a
 * spare if the previous round reached its quorum without the recipient's response. The leader delays a spare briefly,
 * and drops it if the other members confirm the round in the meantime. In a cluster of three, this halves the number of
 * messages per read. The cost: when a follower stalls, one round of reads is delayed by 1 to 2 ms.
 *
 *     waiting --(two calls of sendOld(), round confirmed)--> dropped
 *     waiting --(two calls of sendOld(), round still open)--> sent
 *
 * Under light load, a leader without TLS delays no heartbeats: there is enough CPU time, and asking every follower gets
 * the earliest response. With TLS, the leader delays spares even then, because each message costs much more.
 *
 * Delaying is safe, because Raft tolerates late and lost messages. Two kinds of heartbeat are never delayed:
 * - the first heartbeat after a tick, which keeps followers from starting elections;
 * - any heartbeat that carries a new commit index.
 */
import type { HeartbeatMessage, MemberId } from '@quorate/raft';

/** The leader's progress in confirming its heartbeat rounds. */
export interface HeartbeatRounds {
  readonly confirmedRound: number;
  /** Last round that each member has acknowledged. */
  readonly acknowledged: ReadonlyMap<MemberId, number>;
}

interface Follower {
  /**
   * `tick` is the tick at which a heartbeat for a read was last issued to this follower. `commit` is the commit index
   * in the follower's last heartbeat of any kind.
   */
  tick: number;
  commit: number;
  spare: HeartbeatMessage | undefined;
  /** Round number of the heartbeat that was still postponed after the last sendOld() call; 0 if there was none. */
  oldRound: number;
}

export class SpareHeartbeats {
  readonly #followers = new Map<MemberId, Follower>();
  readonly #rounds: HeartbeatRounds;
  readonly #send: (message: HeartbeatMessage) => void;
  /** The members whose responses formed the quorum for the last confirmed round. */
  #quorum: MemberId[] = [];
  #confirmed = 0;

  constructor(rounds: HeartbeatRounds, send: (message: HeartbeatMessage) => void) {
    this.#rounds = rounds;
    this.#send = send;
  }

  /**
   * Records which members confirmed the latest heartbeat round. Call this after Raft has processed a heartbeat
   * response.
   */
  onResponse(): void {
    const { confirmedRound: confirmed, acknowledged } = this.#rounds;
    if (confirmed === this.#confirmed) return;
    this.#confirmed = confirmed;
    this.#quorum = [];
    acknowledged.forEach((round, member) => {
      if (round >= confirmed) this.#quorum.push(member);
    });
  }

  /**
   * Tries to postpone a heartbeat. Returns false if the caller must send the heartbeat now. Set `asksAll` to have every
   * follower's heartbeat sent without delay.
   */
  postpone(message: HeartbeatMessage, tick: number, asksAll: boolean): boolean {
    const { to, commit, readContext } = message;
    const follower = this.#followers.get(to);
    if (follower === undefined) {
      this.#followers.set(to, { tick, commit, spare: undefined, oldRound: 0 });
      return false;
    }

    const isNeeded = asksAll || this.#quorum.length === 0 || this.#quorum.includes(to);
    const isSpare = !isNeeded && readContext > 0 && follower.tick === tick && follower.commit === commit;

    // The first read after each tick sends heartbeats to all members, to find out which ones currently respond fastest.
    if (readContext > 0) follower.tick = tick;
    follower.commit = commit;
    // Any older postponed heartbeat can be dropped: the response to a later round also confirms earlier rounds.
    follower.spare = isSpare ? message : undefined;
    return isSpare;
  }

  /**
   * Sends the heartbeats that have been postponed since before the previous call. A heartbeat is dropped instead if its
   * round has been confirmed in the meantime. Returns true if any heartbeat is still postponed.
   */
  sendOld(): boolean {
    const { confirmedRound: confirmed } = this.#rounds;
    let isWaiting = false;
    for (const follower of this.#followers.values()) {
      const { spare } = follower;
      if (spare === undefined) continue;
      const isLate = follower.oldRound > confirmed;
      if (isLate) this.#send(spare);
      if (isLate || spare.readContext <= confirmed) follower.spare = undefined;
      else isWaiting = true;
      follower.oldRound = spare.readContext;
    }
    return isWaiting;
  }

  /**
   * Sends all postponed heartbeats and resets the per-member state. Call this when leadership or the cluster
   * configuration changes.
   */
  reset(): void {
    for (const { spare } of this.#followers.values()) if (spare !== undefined) this.#send(spare);
    this.#followers.clear();
    this.#quorum = [];
  }
}

/**
 * Stops a member gracefully: transfers leadership, then waits for pending requests to finish.
 *
 *     leader --(asks the other voters, one after the other)--> former leader --(the voters know)----> free to stop
 *       |                                                                                            ^
 *       +---------------------------(no other voter can take over)-----------------------------------+
 *
 * A voter that stalls during the handover still forwards requests to the former leader. If that member had left, the
 * voter could not learn that they had no effect. So the former leader stays until each connected voter has shown it a
 * later term.
 *
 * A stopping member refuses leadership. Otherwise members that stop at the same time would keep passing leadership to
 * each other.
 */
import { type MemberId, type Message, NO_MEMBER, type Raft } from '@quorate/raft';

export interface GracefulStopDependencies {
  readonly raft: Raft;
  readonly memberId: MemberId;
  readonly heartbeatTicks: number;
  isUnreachable(member: MemberId): boolean;
  send(message: Message): void;
  /** The other active voters, the best next leader first. */
  successors(): readonly MemberId[];
}

export class GracefulStop {
  readonly #deps: GracefulStopDependencies;
  #begun = false;
  #done: (() => void) | undefined;
  /** Voters already asked to take over leadership. Each gets one attempt, which lasts up to an election timeout. */
  readonly #triedSuccessors = new Set<MemberId>();
  #hasNoSuccessor = false;
  /** The last tick at which this member was the leader, or a voter may still have believed so. */
  #ledUntilTick = Number.NEGATIVE_INFINITY;
  /** The last tick at which this member was not the leader. */
  #followedUntilTick = Number.NEGATIVE_INFINITY;
  /** The last term that this member led while it was stopping. */
  #ledTerm = Number.POSITIVE_INFINITY;
  /** The highest term received from each voter since the shutdown began. */
  readonly #terms = new Map<MemberId, number>();
  #askedTermsTick = Number.NEGATIVE_INFINITY;

  constructor(deps: GracefulStopDependencies) {
    this.#deps = deps;
  }

  get hasBegun(): boolean {
    return this.#begun;
  }

  /** True while a graceful stop is in progress. */
  get isInProgress(): boolean {
    return this.#done !== undefined;
  }

  begin(nowTick: number, done: () => void): void {
    this.#begun = true;
    this.#done = done;
    this.tick(nowTick);
  }

  /**
   * Continues the leadership transfer of a stopping member. Call this at each tick, and whenever the member may have
   * lost leadership.
   */
  tick(nowTick: number): void {
    const { raft } = this.#deps;
    if (raft.role !== 'leader') {
      this.#followedUntilTick = nowTick;
      if (raft.term > this.#ledTerm) this.#awaitVoters(nowTick);
      return;
    }

    this.#ledUntilTick = nowTick;
    if (!this.#begun || this.#hasNoSuccessor) return;

    this.#ledTerm = raft.term;
    const { transferee } = raft;
    if (transferee !== NO_MEMBER && !this.#deps.isUnreachable(transferee)) return;

    // A new leader has no successor until a follower has had the time to acknowledge it.
    const isNew = nowTick - this.#followedUntilTick <= 2 * this.#deps.heartbeatTicks;
    this.#hasNoSuccessor = !this.#handOver() && !isNew;
  }

  /**
   * Call this with each message for Raft. Pre-votes and their grants are skipped, because they carry a term that has
   * not begun.
   */
  received(message: Message): void {
    if (!this.#begun || message.type === 'pre-vote' || (message.type === 'pre-vote-response' && message.granted)) {
      return;
    }
    this.#terms.set(message.from, Math.max(message.term, this.#terms.get(message.from) ?? 0));
  }

  /** A stopping member ignores requests to start an election. */
  ignores({ type }: Message): boolean {
    const isRequest = type === 'timeout-now' || (type === 'transfer-leader' && this.#deps.raft.role !== 'leader');
    return this.#begun && isRequest;
  }

  /**
   * True if this member may stop now. A former leader waits one more heartbeat interval after all voters know of the
   * new term, so that the last forwarded requests get a clear refusal instead of a broken connection.
   */
  mayStop(nowTick: number): boolean {
    this.tick(nowTick);
    const isAlone = this.#others().length === 0;
    return isAlone || this.#hasNoSuccessor || nowTick >= this.#ledUntilTick + this.#deps.heartbeatTicks;
  }

  end(): void {
    const done = this.#done;
    this.#done = undefined;
    done?.();
  }

  /**
   * Polls the voters until each has seen a later term. Followers send each other nothing, so this member sends a
   * pre-vote for its old term, which every release rejects with its current term.
   */
  #awaitVoters(nowTick: number): void {
    const [deps, term] = [this.#deps, this.#ledTerm];
    // The wait may outlast an election timeout, and a campaign of this member would depose a successor that is still
    // syncing its vote.
    deps.raft.core.campaignDelayTicks = Number.POSITIVE_INFINITY;
    const unaware = this.#others().filter((id) => (this.#terms.get(id) ?? 0) <= term && !deps.isUnreachable(id));
    if (unaware.length === 0) return;
    this.#ledUntilTick = nowTick;
    if (nowTick < this.#askedTermsTick + deps.heartbeatTicks / 2) return;
    this.#askedTermsTick = nowTick;
    for (const to of unaware) {
      deps.send({ type: 'pre-vote', from: deps.memberId, to, term, lastIndex: 0, lastTerm: 0, transfer: false });
    }
  }

  /** Asks the best successor to take over leadership. Returns false if no voter is left to ask. */
  #handOver(): boolean {
    const { raft } = this.#deps;
    const next = this.#deps.successors().find((id) => !this.#triedSuccessors.has(id) && !this.#deps.isUnreachable(id));
    if (next === undefined) return false;
    this.#triedSuccessors.add(next);
    return raft.transferLeadership(next) || this.#handOver();
  }

  #others(): readonly MemberId[] {
    const { raft, memberId } = this.#deps;
    return raft.config.voters.filter((id) => id !== memberId);
  }
}

/**
 * Speeds up the first election after startup. A new or fully restarted cluster has no leader to wait for, so the
 * election begins as soon as a quorum has connected.
 *
 * It is an ordinary election with a pre-vote, so its timing cannot affect safety: if a leader exists, its followers
 * reject the pre-vote. Members become candidates one after the other, so that votes are not split. If one cannot win
 * because its log is too short, the next one tries. After a restart, the last leader goes first: it has the longest
 * log, and need not wait for another leader's heartbeat. Members whose priority is below the default go last.
 */
import { type ConfigState, type MemberId, majorityOf, NO_MEMBER } from '@quorate/raft';
import type { StoredRaft } from '@quorate/raft/internal';
import { PRIORITY_DEFAULT } from '../common/limits.js';

/** Term of the bootstrap entries. This term never has a leader. */
const BOOTSTRAP_TERM = 1;
/**
 * Number of heartbeat intervals that a member waits for an existing leader before it campaigns. A new cluster skips
 * this wait.
 */
const HEARTBEATS_AWAITED = 2;

/** The Raft fields needed to schedule the first election. */
export interface ElectionView {
  readonly term: number;
  readonly leader: MemberId;
  readonly commit: number;
}

/** The state machine fields needed to schedule the first election. */
export interface AppliedView {
  readonly appliedIndex: number;
  readonly config: ConfigState;
}

interface ElectionOptions {
  readonly memberId: MemberId;
  readonly heartbeatTicks: number;
  readonly priority?: number;
}

type StoredRaftState = Pick<StoredRaft, 'hardState' | 'compacted' | 'entries'>;

export class FirstElection {
  readonly #self: MemberId;
  readonly #heartbeatTicks: number;
  readonly #hasLowPriority: boolean;
  readonly #hasMet: (id: MemberId) => boolean;
  /**
   * The term at startup if this member seems to have led in that term: it voted for itself, and has an entry of the
   * term. A candidate that lost and then followed the winner looks the same, which at worst costs a split vote.
   */
  readonly #ownTerm: number | undefined;
  /** Tick at which to campaign; undefined until a quorum has connected. */
  #dueTick: number | undefined;
  /** Term for which #dueTick was computed. */
  #term = 0;
  #isOver = false;

  /**
   * `hasMet` returns whether a peer has completed a handshake with this member. `stored` is the state found on the
   * disk.
   */
  constructor(options: ElectionOptions, hasMet: (id: MemberId) => boolean, stored: StoredRaftState) {
    const { memberId: self, heartbeatTicks, priority = PRIORITY_DEFAULT } = options;
    this.#hasLowPriority = priority < PRIORITY_DEFAULT;
    this.#self = self;
    this.#heartbeatTicks = heartbeatTicks;
    this.#hasMet = hasMet;
    const { term, vote } = stored.hardState;
    const last = stored.entries.at(-1) ?? stored.compacted;
    this.#ownTerm = vote === self && last.term === term ? term : undefined;
  }

  /** Whether this member should start an election now. Call it at each tick. */
  isDue(raft: ElectionView, applied: AppliedView, nowTick: number): boolean {
    this.#isOver ||= raft.leader !== NO_MEMBER;
    // The list of voters is complete only when all committed entries are applied.
    if (this.#isOver || applied.appliedIndex < raft.commit) return false;
    // Restart the wait when the term changes: another member is campaigning and may already have this member's vote.
    if (this.#dueTick === undefined || raft.term !== this.#term) {
      this.#dueTick = this.#campaignTick(applied.config, raft.term, nowTick);
      this.#term = raft.term;
    }
    return this.#dueTick !== undefined && nowTick >= this.#dueTick;
  }

  /** Records that this member has started an election. */
  end(): void {
    this.#isOver = true;
  }

  #campaignTick({ voters, votersOutgoing }: ConfigState, term: number, nowTick: number): number | undefined {
    const rank = voters.indexOf(this.#self);
    const present = voters.filter((id) => id === this.#self || this.#hasMet(id)).length;
    if (rank < 0 || present < majorityOf(voters.length)) return undefined;
    if (term === this.#ownTerm) return nowTick;
    // A sole voter need not wait for an existing leader, because no other member can be the leader.
    const isSole = voters.length === 1 && votersOutgoing.length === 0;
    const position = rank + (this.#hasLowPriority && !isSole ? voters.length : 0);
    const heartbeats = position + (term > BOOTSTRAP_TERM && !isSole ? HEARTBEATS_AWAITED : 0);
    return nowTick + heartbeats * this.#heartbeatTicks;
  }
}

/**
 * Delays sending a snapshot until the leader's state hash has been compared with the up-to-date members. Otherwise a
 * corrupt leader could overwrite one follower after another between two checks, and leave no intact state.
 *
 * The gate never blocks a quorum: it opens at once if the cluster cannot commit without the members that wait for a
 * snapshot.
 */
import { configMembers, type MemberId, majorityOf, type Raft } from '@quorate/raft';
import { SINCE } from '@quorate/state-machine/model/features';
import type { ReplicaOptions } from '../common/options.js';
import type { Peers } from '../members/peers.js';
import type { ReplicatedState } from '../state/replicated-state.js';

/**
 * Election timeouts without a commit after which the other members no longer count as a majority. Their disks may hang.
 */
const STALL_ELECTION_TIMEOUTS = 2;
/** Election timeouts of silence after which a connected member no longer delays the snapshot of another. */
const FROZEN_ELECTION_TIMEOUTS = 4;
/**
 * Election timeouts of silence after which a member's snapshot needs a new check. With a lower value, a member on a bad
 * link would be forgotten before any hashing finishes.
 */
const FORGET_ELECTION_TIMEOUTS = 20;

export interface SnapshotGateDependencies {
  readonly raft: Raft;
  readonly peers: Peers;
  state(): ReplicatedState;
  /** Asks for a check whose entry comes after this index. */
  requestCheck(afterIndex: number): void;
}

export class SnapshotGate {
  readonly #options: ReplicaOptions;
  readonly #deps: SnapshotGateDependencies;
  /** The members that need a snapshot. `afterIndex` is the leader's last index when the need arose. */
  readonly #awaitingSnapshot = new Map<MemberId, { readonly afterIndex: number; readonly isHeld: boolean }>();
  #commit = 0;
  /** The latest tick at which the commit index advanced, or all entries were committed. */
  #lastProgressTick = 0;
  #nowTick = 0;

  constructor(options: ReplicaOptions, deps: SnapshotGateDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** True if the member needs a snapshot, until it has installed one or has stopped responding. */
  needsSnapshot(id: MemberId): boolean {
    return this.#awaitingSnapshot.has(id);
  }

  /**
   * True if a check must not wait for the member: it has no current state to hash or is frozen, and a snapshot waits
   * for the result.
   */
  isSkippedByCheck(id: MemberId): boolean {
    const isFrozen = id !== this.#options.memberId && !this.#wasRecentlyHeard(id, FROZEN_ELECTION_TIMEOUTS);
    return (
      (this.#awaitingSnapshot.has(id) || isFrozen) && [...this.#awaitingSnapshot.values()].some(({ isHeld }) => isHeld)
    );
  }

  /** Whether the leader may send its state to `to` now. Raft asks again at each heartbeat. */
  maySendTo(to: MemberId): boolean {
    if (this.#deps.state().store.clusterVersion < SINCE.memberChecks) return true;
    const afterIndex = this.#awaitingSnapshot.get(to)?.afterIndex ?? this.#deps.raft.lastIndex;
    const isHeld = this.#canCompareWithout(to) && !this.#hasLeaderPassedCheck(afterIndex);
    this.#awaitingSnapshot.set(to, { afterIndex, isHeld });
    if (isHeld) this.#deps.requestCheck(afterIndex);
    return !isHeld;
  }

  tick(nowTick: number): void {
    const { raft } = this.#deps;
    this.#nowTick = nowTick;
    if (raft.role !== 'leader' || raft.commit !== this.#commit || raft.commit === raft.lastIndex) {
      this.#lastProgressTick = nowTick;
    }
    this.#commit = raft.commit;

    if (this.#awaitingSnapshot.size === 0) return;
    const { progress, firstIndex } = raft.status();
    for (const id of this.#awaitingSnapshot.keys()) {
      const match = progress.find(({ member }) => member === id)?.match;
      if (match === undefined || match + 1 >= firstIndex || !this.#wasRecentlyHeard(id, FORGET_ELECTION_TIMEOUTS)) {
        this.#awaitingSnapshot.delete(id);
      }
    }
  }

  /**
   * Whether a check after `afterIndex` has ended without contradicting the leader's state. During a CORRUPT alarm,
   * members that copied their state from the leader cannot confirm it, because the snapshot's receiver may hold the
   * state that contradicted them.
   */
  #hasLeaderPassedCheck(afterIndex: number): boolean {
    const { memberList, isAlarmed } = this.#deps.state();
    const { index = 0, witnesses = 0 } = memberList.check ?? {};
    return index > afterIndex && !memberList.isContradicted(this.#options.memberId) && (witnesses > 1 || !isAlarmed);
  }

  #canCompareWithout(to: MemberId): boolean {
    const { memberId: self, electionTicks } = this.#options;
    const { config, memberList } = this.#deps.state();
    const others = configMembers(config).filter(
      (id) => id !== self && id !== to && !this.#awaitingSnapshot.has(id) && this.#wasRecentlyHeard(id),
    );
    const voters = config.voters.filter((id) => id === self || others.includes(id));
    const isStalled = this.#nowTick - this.#lastProgressTick > STALL_ELECTION_TIMEOUTS * electionTicks;
    return (
      others.some((id) => !memberList.differs(id)) && voters.length >= majorityOf(config.voters.length) && !isStalled
    );
  }

  #wasRecentlyHeard(id: MemberId, elections: number = 1): boolean {
    return this.#deps.peers.isHeardAfter(id, Math.max(0, this.#nowTick - elections * this.#options.electionTicks));
  }
}

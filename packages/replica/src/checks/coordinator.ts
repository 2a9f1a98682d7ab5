/**
 * The leader's part of a check: it appends the check entry, collects the hashes, and appends the result.
 *
 * A round lives in the leader's memory and ends with its term. A check entry alone therefore decides nothing, however
 * often it is replayed.
 */

import type { Clock, Platform, WallClock } from '@quorate/io';
import { configMembers, isVoter, type MemberId, type Raft } from '@quorate/raft';
import { encodeCommand, SYSTEM } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import type { HashMessage, PeerMessage } from '@quorate/transport/wire';
import { encodeCheck } from '../common/log-entries.js';
import type { ReplicaOptions } from '../common/options.js';
import { encodeCheckResult } from '../members/check-record.js';
import { unknownOrigin } from '../members/origin.js';
import type { Peers } from '../members/peers.js';
import type { ReplicatedState } from '../state/replicated-state.js';
import { assertVerdict } from './invariants.js';
import { CHECK_INTERVAL_MS, isCheckDue } from './schedule.js';
import { SnapshotGate } from './snapshot-gate.js';
import { type CheckContext, compareHashes } from './verdict.js';

/** The member id of the alarm that a check raises. As in etcd, 0 says that the faulty member is unknown. */
const UNKNOWN_MEMBER = 0;
/**
 * Maximum number of check entries for one result. A member that restarts or installs a snapshot misses an entry, but
 * not the next.
 */
const ATTEMPTS_MAX = 3;
/** Election timeouts for which a round waits for a member that is not connected. */
const DISCONNECTED_ELECTION_TIMEOUTS = 2;

export interface CoordinatorDependencies {
  readonly raft: Raft;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly platform: Platform;
  state(): ReplicatedState;
  /** Also delivers messages to this member itself. */
  send(to: MemberId, message: PeerMessage): void;
  requestTurn(): void;
}

interface Round {
  readonly term: number;
  readonly index: number;
  readonly attempt: number;
  readonly dateMs: number;
  readonly beganTick: number;
  /** Each member's latest response, and the tick of its arrival. */
  readonly responses: Map<MemberId, HashMessage & { readonly tick: number }>;
  askedTick: number;
  /** The store's revision at `index`, once this member has applied the check entry. */
  revision?: number;
  isConcluded?: true;
}

export class Coordinator {
  readonly #options: ReplicaOptions;
  readonly #deps: CoordinatorDependencies;
  readonly #startedMs: number;
  readonly #gate: SnapshotGate;
  #round: Round | undefined;
  /** A check has been requested, and its entry must come after this index. */
  #requestedAfterIndex = -1;
  /** True from the start of a snapshot transfer until a check begins that can verify the receiver's state. */
  #hasUnverifiedSnapshot = false;
  /**
   * True if a divergent member awaits its repair, and some member has been disconnected or catching up since this
   * member last began a check.
   */
  #isRepairPostponed = false;
  #nowTick = 0;

  constructor(options: ReplicaOptions, deps: CoordinatorDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#startedMs = deps.clock.nowMs();
    this.#gate = new SnapshotGate(options, { ...deps, requestCheck: (afterIndex) => this.requestCheck(afterIndex) });
  }

  maySendSnapshotTo(id: MemberId): boolean {
    const isAdmitted = this.#gate.maySendTo(id);
    this.#hasUnverifiedSnapshot ||= isAdmitted;
    return isAdmitted;
  }

  get isBusy(): boolean {
    return this.#round !== undefined;
  }

  requestCheck(afterIndex: number): void {
    const { raft } = this.#deps;
    if (raft.role === 'leader') {
      this.#requestedAfterIndex = Math.max(this.#requestedAfterIndex, Math.min(afterIndex, raft.lastIndex));
    }
  }

  /** Call this when the check entry at `index` has been applied. */
  onCheckEntryApplied(index: number, revision: number): void {
    if (this.#round?.index === index) this.#round.revision = revision;
  }

  receive(from: MemberId, message: HashMessage): void {
    if (this.#round?.index === message.index) this.#round.responses.set(from, { ...message, tick: this.#nowTick });
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    this.#gate.tick(nowTick);

    const { raft } = this.#deps;
    const state = this.#deps.state();
    const isLeader = raft.role === 'leader' && state.appliedTerm === raft.term;
    const { check } = state.memberList;
    const lastIndex = check?.index ?? -1;

    // Followers track the postponed repair too, because the leader may change before all members are back.
    const isWaiting = check !== undefined && check.differing.length > 0 && check.stopped === undefined;
    this.#isRepairPostponed = isWaiting && !state.isAlarmed && (this.#isRepairPostponed || !this.#areAllMembersReady);

    if (!isLeader || this.#round?.term !== raft.term || this.#round.index <= lastIndex) this.#round = undefined;
    if (!isLeader || state.store.clusterVersion < SINCE.memberChecks) return;
    if (this.#round !== undefined) this.#continue(this.#round, state);
    else if (!isAlone(state) && (this.#requestedAfterIndex >= Math.max(0, lastIndex) || this.#isDue(state))) {
      this.#begin(1);
    }
  }

  #isDue({ memberList, store }: ReplicatedState): boolean {
    const { clock, wallClock } = this.#deps;
    if ((this.#hasUnverifiedSnapshot || this.#isRepairPostponed) && this.#areAllMembersReady) return true;
    return isCheckDue(memberList.check, {
      intervalMs: this.#options.checkIntervalMs ?? CHECK_INTERVAL_MS,
      dateMs: wallClock.dateMs(),
      runningMs: clock.nowMs() - this.#startedMs,
      clusterVersion: store.clusterVersion,
      isMember: (id) => memberList.get(id) !== undefined,
      areAllMembersReady: () => this.#areAllMembersReady,
    });
  }

  get #areAllMembersReady(): boolean {
    const members = this.#deps.state().memberList.list();
    return members.every(
      ({ id, promoteWhenCaughtUp }) => this.#isConnected(id) && !promoteWhenCaughtUp && !this.#gate.needsSnapshot(id),
    );
  }

  #isConnected(id: MemberId): boolean {
    return id === this.#options.memberId || this.#deps.peers.versionOf(id) !== undefined;
  }

  #begin(attempt: number): void {
    const proposed = this.#deps.raft.propose(encodeCheck());
    if (!proposed.accepted) return;

    if (this.#areAllMembersReady) {
      this.#hasUnverifiedSnapshot = false;
      this.#isRepairPostponed = false;
    }

    this.#round = {
      term: proposed.term,
      index: proposed.index,
      attempt,
      dateMs: Math.max(0, Math.floor(this.#deps.wallClock.dateMs())),
      beganTick: this.#nowTick,
      askedTick: this.#nowTick,
      responses: new Map(),
    };
    this.#deps.requestTurn();
  }

  #continue(round: Round, state: ReplicatedState): void {
    const { revision } = round;
    if (revision === undefined || round.isConcluded === true) return;

    const members = configMembers(state.config);
    const awaited = members.filter((id) => this.#awaitsHash(round, id));
    if (awaited.length > 0) {
      this.#requestHashes(round, awaited);
      return;
    }

    // Wait for a pending configuration change, so that the majority is counted among the voters that will apply the
    // result.
    if (state.config.votersOutgoing.length > 0 || this.#deps.raft.core.pendingConfigIndex > state.appliedIndex) return;

    const wasMissed = members.some((id) => round.responses.get(id)?.status === 'missed');
    if (wasMissed && round.attempt < ATTEMPTS_MAX) this.#begin(round.attempt + 1);
    else this.#conclude(round, revision, state);
  }

  /**
   * Whether to keep waiting for a member's hash. Hashing may take any time, but a member that is silent, because it is
   * down or lags, times out.
   */
  #awaitsHash({ responses, beganTick }: Round, id: MemberId): boolean {
    if (this.#gate.isSkippedByCheck(id)) return false;
    const { status = 'hashing', tick = beganTick } = responses.get(id) ?? {};
    const { electionTicks, requestTimeoutTicks } = this.#options;
    const timeoutTicks =
      DISCONNECTED_ELECTION_TIMEOUTS * electionTicks + (this.#isConnected(id) ? requestTimeoutTicks : 0);
    return status === 'hashing' && this.#nowTick - tick <= timeoutTicks;
  }

  #requestHashes(round: Round, members: readonly MemberId[]): void {
    if (this.#nowTick - round.askedTick < this.#options.electionTicks) return;
    round.askedTick = this.#nowTick;
    for (const id of members) {
      if (this.#isConnected(id)) this.#deps.send(id, { kind: 'hash-request', index: round.index });
    }
  }

  #conclude(round: Round, revision: number, { config, memberList, store }: ReplicatedState): void {
    const { raft, peers, platform } = this.#deps;
    const { memberId: self, electionTicks } = this.#options;

    const witnesses = memberList.list().map(({ id, name }) => {
      const response = round.responses.get(id);
      const hash = response?.status === 'done' ? response.hash : undefined;
      const isUp = id === self || peers.hasAcknowledgedAfter(id, Math.max(0, this.#nowTick - electionTicks));
      // A member without a finished hash reports no origin, and may have got a snapshot at any time.
      const origin = response?.origin ?? unknownOrigin(round.index);
      return { id, name, hash, origin, isUp, isVoter: isVoter(config, id) };
    });

    const alarms = store.alarms().filter(({ alarm }) => alarm === 'corrupt');
    const previous = memberList.check;
    const circumstances: CheckContext = {
      leader: self,
      previous,
      isAlarmed: alarms.length > 0,
      hasCatchingUpLearner: memberList.list().some(({ promoteWhenCaughtUp }) => promoteWhenCaughtUp),
    };
    const { isUndecided, isResolved, ...verdict } = compareHashes(witnesses, circumstances);
    assertVerdict(verdict, witnesses, circumstances);

    const isEqual = verdict.result === 'equal';
    if (alarms.some(({ member }) => member === UNKNOWN_MEMBER) ? isResolved : isUndecided) {
      const action = isResolved ? 'deactivate' : 'activate';
      const operation = { kind: 'alarm', action, alarm: 'corrupt', member: UNKNOWN_MEMBER } as const;
      if (!raft.propose(encodeCommand(platform, { operation, limits: undefined, author: SYSTEM })).accepted) return;
    }

    const { index, dateMs } = round;
    const equalDateMs = isEqual ? dateMs : previous?.equalDateMs;
    const record = { ...verdict, index, revision, dateMs, equalDateMs, clusterVersion: store.clusterVersion };
    if (raft.propose(encodeCheckResult(record)).accepted) round.isConcluded = true;
    this.#deps.requestTurn();
  }
}

/** True if there is no other member to compare with. */
export function isAlone({ memberList }: ReplicatedState): boolean {
  return memberList.list().length < 2;
}

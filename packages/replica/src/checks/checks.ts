/**
 * Compares the members' states (docs/internals/member-checks.md). This file is every member's part.
 *
 *     leader         appends a check entry                                  coordinator.ts, schedule.ts
 *     every member   hashes its state at that entry, and sends the hash     state-hash.ts
 *     leader         appends the result, and an alarm if need be            verdict.ts, witnesses.ts
 *     every member   keeps the result in its member list               members/check-record.ts
 *
 * A check also precedes each snapshot transfer (snapshot-gate.ts), and every hash comes with its state's origin
 * (members/origin.ts).
 *
 * A member that the result lists as differing is quarantined (quarantine.ts).
 */

import type { Tracer } from '@quorate/io';
import { type Entry, type MemberId, NO_MEMBER } from '@quorate/raft';
import { SINCE } from '@quorate/state-machine/model/features';
import type { CheckMessage, HashMessage, Origin, PeerMessage } from '@quorate/transport/wire';
import { type Failure, failureToCatchUp, noLeader, type Result, success } from '../common/failure.js';
import { REPLICA_LIMITS } from '../common/limits.js';
import { encodeCheck, entryKind } from '../common/log-entries.js';
import type { ReplicaOptions } from '../common/options.js';
import { type CheckResult, type CheckStatus } from '../members/check-record.js';
import type { ReadDone } from '../requests/reads.js';
import { Coordinator, type CoordinatorDependencies, isAlone } from './coordinator.js';
import { StateHash } from './state-hash.js';

/**
 * Fraction of a member's time that hashing may use. Each slice runs in its own turn of the main loop, so requests are
 * served in between.
 */
const HASHING_SHARE = 0.4;
/**
 * Maximum milliseconds that one slice is charged against a tick's hashing budget, so that a check also finishes on a
 * slow or busy machine.
 */
const SLICE_PERIOD_MS_MAX = 5;

export interface ChecksDependencies extends CoordinatorDependencies {
  readonly trace: Tracer;
  read(done: ReadDone): void;
  /**
   * Returns the reason why the cluster's version does not allow this entry, and whether that may change in a moment.
   */
  versionRefusal(data: Uint8Array): { readonly refusal: Failure | undefined; readonly awaitsClusterVersion: boolean };
}

interface Waiter {
  /** The caller waits for a check whose entry comes after this index. */
  readonly afterIndex: number;
  readonly done: (result: Result<CheckStatus>) => void;
  /** The latest tick at which a check was possible. */
  lastPossibleTick: number;
}

/** This member's hash for one consistency check. */
interface LocalHash {
  readonly hash: StateHash;
  readonly origin: Origin;
}

export class MemberChecks {
  /** Number of check results of each kind that this member has applied since its start. */
  readonly totals: Record<CheckResult, number> = { equal: 0, different: 0, 'not-checked': 0 };
  readonly #options: ReplicaOptions;
  readonly #deps: ChecksDependencies;
  readonly #coordinator: Coordinator;
  /** The hash for the latest check entry that this process has applied. */
  #localHash: LocalHash | undefined;
  /** Milliseconds left in this tick's hashing budget. */
  #budgetMs = 0;
  #waiters: Waiter[] = [];
  #nextRequestTick = 0;
  #isStartCheckDue: boolean;
  #nowTick = 0;

  constructor(options: ReplicaOptions, deps: ChecksDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#coordinator = new Coordinator(options, { ...deps, send: (to, message) => this.#send(to, message) });
    this.#isStartCheckDue = options.checkAtStart === true;
  }

  /** The latest check, or undefined before the first. */
  get status(): CheckStatus | undefined {
    const record = this.#deps.state().memberList.check;
    if (record === undefined) return undefined;
    const { clusterVersion: _version, members, differing, ...rest } = record;
    return { ...rest, members: members.map((member) => ({ ...member })), differing: [...differing] };
  }

  /** True if a majority has found this member's state to differ. */
  get hasDiverged(): boolean {
    return this.#deps.state().memberList.differs(this.#options.memberId);
  }

  get isBusy(): boolean {
    return this.#coordinator.isBusy || this.#hash?.isRunning === true || this.#waiters.length > 0 || this.hasDiverged;
  }

  get hasSlice(): boolean {
    return this.#budgetMs > 0 && this.#hash?.isRunning === true;
  }

  get #hash(): StateHash | undefined {
    return this.#localHash?.hash;
  }

  /** Whether this member, as the leader, may begin to send its state to another member. */
  maySendSnapshotTo(id: MemberId): boolean {
    return !this.hasDiverged && this.#coordinator.maySendSnapshotTo(id);
  }

  /**
   * Calls `done` with the result of a check that begins after this call. That takes as long as the slowest member
   * hashes.
   */
  request(done: Waiter['done']): void {
    this.#deps.read((read) => {
      const failure = failureToCatchUp(read);
      if (failure !== undefined) {
        done(failure);
        return;
      }
      this.#waiters.push({ afterIndex: this.#deps.state().appliedIndex, done, lastPossibleTick: this.#nowTick });
      this.#nextRequestTick = 0;
    });
  }

  /** Call this for each applied entry that is not a store command, before the next entry is applied. */
  applied({ data }: Entry): void {
    const kind = entryKind(data);
    if (kind !== 'check' && kind !== 'check-result') return;

    const state = this.#deps.state();
    const former = this.#hash;
    former?.abort();
    this.#localHash = undefined;

    if (kind === 'check-result') {
      if (former !== undefined) this.#recordMatch(former);
      this.#logResult();
    } else {
      const hash = new StateHash(this.#deps.platform, state);
      this.#localHash = { hash, origin: state.origin };
      this.#coordinator.onCheckEntryApplied(hash.index, hash.revision);
    }
  }

  receive(from: MemberId, message: CheckMessage): void {
    if (message.kind === 'check-request') this.#coordinator.requestCheck(message.index);
    else if (message.kind === 'hash') this.#coordinator.receive(from, message);
    else if (message.index <= this.#deps.state().appliedIndex) this.#send(from, this.#responseFor(message.index));
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    this.#budgetMs = this.#options.tickMs;
    if (this.#isStartCheckDue) this.#requestStartCheck();
    if (this.#waiters.length > 0) this.#serveWaiters();
    this.#coordinator.tick(nowTick);
  }

  /** Hashes one slice, if one is due. */
  turn(): void {
    const hash = this.#hash;
    if (hash === undefined || !this.hasSlice) return;
    const startedMs = this.#deps.clock.nowMs();
    hash.step(this.#options.limits?.snapshotSliceBytes ?? REPLICA_LIMITS.snapshotSliceBytes);
    const periodMs = (this.#deps.clock.nowMs() - startedMs) / HASHING_SHARE;
    // A clock that is too coarse to measure the slice must not make hashing free.
    this.#budgetMs -= periodMs > 0 ? Math.min(periodMs, SLICE_PERIOD_MS_MAX) : SLICE_PERIOD_MS_MAX;
    if (!hash.isRunning) this.#send(this.#deps.raft.leader, this.#responseFor(hash.index));
    else if (this.hasSlice) this.#deps.requestTurn();
  }

  failAll(reason: Failure): void {
    this.#hash?.abort();
    for (const { done } of this.#waiters.splice(0)) done(reason);
  }

  #responseFor(index: number): HashMessage {
    const localHash = this.#hash?.index === index ? this.#localHash : undefined;
    const { hash, isRunning = false } = localHash?.hash ?? {};
    if (hash === undefined) return { kind: 'hash', index, status: isRunning ? 'hashing' : 'missed', hash: 0 };
    return { kind: 'hash', index, status: 'done', hash, ...(localHash && { origin: localHash.origin }) };
  }

  /**
   * Records in the state's origin that all hashes matched, if the state in memory is the one that was hashed. A log
   * replay must not record that, because the state on disk may differ.
   */
  #recordMatch({ index, hash }: StateHash): void {
    const state = this.#deps.state();
    const { check } = state.memberList;
    const isEqual = check?.index === index && check.result === 'equal' && check.members[0]?.hash === hash;
    // Record nothing if the CORRUPT alarm stayed active despite matching hashes. Otherwise the next check would clear
    // the alarm.
    if (isEqual && state.origin.copiedIndex < index && !state.isAlarmed) {
      state.origin = { ...state.origin, agreedIndex: index };
    }
  }

  #send(to: MemberId, message: PeerMessage): void {
    if (to === this.#options.memberId) this.receive(to, message as CheckMessage);
    else if (to !== NO_MEMBER) this.#deps.send(to, message);
  }

  #logResult(): void {
    const { status } = this;
    // Skip results from before this member joined, which it applies while catching up.
    if (status?.members.some(({ id }) => id === this.#options.memberId) !== true) return;

    const { result, index, revision, members, witnesses, differing, stopped } = status;
    const names = (isMeant: (member: (typeof members)[number]) => boolean): string =>
      members
        .filter(isMeant)
        .map(({ name }) => name)
        .join(', ');

    this.totals[result] += 1;
    this.#deps.trace.event('check', {
      result,
      index,
      revision,
      differing: names(({ id }) => differing.includes(id)),
      stopped: names(({ id }) => id === stopped),
      unchecked: names(({ hash }) => hash === undefined),
      witnesses,
      isAlarmed: this.#deps.state().isAlarmed,
      hashes: members.map(({ name, hash }) => `${name}=${hash?.toString(16).padStart(8, '0') ?? 'none'}`).join(' '),
    });
  }

  #requestStartCheck(): void {
    if (this.#deps.raft.leader === NO_MEMBER || this.#deps.state().store.clusterVersion < SINCE.memberChecks) return;
    this.#isStartCheckDue = false;
    this.request((result) => {
      this.#isStartCheckDue = !result.ok && !this.hasDiverged;
    });
  }

  #serveWaiters(): void {
    const { raft } = this.#deps;
    const { electionTicks, requestTimeoutTicks } = this.#options;
    const { refusal, awaitsClusterVersion: isEarly } = this.#deps.versionRefusal(encodeCheck());
    const isPossible = refusal === undefined && raft.leader !== NO_MEMBER;

    for (const waiter of this.#waiters.splice(0)) {
      if (isPossible) waiter.lastPossibleTick = this.#nowTick;
      const status = this.#resultAfter(waiter.afterIndex);
      const mustFail =
        this.#nowTick - waiter.lastPossibleTick > requestTimeoutTicks || (refusal !== undefined && !isEarly);
      if (status !== undefined) waiter.done(success(status));
      else if (mustFail) waiter.done(refusal ?? noLeader);
      else this.#waiters.push(waiter);
    }

    const last = this.#waiters.at(-1);
    if (last === undefined || !isPossible || this.#nowTick < this.#nextRequestTick) return;
    // The request is repeated, because a message or a leader may be lost.
    this.#nextRequestTick = this.#nowTick + electionTicks;
    this.#send(raft.leader, { kind: 'check-request', index: last.afterIndex });
  }

  #resultAfter(index: number): CheckStatus | undefined {
    const state = this.#deps.state();
    if (!isAlone(state)) return (state.memberList.check?.index ?? 0) > index ? this.status : undefined;
    const { memberId: id, name } = this.#options;
    return singleMemberCheck({ id, name }, state.appliedIndex, state.store.revision, this.#deps.wallClock.dateMs());
  }
}

/** Returns the check result of a single-member cluster, which has no hashes to compare. */
export function singleMemberCheck(
  member: { readonly id: number; readonly name: string },
  index: number,
  revision: number,
  dateMs: number,
): CheckStatus {
  const result = 'not-checked';
  return { result, index, revision, dateMs: Math.floor(dateMs), members: [{ ...member, result }], differing: [] };
}

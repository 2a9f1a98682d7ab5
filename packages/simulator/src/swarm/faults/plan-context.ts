/**
 * The API through which fault plans (plans.ts) inspect and change the simulation. Effects are undone when the plan ends
 * or faults stop.
 */
import type { TraceListener } from '../../world/devices/crash-points.js';
import type { CrashKind } from '../../world/interfaces.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';
import { type CutLink, type CutLinks, linksBetween } from './cuts.js';
import type { MembershipFaults } from './membership.js';

/** A scripted sequence of faults, written as a generator. Each `yield` waits for half a tick on average. */
export type FaultPlan = Generator<void, void>;
/** A part of a fault plan that waits for a condition. Returns whether the condition became true. */
export type ConditionWait = Generator<void, boolean>;

/** A leader, together with the running voters that follow it. */
export interface ClusterRoles {
  readonly leader: SimulatedMember;
  readonly others: readonly SimulatedMember[];
  /** Term of the leader. */
  readonly term: number;
}

export class PlanContext {
  readonly world: World;
  readonly random: Stream;
  readonly cuts: CutLinks;
  readonly membership: MembershipFaults;
  readonly #undo: (() => void)[] = [];

  constructor(world: World, cuts: CutLinks, membership: MembershipFaults) {
    this.membership = membership;
    this.world = world;
    this.random = world.random.stream('plan');
    this.cuts = cuts;
  }

  get electionMs(): number {
    const { electionTicks, tickMs } = this.world.scenario;
    return electionTicks * tickMs;
  }

  /** Undoes all of the plan's effects in reverse order. */
  clear(): void {
    for (const undo of this.#undo.splice(0).toReversed()) undo();
  }

  undoLater(undo: () => void): void {
    this.#undo.push(undo);
  }

  *sleep(ms: number): FaultPlan {
    const untilMs = this.world.schedule.nowMs + ms;
    while (this.world.schedule.nowMs < untilMs) yield;
  }

  /** Waits until `condition` is true, for at most `elections` election timeouts. */
  *until(condition: () => boolean, elections: number): ConditionWait {
    const untilMs = this.world.schedule.nowMs + elections * this.electionMs;
    while (!condition()) {
      if (this.world.schedule.nowMs >= untilMs) return false;
      yield;
    }
    return true;
  }

  /**
   * Waits until a leader has committed an entry in its own term, and at least `othersMin` running voters follow it.
   * Returns undefined on a timeout.
   */
  *awaitLeader(othersMin: number): Generator<void, ClusterRoles | undefined> {
    let roles: ClusterRoles | undefined;
    const poll = (): boolean => {
      roles = this.#currentRoles(othersMin);
      return roles !== undefined;
    };
    yield* this.until(poll, 10);
    return roles;
  }

  #currentRoles(othersMin: number): ClusterRoles | undefined {
    const { leader, upMembers } = this.world;
    const raft = leader?.replica?.raft;
    if (leader?.isUp !== true || raft?.core.hasCommittedInTerm !== true) return undefined;
    const others = upMembers.filter(
      ({ replica, memberId }) =>
        replica?.raft.leader === leader.memberId &&
        memberId !== leader.memberId &&
        raft.config.voters.includes(memberId),
    );
    if (others.length < othersMin || others.length * 2 < raft.config.voters.length) return undefined;
    return { leader, others: this.shuffle(others), term: raft.term };
  }

  shuffle<T>(items: readonly T[]): T[] {
    const left = [...items];
    const shuffled: T[] = [];
    while (left.length > 0) shuffled.push(...left.splice(this.random.integer(left.length), 1));
    return shuffled;
  }

  // ---- actions -----------------------------------------------------------------------------------------------------

  cut(links: readonly CutLink[]): void {
    this.cuts.add(links);
    this.undoLater(() => this.cuts.remove(links));
  }

  uncut(links: readonly CutLink[]): void {
    this.cuts.remove(links);
  }

  /** Partitions the network into the given groups. Members in no group are isolated. */
  partition(...groups: readonly (readonly SimulatedMember[])[]): void {
    const { members } = this.world;
    const groupOf = (member: SimulatedMember): number => groups.findIndex((group) => group.includes(member));
    const apart = (a: SimulatedMember, b: SimulatedMember): boolean => groupOf(a) < 0 || groupOf(a) !== groupOf(b);
    this.cuts.clear();
    this.cut(members.flatMap((a) => members.filter((b) => apart(a, b)).flatMap((b) => linksBetween([a], [b]))));
  }

  /** Delays the member's incoming frames until release(), either all of them or only appends. */
  delay(member: SimulatedMember, what: 'append' | 'everything'): void {
    const { inbox } = member;
    inbox?.delay((_from, channel) => what === 'everything' || channel === what);
    this.undoLater(() => inbox?.release());
  }

  release(member: SimulatedMember): void {
    member.inbox?.release();
  }

  /** Kills the member and keeps it from restarting until allowRestart() is called. */
  keepDown(member: SimulatedMember): void {
    member.keepDown(true);
    this.undoLater(() => this.allowRestart(member));
  }

  allowRestart(member: SimulatedMember): void {
    member.keepDown(false);
    member.start();
  }

  hangDisk(member: SimulatedMember): void {
    const { disk } = member;
    disk.hang();
    this.undoLater(() => disk.resume());
  }

  pause(member: SimulatedMember): void {
    member.pause();
    this.undoLater(() => member.resume());
  }

  /** Restricts clients to read requests until resumeWrites() is called. */
  suspendWrites(): void {
    this.world.areWritesSuspended = true;
    this.undoLater(() => this.resumeWrites());
  }

  resumeWrites(): void {
    this.world.areWritesSuspended = false;
  }

  /** Passes each of the member's trace events to the listener, even after the member restarts. */
  onTrace(member: SimulatedMember, event: TraceListener): void {
    member.onTrace = event;
    this.undoLater(() => {
      member.onTrace = undefined;
    });
  }

  /** Makes the member crash before the first matching operation of its disk. */
  crashAt(
    member: SimulatedMember,
    matches: (operation: string, path: string, bytes: number) => boolean,
    kind: CrashKind = 'power',
  ): void {
    member.onDisk = (operation, path, bytes) => {
      if (!matches(operation, path, bytes)) return undefined;
      member.onDisk = undefined;
      return kind;
    };
    this.undoLater(() => {
      member.onDisk = undefined;
    });
  }

  /** Calls `step` each time the member has finished handling an input. */
  onStep(member: SimulatedMember, step: () => void): void {
    member.onStep = step;
    this.undoLater(() => {
      member.onStep = undefined;
    });
  }

  // ---- queries -----------------------------------------------------------------------------------------------------

  /** Whether some leader has a term higher than `term` and has committed an entry of its own term. */
  hasLeaderAfter(term: number): boolean {
    return this.world.members.some(({ replica }) => {
      const raft = replica?.raft;
      return raft !== undefined && raft.role === 'leader' && raft.term > term && raft.core.hasCommittedInTerm;
    });
  }
}

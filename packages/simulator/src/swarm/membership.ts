/**
 * Changes the membership and the disks of members during the storm, without making recovery impossible: a majority of the voters' disks
 * always stays, because acknowledged data exists nowhere else. So there is one such change at a time, and only while every voter has the
 * configuration on disk.
 */
import type { ConfigChange, ConfigState, SingleChange } from '@quorate/raft';
import type { DamageKind } from '../world/damage.js';
import type { Member } from '../world/member.js';
import type { Stream } from '../world/random.js';
import type { World } from '../world/world.js';

/** Most member names; no member is added beyond that. */
export const MEMBERS_MAX = 9;
/** Voters that must exist before one may be removed, demoted or lose its disk. */
const VOTERS_MIN = 3;
/** Voters that must exist before two may be demoted at once. */
const VOTERS_MANY = 5;
const NO_CONTEXT: Uint8Array = new Uint8Array(0);

export class Membership {
  readonly #world: World;
  readonly #random: Stream;
  /** The last wipe, damage or removal. No other one starts until it is complete. */
  #change: { readonly member: Member; readonly isLoss: boolean } | undefined;
  /** A removal without an answer may still happen. */
  #isUnsure = false;
  /** Index of the last proposed change. The entry that is committed there shows whether the change happened. */
  #proposedAt = 0;

  constructor(world: World, random: Stream) {
    this.#world = world;
    this.#random = random;
  }

  wipe(member: Member): void {
    if (!this.mayLose(member)) return;
    this.#change = { member, isLoss: true };
    member.wipe();
  }

  /** The member's disk counts as lost, because the other members cannot use it any more. */
  force(member: Member): void {
    if (!this.mayLose(member)) return;
    this.#change = { member, isLoss: true };
    member.force();
  }

  damage(member: Member, kind: DamageKind): void {
    if (this.mayLose(member) && member.damage(kind)) this.#change = { member, isLoss: true };
  }

  remove(member: Member): void {
    if (!this.mayLose(member)) return;
    const asked = this.#random.pick(this.#world.upMembers);
    const change = { member, isLoss: false };
    this.#change = change;
    const { memberId: id } = member;
    let isAnswered = false;
    const isThere = asked.administer({ kind: 'remove', id }, (result) => {
      isAnswered = true;
      this.#world.log.note('fault', member.name, `removal by ${asked.name}: ${result.ok ? 'done' : result.message}`);
      if (!result.ok && result.outcome === 'unknown') this.#isUnsure = true;
      if (this.#change === change) this.#change = undefined;
    });
    if (!isThere) this.#change = undefined;
    const { schedule, scenario } = this.#world;
    schedule.after(3 * scenario.requestTimeoutTicks * scenario.tickMs, () => {
      if (isAnswered || this.#change !== change) return;
      this.#isUnsure = true;
      this.#change = undefined;
    });
  }

  transfer(asked: Member): void {
    const target = this.#random.chance(0.3) ? 0 : this.#random.pick(this.#world.upMembers).memberId;
    asked.administer({ kind: 'transfer', target }, (result) => {
      this.#world.log.note('fault', asked.name, `transfer: ${result.ok ? 'done' : result.message}`);
    });
  }

  /** Requests the promotion of a learner. */
  promote(asked: Member): void {
    const { learners } = this.#world.config ?? { learners: [] };
    if (learners.length === 0) return;
    const id = this.#random.pick(learners);
    asked.administer({ kind: 'promote', id }, (result) => {
      this.#world.log.note('fault', asked.name, `promotion: ${result.ok ? 'done' : result.message}`);
    });
  }

  /** Makes several changes at once or in a joint configuration, or leaves a joint configuration that needs a request for that. */
  reconfigure(): void {
    const { leader, config } = this.#world;
    if (leader === undefined || config === undefined || this.#isChanging()) return;
    this.#leaveJoint(leader, config);
    if (config.votersOutgoing.length > 0) return;
    if (!this.#isKnown(config.voters)) return;
    const changes = this.#drawChanges(leader, config);
    if (changes.length === 0) return;
    const transition = this.#random.pick(['auto', 'joint-implicit', 'joint-explicit'] as const);
    this.#propose(leader, { changes, transition, context: NO_CONTEXT });
  }

  /** Makes the leader a learner while it leads. It must lead until enough other members have the change on disk. */
  retire(leader: Member): void {
    const { config } = this.#world;
    if (config === undefined || !this.mayLose(leader)) return;
    const changes = [{ type: 'add-learner', member: leader.memberId }] as const;
    this.#propose(leader, { changes, transition: 'auto', context: NO_CONTEXT });
  }

  /** After the storm: leaves joint configurations and promotes every learner. */
  finishChanges(): void {
    const { schedule, scenario, leader, config } = this.#world;
    if (leader !== undefined && config !== undefined) {
      this.#leaveJoint(leader, config);
      if (config.learners.length > 0) this.promote(leader);
    }
    // Random, because the leader checks its quorum at fixed intervals, and right after a check every member counts as silent.
    const electionMs = scenario.electionTicks * scenario.tickMs;
    schedule.after(this.#random.between(electionMs / 2, 2 * electionMs), () => this.finishChanges());
  }

  #leaveJoint(leader: Member, { votersOutgoing, autoLeave }: ConfigState): void {
    if (votersOutgoing.length === 0 || autoLeave) return;
    this.#propose(leader, { changes: [], transition: 'auto', context: NO_CONTEXT });
  }

  #propose(leader: Member, change: ConfigChange): void {
    // A paused leader would propose the change later, perhaps when another member has lost its disk.
    if (leader.isPaused) return;
    const index = leader.reconfigure(change);
    if (index === undefined) return;
    this.#proposedAt = index;
    const steps = change.changes.map(({ type, member }) => `${type} ${this.#world.shortIds(`${member}`)}`);
    this.#world.log.note('fault', leader.name, `proposes ${steps.join(', ')} (${change.transition}) at ${index}`);
  }

  /** Promotes only learners that are up and have caught up, as the admin call does. One more absent voter could cost the quorum. */
  #drawChanges(leader: Member, { voters, learners }: ConfigState): readonly SingleChange[] {
    const demoted = [...voters];
    const count = voters.length < VOTERS_MIN ? 0 : this.#random.integer(voters.length < VOTERS_MANY ? 2 : 3);
    while (demoted.length > count) demoted.splice(this.#random.integer(demoted.length), 1);
    const isReady = (id: number): boolean => {
      const progress = leader.replica?.raft.core.progress.get(id);
      const isThere = this.#world.members.some(({ memberId, isUp }) => memberId === id && isUp);
      return isThere && progress?.recentlyActive === true && progress.match + 1 >= (leader.replica?.raft.commit ?? 0);
    };
    const ready = learners.filter(isReady);
    const promoted = ready.length > 0 ? [this.#random.pick(ready)] : [];
    return [
      ...demoted.map((member) => ({ type: 'add-learner', member }) as const),
      ...promoted.map((member) => ({ type: 'add-voter', member }) as const),
    ];
  }

  #isChanging(): boolean {
    if (this.#isUnsure || this.#world.rules.lastDecided < this.#proposedAt) return true;
    const change = this.#change;
    if (change === undefined) return false;
    const { config } = this.#world;
    const isBack = change.isLoss && config?.voters.includes(change.member.memberId) === true;
    if (isBack && config.votersOutgoing.length === 0) this.#change = undefined;
    return this.#change !== undefined;
  }

  /** Whether the member may lose its disk, its vote or its membership. */
  mayLose(member: Member): boolean {
    const { config } = this.#world;
    if (config === undefined || this.#isChanging()) return false;
    const isSpare = config.voters.length >= VOTERS_MIN && config.voters.includes(member.memberId);
    if (!isSpare || config.votersOutgoing.length > 0) return false;
    return this.#isKnown(config.voters) && this.#isKnownToBeStarted(member, config.voters);
  }

  /**
   * Whether the log of every voter shows that the member has started. Members that found a cluster together publish that afterwards.
   * Until it is committed, only the memory of the others distinguishes a member that has lost its disk from a late one
   * (docs/decisions/0010).
   */
  #isKnownToBeStarted({ memberId }: Member, voters: readonly number[]): boolean {
    const replicas = this.#world.members.filter((member) => voters.includes(member.memberId));
    return replicas.every(({ replica }) => {
      if (replica === undefined) return false;
      const { directory, appliedIndex } = replica.state;
      return (directory.get(memberId)?.instance ?? '') !== '' && replica.raft.persistedIndex >= appliedIndex;
    });
  }

  /**
   * Whether every voter has the configuration on disk. A change takes effect at a member when it learns that the change is committed. If
   * only the member that loses its disk knew that, the others would still ask it for its vote.
   */
  #isKnown(voters: readonly number[]): boolean {
    const { rules, members } = this.#world;
    return voters.every((voter) => {
      const raft = members.find((member) => member.memberId === voter)?.replica?.raft;
      return raft !== undefined && raft.core.hardStatePersisted.commit >= rules.lastConfig;
    });
  }
}

/**
 * Injects membership changes and disk losses, but only those from which the cluster can recover.
 *
 * A majority of the voters must keep their disks, or acknowledged data could be lost. To ensure this, only one change
 * or loss is in progress at a time. Each starts only after every voter has persisted the current configuration.
 */
import type { ConfigChange, ConfigState, SingleChange } from '@quorate/raft';
import type { DamageKind } from '../../world/devices/damage.js';
import type { SimulatedMember } from '../../world/member.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';

/** Maximum number of members in a run, including removed members. */
export const MEMBERS_MAX = 9;
/** Minimum number of voters required before a voter may be removed, demoted or wiped. */
const VOTERS_MIN = 3;
/** Minimum number of voters that a cluster needs before two voters may be demoted at once. */
const DOUBLE_DEMOTION_VOTERS_MIN = 5;
const NO_CONTEXT: Uint8Array = new Uint8Array(0);

export class MembershipFaults {
  readonly #world: World;
  readonly #random: Stream;
  /** The most recent wipe, disk corruption or removal. Only one may be in progress at a time. */
  #change: { readonly member: SimulatedMember; readonly isLoss: boolean } | undefined;
  /** True if a removal has an unknown outcome and may still take effect. */
  #isRemovalOutcomeUnknown = false;
  /**
   * Log index of the last proposed configuration change. The entry committed at this index shows whether the change
   * took effect.
   */
  #proposedAt = 0;

  constructor(world: World, random: Stream) {
    this.#world = world;
    this.#random = random;
  }

  wipe(member: SimulatedMember): void {
    if (!this.mayLose(member)) return;
    this.#change = { member, isLoss: true };
    member.wipe();
  }

  /**
   * Restarts the member with `forceNewCluster`, so that it forms its own single-member cluster. The restart counts as a
   * disk loss, because the original cluster loses the member's data.
   */
  forceNewCluster(member: SimulatedMember): void {
    if (!this.mayForceNewCluster(member)) return;
    this.#change = { member, isLoss: true };
    member.forceNewCluster();
  }

  /**
   * Whether the cluster would survive a restart of this member with `forceNewCluster`. This requires mayLose() to be
   * true, and every learner to know the latest configuration.
   *
   * A learner with an outdated configuration could cost the cluster a second voter:
   * 1. The restarted member tells all others that they were removed.
   * 2. The learner believes this and stops, if the restarted member alone is a majority in the outdated configuration.
   * 3. The latest configuration may already count that learner as a voter.
   */
  mayForceNewCluster(member: SimulatedMember): boolean {
    return this.mayLose(member) && this.#isConfigPersistedBy(this.#world.config?.learners ?? []);
  }

  damage(member: SimulatedMember, kind: DamageKind): void {
    if (this.mayLose(member) && member.damage(kind)) this.#change = { member, isLoss: true };
  }

  remove(member: SimulatedMember): void {
    if (!this.mayLose(member)) return;
    const via = this.#random.pick(this.#world.upMembers);
    const change = { member, isLoss: false };
    this.#change = change;
    const { memberId: id } = member;

    let hasResponse = false;
    const isReachable = via.administer({ kind: 'remove', id }, (result) => {
      hasResponse = true;
      this.#world.log.note('fault', member.name, `removal by ${via.name}: ${result.ok ? 'done' : result.message}`);
      if (!result.ok && result.outcome === 'unknown') this.#isRemovalOutcomeUnknown = true;
      if (this.#change === change) this.#change = undefined;
    });
    if (!isReachable) this.#change = undefined;

    const { schedule, scenario } = this.#world;
    schedule.after(3 * scenario.requestTimeoutTicks * scenario.tickMs, () => {
      if (hasResponse || this.#change !== change) return;
      this.#isRemovalOutcomeUnknown = true;
      this.#change = undefined;
    });
  }

  transfer(via: SimulatedMember): void {
    const target = this.#random.chance(0.3) ? 0 : this.#random.pick(this.#world.upMembers).memberId;
    via.administer({ kind: 'transfer', target }, (result) => {
      this.#world.log.note('fault', via.name, `transfer: ${result.ok ? 'done' : result.message}`);
    });
  }

  /** Requests the promotion of a learner. */
  promote(via: SimulatedMember): void {
    const { learners } = this.#world.config ?? { learners: [] };
    if (learners.length === 0) return;
    const id = this.#random.pick(learners);
    via.administer({ kind: 'promote', id }, (result) => {
      this.#world.log.note('fault', via.name, `promotion: ${result.ok ? 'done' : result.message}`);
    });
  }

  /**
   * Proposes a random set of promotions and demotions. If the cluster is in an explicit joint configuration, proposes
   * leaving it instead.
   */
  reconfigure(): void {
    const { leader, config } = this.#world;
    if (leader === undefined || config === undefined || this.#isChanging()) return;
    this.#leaveJoint(leader, config);
    if (config.votersOutgoing.length > 0) return;
    if (!this.#isConfigPersistedBy(config.voters)) return;
    const changes = this.#drawChanges(leader, config);
    if (changes.length === 0) return;
    const transition = this.#random.pick(['auto', 'joint-implicit', 'joint-explicit'] as const);
    this.#propose(leader, { changes, transition, context: NO_CONTEXT });
  }

  /**
   * Demotes the current leader to a learner. Despite the demotion, the member must keep leading until enough other
   * members have persisted the change.
   */
  demoteLeader(leader: SimulatedMember): void {
    const { config } = this.#world;
    if (config === undefined || !this.mayLose(leader)) return;
    const changes = [{ type: 'add-learner', member: leader.memberId }] as const;
    this.#propose(leader, { changes, transition: 'auto', context: NO_CONTEXT });
  }

  /** Leaves any joint configuration and promotes every learner. Called after fault injection ends. */
  finishChanges(): void {
    const { schedule, scenario, leader, config } = this.#world;
    if (leader !== undefined && config !== undefined) {
      this.#leaveJoint(leader, config);
      if (config.learners.length > 0) this.promote(leader);
    }
    // Retry at random intervals, so that the retries do not keep coinciding with the leader's periodic quorum check.
    // Right after that check, all members look inactive, and none can be promoted.
    const electionMs = scenario.electionTicks * scenario.tickMs;
    schedule.after(this.#random.between(electionMs / 2, 2 * electionMs), () => this.finishChanges());
  }

  #leaveJoint(leader: SimulatedMember, { votersOutgoing, autoLeave }: ConfigState): void {
    if (votersOutgoing.length === 0 || autoLeave) return;
    this.#propose(leader, { changes: [], transition: 'auto', context: NO_CONTEXT });
  }

  #propose(leader: SimulatedMember, change: ConfigChange): void {
    // Do not propose through a paused leader. The change would wait until the leader resumes, and could be unsafe by
    // then because another member has lost its disk.
    if (leader.isPaused) return;
    const index = leader.reconfigure(change);
    if (index === undefined) return;
    this.#proposedAt = index;
    const steps = change.changes.map(({ type, member }) => `${type} ${this.#world.replaceIdsWithNames(`${member}`)}`);
    this.#world.log.note('fault', leader.name, `proposes ${steps.join(', ')} (${change.transition}) at ${index}`);
  }

  /**
   * Picks random promotions and demotions. A learner is promoted only if it is running and caught up, because an absent
   * voter could leave the cluster without a quorum.
   */
  #drawChanges(leader: SimulatedMember, { voters, learners }: ConfigState): readonly SingleChange[] {
    const demoted = [...voters];
    const count =
      voters.length < VOTERS_MIN ? 0 : this.#random.integer(voters.length < DOUBLE_DEMOTION_VOTERS_MIN ? 2 : 3);
    while (demoted.length > count) demoted.splice(this.#random.integer(demoted.length), 1);

    const isReady = (id: number): boolean => {
      const progress = leader.replica?.raft.core.progress.get(id);
      const isReachable = this.#world.members.some(({ memberId, isUp }) => memberId === id && isUp);
      return (
        isReachable && progress?.recentlyActive === true && progress.match + 1 >= (leader.replica?.raft.commit ?? 0)
      );
    };
    const ready = learners.filter(isReady);
    const promoted = ready.length > 0 ? [this.#random.pick(ready)] : [];

    return [
      ...demoted.map((member) => ({ type: 'add-learner', member }) as const),
      ...promoted.map((member) => ({ type: 'add-voter', member }) as const),
    ];
  }

  #isChanging(): boolean {
    if (this.#isRemovalOutcomeUnknown || this.#world.rules.lastAppliedIndex < this.#proposedAt) return true;
    const change = this.#change;
    if (change === undefined) return false;
    const { config } = this.#world;
    const isBack = change.isLoss && config?.voters.includes(change.member.memberId) === true;
    if (isBack && config.votersOutgoing.length === 0) this.#change = undefined;
    return this.#change !== undefined;
  }

  /** Whether the member can safely be wiped, demoted or removed. */
  mayLose(member: SimulatedMember): boolean {
    const { config } = this.#world;
    if (config === undefined || this.#isChanging()) return false;
    const isSpare = config.voters.length >= VOTERS_MIN && config.voters.includes(member.memberId);
    if (!isSpare || config.votersOutgoing.length > 0) return false;
    return this.#isConfigPersistedBy(config.voters) && this.#isFirstStartPersisted(member, config.voters);
  }

  /**
   * Whether every voter has persisted the log entry that records this member's first start. Without that entry, a
   * restarted peer cannot tell whether the member lost its disk or has never run
   * (docs/internals/decisions/bootstrapping-from-a-list.md).
   */
  #isFirstStartPersisted({ memberId }: SimulatedMember, voters: readonly number[]): boolean {
    const replicas = this.#world.members.filter((member) => voters.includes(member.memberId));
    return replicas.every(({ replica }) => {
      if (replica === undefined) return false;
      const { memberList, appliedIndex } = replica.state;
      return (memberList.get(memberId)?.instance ?? '') !== '' && replica.raft.persistedIndex >= appliedIndex;
    });
  }

  /**
   * Whether each of the given members has persisted a commit index that covers the latest configuration. Until all
   * voters have done so, wiping a member is unsafe: they might keep using the old configuration, and wait forever for
   * the wiped member's vote.
   */
  #isConfigPersistedBy(voters: readonly number[]): boolean {
    const { rules, members } = this.#world;
    return voters.every((voter) => {
      const raft = members.find((member) => member.memberId === voter)?.replica?.raft;
      return raft !== undefined && raft.core.hardStatePersisted.commit >= rules.lastConfig;
    });
  }
}

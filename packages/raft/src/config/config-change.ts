/**
 * Configurations and the changes between them (Raft thesis chapter 4). Rules and error messages are those of
 * etcd-io/raft.
 *
 * Each majority of the old configuration must share a member with each majority of the new one. Otherwise each
 * configuration could elect its own leader.
 *
 * - Simple (thesis 4.1): one step may add or remove one voter, and any number of learners, which do not vote.
 * - Joint (thesis 4.3): larger changes pass through a configuration that needs a majority of both sets of voters.
 *
 *     voters=(1 2 3)                                     remove 1, add 4 and 5, make 2 a learner
 *     voters=(3 4 5)&&(1 2 3) learners_next=(2)          joint: new voters && old voters
 *     voters=(3 4 5) learners=(2)                        after leaving the joint configuration
 *
 * A member cannot be both a voter and a learner. Member 2 is still one of the old voters, so it becomes a learner only
 * when the joint configuration ends.
 */
import type { ConfigChange, ConfigState, MemberId, SingleChange } from '../common/types.js';

/** Maximum number of steps (SingleChange values) in one ConfigChange. */
export const CONFIG_CHANGES_MAX = 1_024;

/**
 * Thrown if a change does not fit the configuration, or the configuration is invalid. The messages are those of
 * etcd-io/raft.
 */
export class ConfigChangeError extends Error {
  override readonly name = 'ConfigChangeError';
}

/** Configuration of a member that does not belong to a cluster yet. */
export const EMPTY_CONFIG: ConfigState = Object.freeze({
  voters: Object.freeze([]),
  learners: Object.freeze([]),
  votersOutgoing: Object.freeze([]),
  learnersNext: Object.freeze([]),
  autoLeave: false,
});

/**
 * Applies one configuration change. The change may be simple, may enter a joint configuration, or may leave one. Every
 * member computes the same result.
 *
 * With the `auto` transition, a change enters a joint configuration only if it adds or removes more than one voter in
 * total. For example, removing a voter and adding a learner is a simple change. In contrast, etcd-io/raft enters a
 * joint configuration whenever a change has several steps.
 * @throws ConfigChangeError if the change does not fit `config`.
 */
export function applyConfigChange(config: ConfigState, change: ConfigChange): ConfigState {
  if (leavesJoint(change)) return leaveJoint(config);
  switch (change.transition) {
    case 'joint-implicit':
      return enterJoint(config, true, change.changes);
    case 'joint-explicit':
      return enterJoint(config, false, change.changes);
    case 'auto':
      return votersChanged(config, change.changes) > 1
        ? enterJoint(config, true, change.changes)
        : applySimpleChange(config, change.changes);
    default:
      throw new ConfigChangeError(`unexpected transition ${String(change.transition satisfies never)}`);
  }
}

/**
 * True if the change ends a joint configuration: it has no steps, and its transition is `auto`. With any other
 * transition, a change without steps starts a joint configuration.
 */
export function leavesJoint(change: ConfigChange): boolean {
  return change.changes.length === 0 && change.transition === 'auto';
}

/**
 * Enters a joint configuration (C_old to C_old,new). The old set of voters is the current one. The new set is the
 * result of applying `changes`.
 */
export function enterJoint(config: ConfigState, autoLeave: boolean, changes: readonly SingleChange[]): ConfigState {
  checkInvariants(config);
  if (isJoint(config)) throw new ConfigChangeError('config is already joint');
  if (config.voters.length === 0) throw new ConfigChangeError("can't make a zero-voter config joint");
  const draft = draftOf({ ...config, votersOutgoing: config.voters });
  applyChanges(draft, changes);
  return finishDraft(draft, autoLeave);
}

/**
 * Leaves a joint configuration (C_old,new to C_new). Drops the old set of voters and turns the members of
 * `learnersNext` into learners.
 */
export function leaveJoint(config: ConfigState): ConfigState {
  checkInvariants(config);
  if (!isJoint(config)) throw new ConfigChangeError("can't leave a non-joint config");
  const draft = draftOf(config);
  for (const member of draft.learnersNext) draft.learners.add(member);
  draft.learnersNext.clear();
  draft.votersOutgoing.clear();
  return finishDraft(draft, false);
}

/**
 * Applies a simple change, which adds or removes at most one voter and needs no joint configuration (Raft thesis 4.1,
 * figure 4.3).
 */
export function applySimpleChange(config: ConfigState, changes: readonly SingleChange[]): ConfigState {
  checkInvariants(config);
  if (isJoint(config)) throw new ConfigChangeError("can't apply simple config change in joint config");
  const draft = draftOf(config);
  applyChanges(draft, changes);
  if (symmetricDifference(config.voters, draft.voters) > 1) {
    throw new ConfigChangeError('more than one voter changed without entering joint config');
  }
  return finishDraft(draft, false);
}

/** All members of the configuration, in ascending order. */
export function configMembers(config: ConfigState): MemberId[] {
  const { voters, votersOutgoing, learners, learnersNext } = config;
  // Fast path: with only voters, there are no lists to merge.
  if (votersOutgoing.length === 0 && learners.length === 0 && learnersNext.length === 0) return [...voters];
  return sorted(new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]));
}

/** True if the member is a voter. In a joint configuration, both the old and the new voters count. */
export function isVoter(config: ConfigState, member: MemberId): boolean {
  return config.voters.includes(member) || config.votersOutgoing.includes(member);
}

/**
 * True if the member is a learner now. False for members in `learnersNext`, which vote until the joint configuration
 * ends.
 */
export function isLearner(config: ConfigState, member: MemberId): boolean {
  return config.learners.includes(member);
}

export function isJoint(config: ConfigState): boolean {
  return config.votersOutgoing.length > 0;
}

/**
 * Formats a configuration as etcd-io/raft does. Example: "voters=(1 2 3)&&(1) learners=(4) learners_next=(5)
 * autoleave".
 */
export function describeConfig(config: ConfigState): string {
  const parts = [`voters=${describeList(config.voters)}`];
  if (isJoint(config)) parts[0] += `&&${describeList(config.votersOutgoing)}`;
  if (config.learners.length > 0) parts.push(`learners=${describeList(config.learners)}`);
  if (config.learnersNext.length > 0) parts.push(`learners_next=${describeList(config.learnersNext)}`);
  if (config.autoLeave) parts.push('autoleave');
  return parts.join(' ');
}

/**
 * Checks the invariants that every configuration must satisfy. The initial, empty configuration is valid.
 * @throws ConfigChangeError for the first rule that is broken.
 */
export function checkInvariants(config: ConfigState): void {
  const { voters, votersOutgoing, learners, learnersNext } = config;
  checkList(voters);
  checkList(votersOutgoing);
  checkList(learners);
  checkList(learnersNext);

  for (const member of learnersNext) {
    // Every member in `learnersNext` must be an old voter that is waiting to become a learner when the joint
    // configuration ends. A member that is not an old voter has no need to wait, and belongs in `learners`.
    refuseIf(!votersOutgoing.includes(member), () => `${member} is in LearnersNext, but not Voters[1]`);
    refuseIf(voters.includes(member), () => `${member} is in LearnersNext and Voters[0]`);
    refuseIf(learners.includes(member), () => `${member} is in LearnersNext, but is already marked as learner`);
  }

  for (const member of learners) {
    refuseIf(votersOutgoing.includes(member), () => `${member} is in Learners and Voters[1]`);
    refuseIf(voters.includes(member), () => `${member} is in Learners and Voters[0]`);
  }

  if (isJoint(config)) {
    refuseIf(voters.length === 0, () => 'removed all voters');
  } else {
    refuseIf(config.autoLeave, () => 'AutoLeave must be false when not joint');
    refuseIf(voters.length === 0 && learners.length > 0, () => 'removed all voters');
  }
}

/**
 * A mutable copy of a configuration, to which changes are applied. In a joint configuration, `voters` is the new set of
 * voters.
 */
interface Draft {
  readonly voters: Set<MemberId>;
  readonly votersOutgoing: Set<MemberId>;
  readonly learners: Set<MemberId>;
  readonly learnersNext: Set<MemberId>;
}

function draftOf(config: ConfigState): Draft {
  return {
    voters: new Set(config.voters),
    votersOutgoing: new Set(config.votersOutgoing),
    learners: new Set(config.learners),
    learnersNext: new Set(config.learnersNext),
  };
}

function finishDraft(draft: Draft, autoLeave: boolean): ConfigState {
  const config: ConfigState = {
    voters: sorted(draft.voters),
    learners: sorted(draft.learners),
    votersOutgoing: sorted(draft.votersOutgoing),
    learnersNext: sorted(draft.learnersNext),
    autoLeave,
  };
  checkInvariants(config);
  return config;
}

/**
 * Applies changes in order. A later change of a member overrides an earlier one, and a change without effect is
 * allowed.
 */
function applyChanges(draft: Draft, changes: readonly SingleChange[]): void {
  refuseIf(changes.length > CONFIG_CHANGES_MAX, () => `more than ${CONFIG_CHANGES_MAX} changes at once`);

  for (const { type, member } of changes) {
    // The application can cancel an individual change by setting its member id to 0.
    if (member === 0) continue;
    switch (type) {
      case 'add-voter':
        removeMember(draft, member);
        draft.voters.add(member);
        break;
      case 'add-learner':
        removeMember(draft, member);
        (draft.votersOutgoing.has(member) ? draft.learnersNext : draft.learners).add(member);
        break;
      case 'remove':
        removeMember(draft, member);
        break;
      case 'update':
        break;
      default:
        throw new ConfigChangeError(`unexpected conf type ${String(type satisfies never)}`);
    }
  }

  refuseIf(draft.voters.size === 0, () => 'removed all voters');
}

/**
 * Removes the member from a draft configuration. If the draft is joint, the set of old voters is left unchanged, even
 * if it contains the member.
 */
function removeMember(draft: Draft, member: MemberId): void {
  draft.voters.delete(member);
  draft.learners.delete(member);
  draft.learnersNext.delete(member);
}

/** Number of voters that the changes add or remove. */
function votersChanged(config: ConfigState, changes: readonly SingleChange[]): number {
  const draft = draftOf(config);
  applyChanges(draft, changes);
  return symmetricDifference(config.voters, draft.voters);
}

function symmetricDifference(before: readonly MemberId[], after: ReadonlySet<MemberId>): number {
  let kept = 0;
  for (const member of before) if (after.has(member)) kept += 1;
  return before.length - kept + (after.size - kept);
}

function checkList(list: readonly MemberId[]): void {
  let previous = 0;
  for (const member of list) {
    refuseIf(!Number.isSafeInteger(member) || member <= 0, () => `${member} is not a valid member id`);
    refuseIf(member <= previous, () => `member list ${describeList(list)} is unsorted or contains duplicates`);
    previous = member;
  }
}

function refuseIf(condition: boolean, message: () => string): void {
  if (condition) throw new ConfigChangeError(message());
}

function sorted(members: ReadonlySet<MemberId>): MemberId[] {
  return [...members].toSorted(ascending);
}

function ascending(a: MemberId, b: MemberId): number {
  return a - b;
}

function describeList(members: readonly MemberId[]): string {
  return `(${members.join(' ')})`;
}

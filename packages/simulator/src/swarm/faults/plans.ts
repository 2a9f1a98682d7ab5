/**
 * Fault plans: scripted fault sequences that reach corner cases which random faults seldom hit. Random faults could in
 * principle produce every such sequence. A scenario has at most one plan, which is repeated with new random timings,
 * target members and variations.
 */
import { ListedBootstrap } from '../../world/bootstrap.js';
import type { SimulatedMember } from '../../world/member.js';
import type { PlanName } from '../../world/scenario.js';
import { headerOnlySegment } from './bare-header.js';
import { busyLoop } from './busy-loop.js';
import { linkOf, linksBetween } from './cuts.js';
import { falseFailureHints } from './false-hints.js';
import { figureEight } from './figure-eight.js';
import { laggingFollower } from './laggard.js';
import { MEMBERS_MAX } from './membership.js';
import { oneWayRemoval } from './one-way-removal.js';
import { changeAddresses, forcedMember, lostVolume, twoJoins } from './operators.js';
import type { ClusterRoles, FaultPlan, PlanContext } from './plan-context.js';
import { rollingUpgrade } from './rolling-upgrade.js';
import { secondMachine } from './second-machine.js';
import { tornWrite } from './torn-write.js';

export const PLANS: Readonly<Record<PlanName, (context: PlanContext) => FaultPlan>> = {
  'lonely-leader': isolatedLeader,
  'cut-tail': truncatedLogTail,
  'late-answers': lateReadAcks,
  'frozen-leader': frozenLeader,
  'voters-restart': votersRestart,
  'transfer-cut': transferCut,
  'hung-voter': hungVoter,
  'hasty-campaign': campaignBeforeConfigApplied,
  'figure-eight': figureEight,
  laggard: laggingFollower,
  'bare-header': headerOnlySegment,
  'joint-changes': jointChanges,
  'damaged-disk': damagedDisk,
  farewell: replayRemovedMember,
  'retiring-leader': demotedLeader,
  'forgotten-founder': wipeInitialMember,
  'forgetful-founder': bootstrapTwice,
  'busy-loop': busyLoop,
  'forced-member': forcedMember,
  'lost-volume': lostVolume,
  'moving-day': changeAddresses,
  'two-joins': twoJoins,
  'rolling-upgrade': rollingUpgrade,
  'torn-write': tornWrite,
  'second-machine': secondMachine,
  'false-signs': falseFailureHints,
  'one-way-removal': oneWayRemoval,
};

/**
 * Waits until a random moment between two of the leader's quorum checks. The random timing varies how long the leader
 * takes to step down once it is isolated.
 */
function* waitWithinQuorumCheck(context: PlanContext, { leader }: ClusterRoles): FaultPlan {
  const share = context.random.between(0, 0.9);
  const { electionTicks } = context.world.scenario;
  yield* context.until(() => (leader.replica?.raft.core.electionElapsed ?? 0) >= share * electionTicks, 1);
}

/**
 * Cuts the leader off from the majority. A few other voters may stay on the leader's side. The partition ends a random
 * time after a new leader takes over.
 */
function* isolatedLeader(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;
  const companions = context.random.integer(Math.ceil(others.length / 2));
  yield* waitWithinQuorumCheck(context, roles);
  context.cut(linksBetween([leader, ...others.slice(0, companions)], others.slice(companions)));
  yield* context.until(() => context.hasLeaderAfter(term), 4);
  yield* context.sleep(context.random.between(0, context.electionMs));
}

/**
 * Fault plan: a new leader overwrites the uncommitted entries of an old leader that was isolated. The old leader's log
 * gets shorter as a result, and the old leader then crashes.
 */
function* truncatedLogTail(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;
  const { world, random } = context;

  const links = linksBetween([leader], others);
  context.cut(links);
  const hasTail = (): boolean => {
    const raft = leader.replica?.raft;
    return raft !== undefined && raft.persistedIndex > raft.commit + 1;
  };
  yield* context.until(hasTail, 2);

  context.suspendWrites();
  yield* context.until(() => context.hasLeaderAfter(term), 4);
  context.uncut(links);
  yield* context.until(() => (leader.replica?.raft.core.log.lastTerm ?? 0) > term, 3);
  yield* context.sleep(random.between(0, 2 * world.scenario.diskLatencyMaxMs + 2));

  leader.crash(world.drawCrashKind(random), 'cut tail');
  leader.start();
  context.resumeWrites();
  yield* context.sleep(context.electionMs);
}

/**
 * Fault plan that tests stale read confirmations:
 * 1. The leader starts a read, and the followers' acknowledgements are delayed.
 * 2. A new leader is elected, and the old leader starts a second read.
 * 3. The delayed acknowledgements reach the old leader.
 */
function* lateReadAcks(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;

  yield* waitWithinQuorumCheck(context, roles);
  context.delay(leader, 'everything');
  leader.read(() => {});
  const { latencyMaxMs, turnDelayMs, tickMs } = context.world.scenario;
  yield* context.sleep(2 * latencyMaxMs + 2 * turnDelayMs + context.random.between(0, tickMs));

  context.cut(linksBetween([leader], others));
  const isAlone = (): boolean => leader.replica?.raft.role !== 'leader' || leader.replica.raft.term !== term;
  yield* context.until(() => context.hasLeaderAfter(term) || isAlone(), 4);

  leader.read(() => {});
  yield* context.sleep(2 * turnDelayMs);
  context.release(leader);
  yield* context.sleep(context.random.between(0, context.electionMs / 2));
}

/**
 * Pauses the leader while writes are in flight. The pause lasts until a new leader has compacted away the log entries
 * that the old leader would need to catch up.
 */
function* frozenLeader(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, term } = roles;
  const { latencyMaxMs, turnDelayMs } = context.world.scenario;

  const isWriting = (): boolean => {
    const raft = leader.replica?.raft;
    return raft !== undefined && raft.lastIndex > raft.commit;
  };
  yield* context.until(isWriting, 2);
  yield* context.sleep(context.random.between(0, latencyMaxMs + turnDelayMs));

  context.pause(leader);
  const end = leader.replica?.raft.lastIndex ?? 0;
  const isBehind = ({ replica }: SimulatedMember): boolean =>
    replica?.raft.role === 'leader' && replica.raft.term > term && replica.raft.core.log.compactedIndex > end;
  yield* context.until(() => context.world.members.some(isBehind), 12);
}

/**
 * Fault plan that tests reads served under the leader's lease:
 *
 * 1. Wait until all logs are equal, so that any candidate can win an election.
 * 2. Cut the leader off from some voters. The voters that stay connected keep the leader's lease alive.
 * 3. Just before an election starts, restart the connected voters, so that they forget the lease.
 */
function* votersRestart(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;
  const count = Math.floor((others.length + 1) / 2);
  const connected = others.slice(0, count);
  const rest = others.slice(count);

  context.suspendWrites();
  const isEqual = ({ replica }: SimulatedMember): boolean =>
    replica?.raft.persistedIndex === leader.replica?.raft.lastIndex;
  if (!(yield* context.until(() => others.every(isEqual), 2))) return;

  context.cut(linksBetween([leader], rest));
  const { tickMs, diskLatencyMaxMs } = context.world.scenario;
  const leadMs = context.random.between(0.5, 2) * (10 + 4 * diskLatencyMaxMs);
  const isAboutTo = ({ replica }: SimulatedMember): boolean => {
    const core = replica?.raft.core;
    return core !== undefined && (core.electionTimeout - core.electionElapsed) * tickMs <= leadMs;
  };
  yield* context.until(() => rest.some(isAboutTo), 3);

  context.cut(linksBetween([leader], connected));
  for (const member of connected) {
    member.crash('kill', 'voters restart');
    member.start();
  }
  yield* context.until(() => context.hasLeaderAfter(term), 2);

  context.resumeWrites();
  yield* context.sleep(context.random.between(0, context.electionMs));
}

/** Fault plan: the leader starts a leadership transfer and is then cut off, so that it does not learn the result. */
function* transferCut(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;
  const [target] = others;
  if (target === undefined) return;

  if (context.random.chance(0.5)) context.suspendWrites();
  leader.administer({ kind: 'transfer', target: target.memberId }, () => {});
  const raft = leader.replica?.raft;
  yield* context.until(() => raft?.core.leaseBroken === true, 2);

  context.cut(others.map((other) => linkOf(other, leader)));
  yield* context.until(() => (target.replica?.raft.term ?? 0) > term, 1);
  context.cut(others.map((other) => linkOf(leader, other)));
  yield* context.until(() => context.hasLeaderAfter(term), 2);

  context.resumeWrites();
  yield* context.sleep(context.random.between(0, context.electionMs));
}

/** Fault plan: a voter with unpersisted entries receives a vote request from a candidate that lacks those entries. */
function* hungVoter(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;
  const [voter, candidate] = others as [SimulatedMember, SimulatedMember];

  context.cut(linksBetween([leader], [candidate]));
  context.hangDisk(voter);
  const hasMore = (): boolean => {
    const raft = voter.replica?.raft;
    const other = candidate.replica?.raft.lastIndex ?? 0;
    return raft !== undefined && raft.lastIndex > raft.persistedIndex && raft.lastIndex > other;
  };
  yield* context.until(hasMore, 2);

  context.cut(linksBetween([leader], others));
  yield* context.until(() => context.hasLeaderAfter(term), context.random.between(1, 4));
}

/**
 * Fault plan: members start elections after learning that a configuration change is committed, but before applying the
 * change.
 */
function* campaignBeforeConfigApplied(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others } = roles;

  for (const member of others) {
    let handledCommit = 0;
    context.onStep(member, () => {
      const raft = member.replica?.raft;
      if (raft?.core.hasUnappliedConfig !== true || raft.commit === handledCommit) return;
      handledCommit = raft.commit;
      member.campaign();
    });
  }

  const [other] = others as [SimulatedMember];
  leader.reconfigure({
    changes: [{ type: 'update', member: other.memberId }],
    transition: 'auto',
    context: new Uint8Array(0),
  });
  yield* context.sleep(context.random.between(0, 2 * context.electionMs));
}

/** Repeatedly promotes and demotes several members at once, while members restart and the leader is partly cut off. */
function* jointChanges(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others } = roles;

  const isJoint = (): boolean => (context.world.config?.votersOutgoing.length ?? 0) > 0;
  if (!isJoint()) context.membership.reconfigure();
  yield* context.until(isJoint, 1);

  if (isJoint() && context.random.chance(0.5)) {
    const [victim = leader] = context.random.chance(0.5) ? others : [leader];
    victim.crash(context.world.drawCrashKind(context.random), 'joint changes');
    victim.start();
  } else if (context.random.chance(0.5)) {
    context.cut(linksBetween([leader], others.slice(0, Math.floor(others.length / 2))));
  }

  yield* context.sleep(context.random.between(0, 2 * context.electionMs));
  if (isJoint()) context.membership.reconfigure();
}

/** Corrupts a stopped member's disk. If the member then rejects its data directory, an operator replaces the member. */
function* damagedDisk(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const [victim] = roles.others as [SimulatedMember];
  const kind = context.random.pick(['bit-rot', 'bit-rot', 'bit-rot', 'lost-segment', 'lost-log'] as const);
  context.membership.damage(victim, kind);
  victim.start();
  yield* context.sleep(context.random.between(0, 2 * context.electionMs));
}

/** Removes a member, then replays its earlier frames to the leader. */
function* replayRemovedMember(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others } = roles;
  const [victim] = others as [SimulatedMember];
  const { memberId } = victim;

  const { inbox } = leader;
  inbox?.startRecording();
  yield* context.sleep(context.random.between(0, context.electionMs));

  context.membership.remove(victim);
  const isGone = (): boolean => leader.replica?.state.memberList.isRemoved(memberId) === true;
  const isRemoved = yield* context.until(isGone, 4);

  yield* context.sleep(context.random.between(0, context.electionMs / 4));
  if (inbox === leader.inbox) inbox?.replay();

  // Add a replacement, so that the plan does not run out of members to remove.
  if (isRemoved && context.world.members.length < MEMBERS_MAX) context.world.addMember().start();
  yield* context.sleep(context.random.between(0, 4 * context.electionMs));
}

/**
 * Fault plan: the leader is demoted to a learner, and a member that acknowledged the demotion loses power. The old
 * leader is then promoted again.
 */
function* demotedLeader(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others } = roles;
  const [victim] = others as [SimulatedMember];

  if (context.random.chance(0.7)) context.suspendWrites();
  context.membership.demoteLeader(leader);
  const isKnown = (): boolean => leader.replica?.raft.core.removalAcks.has(victim.memberId) === true;
  let isDone = false;
  context.onStep(leader, () => {
    if (isDone || !isKnown()) return;
    isDone = true;
    context.world.schedule.after(0, () => victim.crash('power', 'retiring leader'));
  });
  yield* context.until(() => isDone, 4);

  victim.start();
  context.resumeWrites();
  yield* context.sleep(context.random.between(0, context.electionMs));

  context.membership.promote(context.world.leader ?? leader);
  yield* context.sleep(context.random.between(0, context.electionMs));
}

/**
 * Fault plan: a bootstrap member must not bootstrap the cluster again after losing its disk.
 *
 * The member loses its disk just after the cluster has committed the entry that records the member's first start. The
 * other members then restart, before they have persisted the new commit index.
 */
function* wipeInitialMember(context: PlanContext): FaultPlan {
  context.suspendWrites();
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const members = context.shuffle([roles.leader, ...roles.others]);
  const [victim = roles.leader, ...others] = members;
  if (!(yield* context.until(() => context.membership.mayLose(victim), 4))) return;
  context.membership.wipe(victim);
  for (const member of others) {
    member.crash(context.world.drawCrashKind(context.random), 'forgotten founder');
    member.start();
  }
  victim.start();
  yield* context.sleep(context.random.between(0, 4 * context.electionMs));
}

/**
 * Fault plan: the member that created the cluster loses its disk and creates the cluster again, sometimes while
 * isolated. That member must accept nothing from the members of the original cluster. It must stop as soon as it has
 * contact with one of them.
 */
function* bootstrapTwice(context: PlanContext): FaultPlan {
  const { bootstrap: founding, members } = context.world;
  const initialMember = members.find(
    (member) => founding instanceof ListedBootstrap && member === founding.initialMember,
  );
  if (!(founding instanceof ListedBootstrap) || initialMember === undefined) return;
  if (!(yield* context.until(() => context.membership.mayLose(initialMember), 10)) || !founding.armSecondBootstrap()) {
    return;
  }

  const links = linksBetween(
    [initialMember],
    context.world.members.filter((member) => member !== initialMember),
  );
  const isCutOff = context.random.chance(0.7);
  if (isCutOff) context.cut(links);

  context.membership.wipe(initialMember);
  initialMember.start();
  if (isCutOff) {
    yield* context.sleep(context.random.between(0, 2 * context.electionMs));
    context.uncut(links);
  }
  yield* context.sleep(context.random.between(0, 8 * context.electionMs));
}

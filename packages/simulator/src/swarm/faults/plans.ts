/**
 * Fault plans: scripted fault sequences that reach corner cases which random faults seldom hit. Random faults could in principle produce
 * every such sequence. A scenario has at most one plan, which is repeated with new random timings, target members and variations.
 */
import { ListedBootstrap } from '../../world/bootstrap.js';
import type { SimulatedMember } from '../../world/member.js';
import type { PlanName } from '../../world/scenario.js';
import { bareHeader } from './bare-header.js';
import { busyLoop } from './busy-loop.js';
import { linkOf, linksBetween } from './cuts.js';
import { falseSigns } from './false-signs.js';
import { figureEight } from './figure-eight.js';
import { laggard } from './laggard.js';
import { MEMBERS_MAX } from './membership.js';
import { oneWayRemoval } from './one-way-removal.js';
import { forcedMember, lostVolume, movingDay, twoJoins } from './operators.js';
import { rollingUpgrade } from './rolling-upgrade.js';
import { secondMachine } from './second-machine.js';
import type { FaultPlan, Scene, Stage } from './stage.js';
import { tornWrite } from './torn-write.js';

export const PLANS: Readonly<Record<PlanName, (stage: Stage) => FaultPlan>> = {
  'lonely-leader': lonelyLeader,
  'cut-tail': cutTail,
  'late-answers': lateAnswers,
  'frozen-leader': frozenLeader,
  'voters-restart': votersRestart,
  'transfer-cut': transferCut,
  'hung-voter': hungVoter,
  'hasty-campaign': hastyCampaign,
  'figure-eight': figureEight,
  laggard,
  'bare-header': bareHeader,
  'joint-changes': jointChanges,
  'damaged-disk': damagedDisk,
  farewell,
  'retiring-leader': retiringLeader,
  'forgotten-founder': forgottenFounder,
  'forgetful-founder': forgetfulFounder,
  'busy-loop': busyLoop,
  'forced-member': forcedMember,
  'lost-volume': lostVolume,
  'moving-day': movingDay,
  'two-joins': twoJoins,
  'rolling-upgrade': rollingUpgrade,
  'torn-write': tornWrite,
  'second-machine': secondMachine,
  'false-signs': falseSigns,
  'one-way-removal': oneWayRemoval,
};

/**
 * Waits until a random moment between two of the leader's quorum checks. The random timing varies how long the leader takes to step down
 * once it is isolated.
 */
function* lateInItsCheck(stage: Stage, { leader }: Scene): FaultPlan {
  const share = stage.random.between(0, 0.9);
  const { electionTicks } = stage.world.scenario;
  yield* stage.until(() => (leader.replica?.raft.core.electionElapsed ?? 0) >= share * electionTicks, 1);
}

/**
 * Cuts the leader off from the majority. A few other voters may stay on the leader's side. The partition ends a random time after a new
 * leader takes over.
 */
function* lonelyLeader(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  const companions = stage.random.integer(Math.ceil(others.length / 2));
  yield* lateInItsCheck(stage, scene);
  stage.cut(linksBetween([leader, ...others.slice(0, companions)], others.slice(companions)));
  yield* stage.until(() => stage.isSucceeded(term), 4);
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
}

/**
 * Fault plan: a new leader overwrites the uncommitted entries of an old leader that was isolated. The old leader's log gets shorter as a
 * result, and the old leader then crashes.
 */
function* cutTail(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  const { world, random } = stage;
  const links = linksBetween([leader], others);
  stage.cut(links);
  const hasTail = (): boolean => {
    const raft = leader.replica?.raft;
    return raft !== undefined && raft.persistedIndex > raft.commit + 1;
  };
  yield* stage.until(hasTail, 2);
  stage.quiet();
  yield* stage.until(() => stage.isSucceeded(term), 4);
  stage.uncut(links);
  yield* stage.until(() => (leader.replica?.raft.core.log.lastTerm ?? 0) > term, 3);
  yield* stage.sleep(random.between(0, 2 * world.scenario.diskLatencyMaxMs + 2));
  leader.crash(world.drawCrashKind(random), 'cut tail');
  leader.start();
  stage.loud();
  yield* stage.sleep(stage.electionMs);
}

/**
 * Fault plan that tests stale read confirmations:
 * 1. The leader starts a read, and the followers' acknowledgements are delayed.
 * 2. A new leader is elected, and the old leader starts a second read.
 * 3. The delayed acknowledgements reach the old leader.
 */
function* lateAnswers(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  yield* lateInItsCheck(stage, scene);
  stage.delay(leader, 'everything');
  leader.read(() => {});
  const { latencyMaxMs, turnDelayMs, tickMs } = stage.world.scenario;
  yield* stage.sleep(2 * latencyMaxMs + 2 * turnDelayMs + stage.random.between(0, tickMs));
  stage.cut(linksBetween([leader], others));
  const isAlone = (): boolean => leader.replica?.raft.role !== 'leader' || leader.replica.raft.term !== term;
  yield* stage.until(() => stage.isSucceeded(term) || isAlone(), 4);
  leader.read(() => {});
  yield* stage.sleep(2 * turnDelayMs);
  stage.release(leader);
  yield* stage.sleep(stage.random.between(0, stage.electionMs / 2));
}

/**
 * Pauses the leader while writes are in flight. The pause lasts until a new leader has compacted away the log entries that the old leader
 * would need to catch up.
 */
function* frozenLeader(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, term } = scene;
  const { latencyMaxMs, turnDelayMs } = stage.world.scenario;
  const isWriting = (): boolean => {
    const raft = leader.replica?.raft;
    return raft !== undefined && raft.lastIndex > raft.commit;
  };
  yield* stage.until(isWriting, 2);
  yield* stage.sleep(stage.random.between(0, latencyMaxMs + turnDelayMs));
  stage.pause(leader);
  const end = leader.replica?.raft.lastIndex ?? 0;
  const isBehind = ({ replica }: SimulatedMember): boolean =>
    replica?.raft.role === 'leader' && replica.raft.term > term && replica.raft.core.log.compactedIndex > end;
  yield* stage.until(() => stage.world.members.some(isBehind), 12);
}

/**
 * Fault plan that tests reads served under the leader's lease:
 *
 * 1. Wait until all logs are equal, so that any candidate can win an election.
 * 2. Cut the leader off from some voters. The voters that stay connected keep the leader's lease alive.
 * 3. Just before an election starts, restart the connected voters, so that they forget the lease.
 */
function* votersRestart(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  const count = Math.floor((others.length + 1) / 2);
  const company = others.slice(0, count);
  const rest = others.slice(count);
  stage.quiet();
  const isEqual = ({ replica }: SimulatedMember): boolean =>
    replica?.raft.persistedIndex === leader.replica?.raft.lastIndex;
  if (!(yield* stage.until(() => others.every(isEqual), 2))) return;
  stage.cut(linksBetween([leader], rest));
  const { tickMs, diskLatencyMaxMs } = stage.world.scenario;
  const leadMs = stage.random.between(0.5, 2) * (10 + 4 * diskLatencyMaxMs);
  const isAboutTo = ({ replica }: SimulatedMember): boolean => {
    const core = replica?.raft.core;
    return core !== undefined && (core.electionTimeout - core.electionElapsed) * tickMs <= leadMs;
  };
  yield* stage.until(() => rest.some(isAboutTo), 3);
  stage.cut(linksBetween([leader], company));
  for (const member of company) {
    member.crash('kill', 'voters restart');
    member.start();
  }
  yield* stage.until(() => stage.isSucceeded(term), 2);
  stage.loud();
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
}

/** Fault plan: the leader starts a leadership transfer and is then cut off, so that it does not learn the result. */
function* transferCut(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  const [target] = others;
  if (target === undefined) return;
  if (stage.random.chance(0.5)) stage.quiet();
  leader.administer({ kind: 'transfer', target: target.memberId }, () => {});
  const raft = leader.replica?.raft;
  yield* stage.until(() => raft?.core.leaseBroken === true, 2);
  stage.cut(others.map((other) => linkOf(other, leader)));
  yield* stage.until(() => (target.replica?.raft.term ?? 0) > term, 1);
  stage.cut(others.map((other) => linkOf(leader, other)));
  yield* stage.until(() => stage.isSucceeded(term), 2);
  stage.loud();
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
}

/** Fault plan: a voter with unpersisted entries receives a vote request from a candidate that lacks those entries. */
function* hungVoter(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  const [voter, candidate] = others as [SimulatedMember, SimulatedMember];
  stage.cut(linksBetween([leader], [candidate]));
  stage.hang(voter);
  const hasMore = (): boolean => {
    const raft = voter.replica?.raft;
    const other = candidate.replica?.raft.lastIndex ?? 0;
    return raft !== undefined && raft.lastIndex > raft.persistedIndex && raft.lastIndex > other;
  };
  yield* stage.until(hasMore, 2);
  stage.cut(linksBetween([leader], others));
  yield* stage.until(() => stage.isSucceeded(term), stage.random.between(1, 4));
}

/** Fault plan: members start elections after learning that a configuration change is committed, but before applying the change. */
function* hastyCampaign(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others } = scene;
  for (const member of others) {
    let told = 0;
    stage.follow(member, () => {
      const raft = member.replica?.raft;
      if (raft?.core.hasUnappliedConfig !== true || raft.commit === told) return;
      told = raft.commit;
      member.campaign();
    });
  }
  const [other] = others as [SimulatedMember];
  leader.reconfigure({
    changes: [{ type: 'update', member: other.memberId }],
    transition: 'auto',
    context: new Uint8Array(0),
  });
  yield* stage.sleep(stage.random.between(0, 2 * stage.electionMs));
}

/** Repeatedly promotes and demotes several members at once, while members restart and the leader is partly cut off. */
function* jointChanges(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others } = scene;
  const isJoint = (): boolean => (stage.world.config?.votersOutgoing.length ?? 0) > 0;
  if (!isJoint()) stage.membership.reconfigure();
  yield* stage.until(isJoint, 1);
  if (isJoint() && stage.random.chance(0.5)) {
    const [victim = leader] = stage.random.chance(0.5) ? others : [leader];
    victim.crash(stage.world.drawCrashKind(stage.random), 'joint changes');
    victim.start();
  } else if (stage.random.chance(0.5)) {
    stage.cut(linksBetween([leader], others.slice(0, Math.floor(others.length / 2))));
  }
  yield* stage.sleep(stage.random.between(0, 2 * stage.electionMs));
  if (isJoint()) stage.membership.reconfigure();
}

/** Corrupts a stopped member's disk. If the member then rejects its data directory, an operator replaces the member. */
function* damagedDisk(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const [victim] = scene.others as [SimulatedMember];
  const kind = stage.random.pick(['bit-rot', 'bit-rot', 'bit-rot', 'lost-segment', 'lost-log'] as const);
  stage.membership.damage(victim, kind);
  victim.start();
  yield* stage.sleep(stage.random.between(0, 2 * stage.electionMs));
}

/** Removes a member, then replays its earlier frames to the leader. */
function* farewell(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others } = scene;
  const [victim] = others as [SimulatedMember];
  const { memberId } = victim;
  const { inbox } = leader;
  inbox?.remember();
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
  stage.membership.remove(victim);
  const isGone = (): boolean => leader.replica?.state.directory.isRemoved(memberId) === true;
  const isRemoved = yield* stage.until(isGone, 4);
  yield* stage.sleep(stage.random.between(0, stage.electionMs / 4));
  if (inbox === leader.inbox) inbox?.repeat();
  // Add a replacement, so that the plan does not run out of members to remove.
  if (isRemoved && stage.world.members.length < MEMBERS_MAX) stage.world.addMember().start();
  yield* stage.sleep(stage.random.between(0, 4 * stage.electionMs));
}

/**
 * Fault plan: the leader is demoted to a learner, and a member that acknowledged the demotion loses power. The old leader is then promoted
 * again.
 */
function* retiringLeader(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others } = scene;
  const [victim] = others as [SimulatedMember];
  if (stage.random.chance(0.7)) stage.quiet();
  stage.membership.retire(leader);
  const isKnown = (): boolean => leader.replica?.raft.core.farewellKnown.has(victim.memberId) === true;
  let isDone = false;
  stage.follow(leader, () => {
    if (isDone || !isKnown()) return;
    isDone = true;
    stage.world.schedule.after(0, () => victim.crash('power', 'retiring leader'));
  });
  yield* stage.until(() => isDone, 4);
  victim.start();
  stage.loud();
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
  stage.membership.promote(stage.world.leader ?? leader);
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
}

/**
 * Fault plan: a bootstrap member must not bootstrap the cluster again after losing its disk.
 *
 * The member loses its disk just after the cluster has committed the entry that records the member's first start. The other members then
 * restart, before they have persisted the new commit index.
 */
function* forgottenFounder(stage: Stage): FaultPlan {
  stage.quiet();
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const members = stage.shuffle([scene.leader, ...scene.others]);
  const [victim = scene.leader, ...others] = members;
  if (!(yield* stage.until(() => stage.membership.mayLose(victim), 4))) return;
  stage.membership.wipe(victim);
  for (const member of others) {
    member.crash(stage.world.drawCrashKind(stage.random), 'forgotten founder');
    member.start();
  }
  victim.start();
  yield* stage.sleep(stage.random.between(0, 4 * stage.electionMs));
}

/**
 * Fault plan: the member that created the cluster loses its disk and creates the cluster again, sometimes while isolated. That member must
 * accept nothing from the members of the original cluster. It must stop as soon as it has contact with one of them.
 */
function* forgetfulFounder(stage: Stage): FaultPlan {
  const { founding, members } = stage.world;
  const founder = members.find((member) => founding instanceof ListedBootstrap && member === founding.founder);
  if (!(founding instanceof ListedBootstrap) || founder === undefined) return;
  if (!(yield* stage.until(() => stage.membership.mayLose(founder), 10)) || !founding.forget()) return;
  const links = linksBetween(
    [founder],
    stage.world.members.filter((member) => member !== founder),
  );
  const isCutOff = stage.random.chance(0.7);
  if (isCutOff) stage.cut(links);
  stage.membership.wipe(founder);
  founder.start();
  if (isCutOff) {
    yield* stage.sleep(stage.random.between(0, 2 * stage.electionMs));
    stage.uncut(links);
  }
  yield* stage.sleep(stage.random.between(0, 8 * stage.electionMs));
}

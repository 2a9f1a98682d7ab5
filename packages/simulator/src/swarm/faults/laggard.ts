/**
 * Fault plan: a follower falls so far behind that it needs a snapshot. A further fault is injected around the
 * snapshot's installation.
 */
import type { SimulatedMember } from '../../world/member.js';
import { linksBetween } from './cuts.js';
import type { ClusterRoles, FaultPlan, PlanContext } from './plan-context.js';

type InstallFault = (context: PlanContext, roles: ClusterRoles, victim: SimulatedMember) => FaultPlan;

export function* laggingFollower(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others } = roles;
  const [victim] = others as [SimulatedMember, ...SimulatedMember[]];

  const fault = context.random.pick<InstallFault>([
    crashAfterInstall,
    campaignDuringInstall,
    snapshotDuringInstall,
    replayAfterInstall,
  ]);
  const isTaking = fault === snapshotDuringInstall && (yield* stallNextSnapshot(context, victim));
  if (fault === snapshotDuringInstall && !isTaking) return;

  const links = linksBetween([victim], context.world.members);
  context.cut(links);
  const isBehind = (): boolean => {
    const { raft } = context.world.leader?.replica ?? {};
    return raft !== undefined && raft.core.log.compactedIndex > (victim.replica?.raft.lastIndex ?? 0);
  };
  const isSent = yield* context.until(isBehind, 12);
  if (!isSent || victim.replica === undefined || context.world.leader !== leader) return;

  if (fault === replayAfterInstall) victim.inbox?.startRecording();
  context.uncut(links);
  yield* fault(context, roles, victim);
}

/**
 * Fault plan: a follower crashes soon after installing a snapshot from the leader, while some writes may not be durable
 * yet.
 */
function* crashAfterInstall(context: PlanContext, _roles: ClusterRoles, victim: SimulatedMember): FaultPlan {
  const { world, random } = context;
  const kind = world.drawCrashKind(random);
  const afterMs = random.chance(0.5) ? 0 : random.between(0, 2 * world.scenario.diskLatencyMaxMs);
  let isDone = false;
  context.onTrace(victim, (name) => {
    if (name !== 'snapshot-installed' || isDone) return;
    isDone = true;
    world.schedule.after(afterMs, () => victim.crash(kind, 'laggard'));
  });
  yield* context.until(() => isDone, 6);
}

/**
 * Fault plan: a follower installs a snapshot, and its disk hangs during the log reset that follows. The leader is then
 * cut off, and the follower starts elections.
 */
function* campaignDuringInstall(
  context: PlanContext,
  { leader, others }: ClusterRoles,
  victim: SimulatedMember,
): FaultPlan {
  let isDone = false;
  context.onTrace(victim, (name) => {
    if (name !== 'snapshot-installed' || isDone) return;
    isDone = true;
    context.hangDisk(victim);
    context.cut(linksBetween([leader], [victim, ...others]));
  });
  if (!(yield* context.until(() => isDone, 6))) return;

  const isOver = (): boolean => {
    if (context.random.chance(0.2)) victim.campaign();
    return false;
  };
  yield* context.until(isOver, 3);
}

/**
 * Fault plan: a follower starts taking a snapshot of its own, but finishes only after installing a newer snapshot from
 * the leader.
 */
function* snapshotDuringInstall(context: PlanContext, _roles: ClusterRoles, victim: SimulatedMember): FaultPlan {
  let isInstalled = false;
  context.onTrace(victim, (name) => {
    isInstalled ||= name === 'snapshot-installed';
  });
  yield* context.until(() => isInstalled, 8);
  yield* context.sleep(context.random.between(0, context.world.scenario.diskLatencyMaxMs));
  victim.stall.end();
  yield* context.sleep(context.electionMs);
}

/** Stalls the disk writes of the follower's next snapshot. */
function* stallNextSnapshot(context: PlanContext, victim: SimulatedMember): Generator<void, boolean> {
  let isTaking = false;
  context.onTrace(victim, (name, data) => {
    if (name !== 'snapshot-begin' || isTaking) return;
    isTaking = true;
    victim.stall.begin(`-${Number(data['index']).toString(16).padStart(16, '0')}.snap`);
  });
  context.undoLater(() => victim.stall.end());
  yield* context.until(() => isTaking, 6);
  return isTaking;
}

/** Replays all frames of a snapshot transfer after the follower has installed that snapshot. */
function* replayAfterInstall(context: PlanContext, _roles: ClusterRoles, victim: SimulatedMember): FaultPlan {
  let isInstalled = false;
  context.onTrace(victim, (name) => {
    isInstalled ||= name === 'snapshot-installed';
  });
  yield* context.until(() => isInstalled, 6);
  yield* context.sleep(context.random.between(0, context.electionMs));
  victim.inbox?.replay();
  yield* context.sleep(context.random.between(0, context.electionMs));
}

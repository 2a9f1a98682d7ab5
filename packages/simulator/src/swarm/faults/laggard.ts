/** Fault plan: a follower falls so far behind that it needs a snapshot. A further fault is injected around the snapshot's installation. */
import type { SimulatedMember } from '../../world/member.js';
import { linksBetween } from './cuts.js';
import type { FaultPlan, Scene, Stage } from './stage.js';

type Ending = (stage: Stage, scene: Scene, victim: SimulatedMember) => FaultPlan;

export function* laggard(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { leader, others } = scene;
  const [victim] = others as [SimulatedMember, ...SimulatedMember[]];
  const ending = stage.random.pick<Ending>([crashInstalling, campaignInstalling, takeInstalling, repeatInstalled]);
  const isTaking = ending === takeInstalling && (yield* stallWhileItTakes(stage, victim));
  if (ending === takeInstalling && !isTaking) return;
  const links = linksBetween([victim], stage.world.members);
  stage.cut(links);
  const isBehind = (): boolean => {
    const { raft } = stage.world.leader?.replica ?? {};
    return raft !== undefined && raft.core.log.compactedIndex > (victim.replica?.raft.lastIndex ?? 0);
  };
  const isSent = yield* stage.until(isBehind, 12);
  if (!isSent || victim.replica === undefined || stage.world.leader !== leader) return;
  if (ending === repeatInstalled) victim.inbox?.remember();
  stage.uncut(links);
  yield* ending(stage, scene, victim);
}

/** Fault plan: a follower crashes soon after installing a snapshot from the leader, while some writes may not be durable yet. */
function* crashInstalling(stage: Stage, _scene: Scene, victim: SimulatedMember): FaultPlan {
  const { world, random } = stage;
  const kind = world.drawCrashKind(random);
  const afterMs = random.chance(0.5) ? 0 : random.between(0, 2 * world.scenario.diskLatencyMaxMs);
  let isDone = false;
  stage.watch(victim, (name) => {
    if (name !== 'snapshot-installed' || isDone) return;
    isDone = true;
    world.schedule.after(afterMs, () => victim.crash(kind, 'laggard'));
  });
  yield* stage.until(() => isDone, 6);
}

/**
 * Fault plan: a follower installs a snapshot, and its disk hangs during the log reset that follows. The leader is then cut off, and the
 * follower starts elections.
 */
function* campaignInstalling(stage: Stage, { leader, others }: Scene, victim: SimulatedMember): FaultPlan {
  let isDone = false;
  stage.watch(victim, (name) => {
    if (name !== 'snapshot-installed' || isDone) return;
    isDone = true;
    stage.hang(victim);
    stage.cut(linksBetween([leader], [victim, ...others]));
  });
  if (!(yield* stage.until(() => isDone, 6))) return;
  const isOver = (): boolean => {
    if (stage.random.chance(0.2)) victim.campaign();
    return false;
  };
  yield* stage.until(isOver, 3);
}

/** Fault plan: a follower starts taking a snapshot of its own, but finishes only after installing a newer snapshot from the leader. */
function* takeInstalling(stage: Stage, _scene: Scene, victim: SimulatedMember): FaultPlan {
  let isInstalled = false;
  stage.watch(victim, (name) => {
    isInstalled ||= name === 'snapshot-installed';
  });
  yield* stage.until(() => isInstalled, 8);
  yield* stage.sleep(stage.random.between(0, stage.world.scenario.diskLatencyMaxMs));
  victim.stall.end();
  yield* stage.sleep(stage.electionMs);
}

/** Stalls the disk writes of the follower's next snapshot. */
function* stallWhileItTakes(stage: Stage, victim: SimulatedMember): Generator<void, boolean> {
  let isTaking = false;
  stage.watch(victim, (name, data) => {
    if (name !== 'snapshot-begin' || isTaking) return;
    isTaking = true;
    victim.stall.begin(`-${Number(data['index']).toString(16).padStart(16, '0')}.snap`);
  });
  stage.undoLater(() => victim.stall.end());
  yield* stage.until(() => isTaking, 6);
  return isTaking;
}

/** Replays all frames of a snapshot transfer after the follower has installed that snapshot. */
function* repeatInstalled(stage: Stage, _scene: Scene, victim: SimulatedMember): FaultPlan {
  let isInstalled = false;
  stage.watch(victim, (name) => {
    isInstalled ||= name === 'snapshot-installed';
  });
  yield* stage.until(() => isInstalled, 6);
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
  victim.inbox?.repeat();
  yield* stage.sleep(stage.random.between(0, stage.electionMs));
}

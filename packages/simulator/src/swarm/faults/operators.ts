/** Fault plans in which operators start, move, wipe or isolate members, by mistake or in an emergency. */
import type { SimulatedMember } from '../../world/member.js';
import { MEMBERS_MAX } from './membership.js';
import type { FaultPlan, Stage } from './stage.js';

/**
 * Fault plan: an operator restarts one member with `forceNewCluster`, although its peers are healthy. The peers must ignore that member and
 * keep working.
 */
export function* forcedMember(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const [victim, witness] = stage.shuffle([scene.leader, ...scene.others]) as [SimulatedMember, SimulatedMember];
  if (!(yield* stage.until(() => stage.membership.mayForce(victim), 4))) return;
  stage.membership.force(victim);
  stage.undoLater(() => {
    victim.wipe();
    victim.start();
  });
  yield* stage.sleep(stage.random.between(0, 4 * stage.electionMs));
  if (stage.random.chance(0.5)) {
    witness.crash('kill', 'forced member');
    witness.start();
  }
  yield* stage.sleep(stage.random.between(0, 8 * stage.electionMs));
}

/**
 * Fault plan: all members go down, and one of them loses its disk. That member restarts first, and must not bootstrap a new cluster on its
 * own.
 */
export function* lostVolume(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const [victim, ...others] = stage.shuffle([scene.leader, ...scene.others]) as [SimulatedMember, ...SimulatedMember[]];
  if (!(yield* stage.until(() => stage.membership.mayLose(victim), 4))) return;
  stage.membership.wipe(victim);
  const rest = [...new Set([...others, ...stage.world.members])].filter((member) => member !== victim);
  for (const member of rest) stage.keepDown(member);
  victim.start();
  yield* stage.sleep(stage.random.between(0, 1_000));
  for (const member of rest) {
    stage.letUp(member);
    yield* stage.sleep(stage.random.between(0, stage.electionMs));
  }
  yield* stage.sleep(stage.random.between(0, 4 * stage.electionMs));
}

/** Fault plan: several or all members restart with new addresses. Each member knows only the old addresses of its peers. */
export function* movingDay(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(2);
  if (scene === undefined) return;
  const { members } = stage.world;
  const moving = stage.random.chance(0.5) ? members : stage.shuffle(members).slice(0, Math.ceil(members.length / 2));
  for (const member of moving) member.move();
  for (const member of moving) member.start();
  yield* stage.sleep(stage.random.between(4, 16) * stage.electionMs);
}

/**
 * Fault plan: two new members join concurrently. Each sends its request to two members (see World.askToJoin), and responses may be lost.
 */
export function* twoJoins(stage: Stage): FaultPlan {
  if ((yield* stage.scene(1)) === undefined) return;
  const { world } = stage;
  if (world.members.length + 2 > MEMBERS_MAX) return;
  const joining = [world.addMember(), world.addMember()];
  for (const member of joining) member.start();
  yield* stage.until(() => joining.every(({ isUp }) => isUp), 20);
  yield* stage.sleep(stage.random.between(0, 4 * stage.electionMs));
}

/**
 * Fault plan: members start on an old release and are upgraded one at a time, first to the current release and then to a future one. Some
 * upgrades are rolled back. A rollback is allowed as long as at least one member has not been upgraded.
 */
import { require } from '../../checks/violation.js';
import { NEWEST_RELEASE } from '../../world/releases.js';
import type { FaultPlan, Stage } from './stage.js';

const BACK_CHANCE = 0.3;

export function* rollingUpgrade(stage: Stage): FaultPlan {
  const { world, random } = stage;
  const scene = yield* stage.scene(1);
  // Like a real operator, proceed only when all members are up.
  if (scene === undefined || scene.others.length + 1 < world.members.length) return;
  const { leader } = scene;
  const { releases } = world;
  const members = [leader, ...scene.others];
  const oldest = Math.min(...members.map((member) => releases.of(member)));
  const former = members.filter((one) => releases.of(one) === oldest);
  const upgraded = members.filter((one) => releases.of(one) > oldest);
  const isBack = upgraded.length > 0 && random.chance(BACK_CHANCE);
  const member = random.pick(isBack ? upgraded : former);
  const release = releases.of(member) + (isBack ? -1 : 1);
  const { highest: known } = releases.versionsOf(former[0] ?? leader);
  // The leader must reject a command unless every member supports the command's version. It holds the command while a member is down, and
  // rightly accepts it if the last old member comes back upgraded.
  if (isBack || former.length > 1 || release > NEWEST_RELEASE) {
    leader.execute(Uint8Array.of(known + 1, 0), (result) =>
      require(!result.ok, 'upgrade', () => `${leader.name} takes a command of version ${known + 1}`),
    );
  }
  if (release <= NEWEST_RELEASE) {
    member.crash(world.drawCrashKind(random), `is to run release ${release}`);
    releases.change(member, release);
    member.start();
  }
  yield* stage.sleep(random.between(0, 4 * stage.electionMs));
}

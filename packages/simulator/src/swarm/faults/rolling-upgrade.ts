/**
 * Fault plan: members are upgraded one at a time, from the current release to a future one. Some upgrades are rolled
 * back. A rollback is allowed as long as at least one member has not been upgraded.
 */
import { require } from '../../checks/violation.js';
import { NEWEST_RELEASE } from '../../world/releases.js';
import type { FaultPlan, PlanContext } from './plan-context.js';

const ROLLBACK_CHANCE = 0.3;

export function* rollingUpgrade(context: PlanContext): FaultPlan {
  const { world, random } = context;
  const roles = yield* context.awaitLeader(1);
  // Like a real operator, proceed only when all members are up.
  if (roles === undefined || roles.others.length + 1 < world.members.length) return;
  const { leader } = roles;

  const { releases } = world;
  const members = [leader, ...roles.others];
  const oldest = Math.min(...members.map((member) => releases.of(member)));
  const former = members.filter((one) => releases.of(one) === oldest);
  const upgraded = members.filter((one) => releases.of(one) > oldest);
  const isRollback = upgraded.length > 0 && random.chance(ROLLBACK_CHANCE);
  const member = random.pick(isRollback ? upgraded : former);
  const release = releases.of(member) + (isRollback ? -1 : 1);

  const { highest: known } = releases.versionsOf(former[0] ?? leader);
  // The leader must reject a command unless every member supports the command's version. It holds the command while a
  // member is down, and rightly accepts it if the last old member comes back upgraded.
  if (isRollback || former.length > 1 || release > NEWEST_RELEASE) {
    leader.execute(Uint8Array.of(known + 1, 0), (result) =>
      require(!result.ok, 'upgrade', () =>
        `${leader.name} accepted a version ${known + 1} command that some members do not support`),
    );
  }

  if (release <= NEWEST_RELEASE) {
    member.crash(world.drawCrashKind(random), `is to run release ${release}`);
    releases.change(member, release);
    member.start();
  }
  yield* context.sleep(random.between(0, 4 * context.electionMs));
}

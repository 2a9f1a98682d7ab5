/** Fault plans in which operators start, move, wipe or isolate members, by mistake or in an emergency. */
import type { SimulatedMember } from '../../world/member.js';
import { MEMBERS_MAX } from './membership.js';
import type { FaultPlan, PlanContext } from './plan-context.js';

/**
 * Fault plan: an operator restarts one member with `forceNewCluster`, although its peers are healthy. The peers must
 * ignore that member and keep working.
 */
export function* forcedMember(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const [victim, bystander] = context.shuffle([roles.leader, ...roles.others]) as [SimulatedMember, SimulatedMember];
  if (!(yield* context.until(() => context.membership.mayForceNewCluster(victim), 4))) return;

  context.membership.forceNewCluster(victim);
  context.undoLater(() => {
    victim.wipe();
    victim.start();
  });
  yield* context.sleep(context.random.between(0, 4 * context.electionMs));

  if (context.random.chance(0.5)) {
    bystander.crash('kill', 'forced member');
    bystander.start();
  }
  yield* context.sleep(context.random.between(0, 8 * context.electionMs));
}

/**
 * Fault plan: all members go down, and one of them loses its disk. That member restarts first, and must not bootstrap a
 * new cluster on its own.
 */
export function* lostVolume(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const [victim, ...others] = context.shuffle([roles.leader, ...roles.others]) as [
    SimulatedMember,
    ...SimulatedMember[],
  ];
  if (!(yield* context.until(() => context.membership.mayLose(victim), 4))) return;

  context.membership.wipe(victim);
  const rest = [...new Set([...others, ...context.world.members])].filter((member) => member !== victim);
  for (const member of rest) context.keepDown(member);
  victim.start();
  yield* context.sleep(context.random.between(0, 1_000));

  for (const member of rest) {
    context.allowRestart(member);
    yield* context.sleep(context.random.between(0, context.electionMs));
  }
  yield* context.sleep(context.random.between(0, 4 * context.electionMs));
}

/**
 * Fault plan: several or all members restart with new addresses. Each member knows only the old addresses of its peers.
 */
export function* changeAddresses(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { members } = context.world;
  const moving = context.random.chance(0.5)
    ? members
    : context.shuffle(members).slice(0, Math.ceil(members.length / 2));
  for (const member of moving) member.changeAddress();
  for (const member of moving) member.start();
  yield* context.sleep(context.random.between(4, 16) * context.electionMs);
}

/**
 * Fault plan: two new members join concurrently. Each sends its request to two members (see World.askToJoin), and
 * responses may be lost.
 */
export function* twoJoins(context: PlanContext): FaultPlan {
  if ((yield* context.awaitLeader(1)) === undefined) return;
  const { world } = context;
  if (world.members.length + 2 > MEMBERS_MAX) return;
  const joining = [world.addMember(), world.addMember()];
  for (const member of joining) member.start();
  yield* context.until(() => joining.every(({ isUp }) => isUp), 20);
  yield* context.sleep(context.random.between(0, 4 * context.electionMs));
}

/**
 * Fault plan: an operator removes a voter while some of the leader's links work one way only.
 *
 * The rule `reachable majority`: no accepted removal leaves the leader without a majority that it can reach [M3].
 */
import { majorityOf } from '@quorate/raft';
import { require } from '../../checks/violation.js';
import type { Stream } from '../../world/random.js';
import { drawNetwork, drawUnscriptedScenario, type Scenario, withPlan } from '../../world/scenario.js';
import { linkOf } from './cuts.js';
import { isFaultFree } from './false-hints.js';
import type { FaultPlan, PlanContext } from './plan-context.js';

/** Share of runs that are turned into the fault plan `one-way-removal`. */
const ONE_WAY_CHANCE = 0.03;

/**
 * Sets up the plan `one-way-removal` for a share of the runs. No other fault may delay an acknowledgement or heal a
 * link.
 */
export function oneWayRemovalByChance(random: Stream): Scenario | undefined {
  if (!random.chance(ONE_WAY_CHANCE)) return undefined;
  const planned = withPlan(random, drawUnscriptedScenario(random), 'one-way-removal');
  const network = drawNetwork(random, true, planned.heartbeatTicks * planned.tickMs);
  return { ...planned, ...network, members: random.pick([3, 5]), faults: {}, clockSkew: 0 };
}

export function* oneWayRemoval(context: PlanContext): FaultPlan {
  const { world, random, membership } = context;
  const roles = yield* context.awaitLeader(2);
  if (roles === undefined) return;
  const { leader, others, term } = roles;
  const removed = random.pick(others);
  if (!membership.mayLose(removed)) return;

  // The leader keeps a bare majority, so that it stays leader and can commit the removal.
  const cutOff = others.slice(0, Math.floor(others.length / 2));
  context.cut(cutOff.map((member) => (random.chance(0.8) ? linkOf(leader, member) : linkOf(member, leader))));
  // Wait until acknowledgements sent before the cut have arrived, and the cut-off members have begun to request votes.
  yield* context.sleep(random.between(1, 3) * context.electionMs);

  membership.remove(removed);
  const isRemoved = yield* context.until(
    () => leader.replica?.state.memberList.isRemoved(removed.memberId) === true,
    3,
  );
  const raft = leader.replica?.raft;
  if (!isRemoved || raft?.term !== term || !isFaultFree(world.scenario)) return;

  const { voters } = raft.config;
  const reached = voters.filter((id) => cutOff.every(({ memberId }) => memberId !== id)).length;
  const detail = (): string =>
    `${leader.name} removed ${removed.name}, but can reach only ${reached} of ${voters.length} voters`;
  require(reached >= majorityOf(voters.length), 'reachable majority', detail);
}

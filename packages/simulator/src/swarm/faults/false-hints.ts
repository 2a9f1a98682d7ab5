/** Fault plan: followers get false hints that their leader has died, one after the other or all at once. */
import { require } from '../../checks/violation.js';
import type { Scenario } from '../../world/scenario.js';
import { linksBetween } from './cuts.js';
import { sendFailureHints } from './failure-hints.js';
import type { ClusterRoles, FaultPlan, PlanContext } from './plan-context.js';

export function* falseFailureHints(context: PlanContext): FaultPlan {
  const { world, random } = context;
  const roles = yield* context.awaitLeader(world.members.length - 1);
  if (roles === undefined) return;
  const [first] = world.members;
  if (world.scenario.isLeaseAlone === true && first !== undefined && roles.leader !== first) {
    roles.leader.administer({ kind: 'transfer', target: first.memberId }, () => {});
    yield* context.sleep(2 * context.electionMs);
    return;
  }
  yield* context.sleep(context.electionMs);
  if (world.leader !== roles.leader || roles.leader.replica?.raft.term !== roles.term) return;
  yield* random.chance(0.5) && isFaultFree(world.scenario) ? badLinks(context, roles) : firewall(context, roles);
}

/** Whether the scenario has no other fault that could cause an election. Overrides given with `--set` may add one. */
export function isFaultFree({
  faults,
  dropChance,
  clockSkew,
  latencyMaxMs,
  heartbeatTicks,
  tickMs,
}: Scenario): boolean {
  const isLinkGood = dropChance === 0 && latencyMaxMs <= (heartbeatTicks * tickMs) / 4;
  return isLinkGood && clockSkew === 0 && Object.keys(faults).length === 0;
}

/**
 * Checks the rule `one bad link`: if the leader refuses the connections of just one follower, the term must not change.
 */
function* badLinks(context: PlanContext, { leader, others, term }: ClusterRoles): FaultPlan {
  for (const follower of others) {
    const links = linksBetween([leader], [follower]);
    let isRefused = true;
    context.cut(links);
    sendFailureHints(context.world, follower, leader.memberId, () => isRefused);
    yield* context.sleep(context.random.between(0, context.electionMs / 2));

    isRefused = false;
    context.uncut(links);
    // The next link may fail only when this follower hears the leader again.
    yield* context.sleep(context.electionMs / 2);

    const isKept = context.world.members.every(({ replica }) => replica?.raft.term === term);
    require(isKept, 'one bad link', () =>
      `term ${term} ended although only ${follower.name} lost contact with leader ${leader.name}`);
  }
}

/** Refuses all followers' connections to the leader, which keeps running and receives reads. */
function* firewall(context: PlanContext, { leader, others, term }: ClusterRoles): FaultPlan {
  context.cut(linksBetween([leader], others));
  for (const follower of others) {
    sendFailureHints(context.world, follower, leader.memberId, () => !context.hasLeaderAfter(term));
  }
  const isOver = (): boolean => {
    leader.read(() => {});
    return context.hasLeaderAfter(term);
  };
  yield* context.until(isOver, 4);
  yield* context.sleep(context.random.between(0, context.electionMs));
}

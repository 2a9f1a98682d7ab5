/**
 * Reproduces figure 8 of the Raft paper, with variations. Three members have special roles:
 *
 * - `leader`: the original leader.
 * - `mirror`: the only follower that receives the original leader's new entries.
 * - `second`: the next leader.
 *
 * Braces show which members are connected in each step.
 *
 *   1  {leader, mirror}            only these two get the new entries; the rest elect `second`, which cannot replicate
 *   2  {second, leader or mirror}  `second` overwrites that member's new entries with an entry of its own term
 *   3  {leader, two others}        `leader` is elected again, but still has no quorum for its entries
 *   4  {mirror, two others}        `mirror` may be elected with its own log (`leader` instead, if `mirror` was
 *                                  overwritten)
 *
 * The other members vote but receive no appends until step 4. Frames that `leader` received in step 1 are replayed in
 * step 3.
 */
import type { SimulatedMember } from '../../world/member.js';
import type { FaultPlan, PlanContext } from './plan-context.js';

export function* figureEight(context: PlanContext): FaultPlan {
  const roles = yield* context.awaitLeader(4);
  if (roles === undefined) return;
  const { leader, others, term } = roles;
  const [mirror, ...rest] = others as [SimulatedMember, ...SimulatedMember[]];

  for (const member of rest) context.delay(member, 'append');
  leader.inbox?.startRecording();
  context.partition([leader, mirror], rest);
  const isReplicated = (): boolean => {
    const raft = leader.replica?.raft;
    return (
      raft !== undefined && raft.lastIndex > raft.commit + 1 && mirror.replica?.raft.persistedIndex === raft.lastIndex
    );
  };
  yield* context.until(isReplicated, 2);
  // Wait until the acknowledgements from `mirror` have reached the leader.
  yield* context.sleep(2 * context.world.scenario.latencyMaxMs);
  const entries = lastIndex(leader);
  yield* context.until(() => rest.some((member) => isLeaderAfterTerm(member, term)), 4);
  const second = rest.find((member) => isLeaderAfterTerm(member, term));
  if (second === undefined) return;
  const secondTerm = second.replica?.raft.term ?? 0;

  const [overwritten, other] = context.random.chance(0.5) ? [leader, mirror] : [mirror, leader];
  context.release(second);
  context.partition([second, overwritten]);
  yield* context.until(() => overwritten.replica?.raft.core.log.lastTerm === secondTerm, 3);

  const voters = rest.filter((member) => member !== second);
  context.partition([leader, ...voters.slice(0, 2)]);
  if (!(yield* context.until(() => isLeaderAfterTerm(leader, secondTerm), 8))) return;
  leader.inbox?.replay();
  yield* context.until(() => lastIndex(leader) > entries, 2);

  const leaderTerm = leader.replica?.raft.term ?? 0;
  for (const member of voters) context.release(member);
  context.partition([other, ...voters.slice(0, 2)]);
  yield* context.until(() => context.hasLeaderAfter(leaderTerm), 8);
}

function isLeaderAfterTerm(member: SimulatedMember, after: number): boolean {
  const raft = member.replica?.raft;
  return raft?.role === 'leader' && raft.term > after;
}

function lastIndex(member: SimulatedMember): number {
  return member.replica?.raft.lastIndex ?? 0;
}

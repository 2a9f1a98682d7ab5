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
 *   4  {mirror, two others}        `mirror` may be elected with its own log (`leader` instead, if `mirror` was overwritten)
 *
 * The other members vote but receive no appends until step 4. Frames that `leader` received in step 1 are replayed in step 3.
 */
import type { SimulatedMember } from '../../world/member.js';
import type { FaultPlan, Stage } from './stage.js';

export function* figureEight(stage: Stage): FaultPlan {
  const scene = yield* stage.scene(4);
  if (scene === undefined) return;
  const { leader, others, term } = scene;
  const [mirror, ...rest] = others as [SimulatedMember, ...SimulatedMember[]];

  for (const member of rest) stage.delay(member, 'append');
  leader.inbox?.remember();
  stage.allow([leader, mirror], rest);
  const isReplicated = (): boolean => {
    const raft = leader.replica?.raft;
    return (
      raft !== undefined && raft.lastIndex > raft.commit + 1 && mirror.replica?.raft.persistedIndex === raft.lastIndex
    );
  };
  yield* stage.until(isReplicated, 2);
  // Wait until the acknowledgements from `mirror` have reached the leader.
  yield* stage.sleep(2 * stage.world.scenario.latencyMaxMs);
  const entries = lastIndex(leader);
  yield* stage.until(() => rest.some((member) => lead(member, term)), 4);
  const second = rest.find((member) => lead(member, term));
  if (second === undefined) return;
  const secondTerm = second.replica?.raft.term ?? 0;

  const [overwritten, other] = stage.random.chance(0.5) ? [leader, mirror] : [mirror, leader];
  stage.release(second);
  stage.allow([second, overwritten]);
  yield* stage.until(() => overwritten.replica?.raft.core.log.lastTerm === secondTerm, 3);

  const voters = rest.filter((member) => member !== second);
  stage.allow([leader, ...voters.slice(0, 2)]);
  if (!(yield* stage.until(() => lead(leader, secondTerm), 8))) return;
  leader.inbox?.repeat();
  yield* stage.until(() => lastIndex(leader) > entries, 2);

  const leaderTerm = leader.replica?.raft.term ?? 0;
  for (const member of voters) stage.release(member);
  stage.allow([other, ...voters.slice(0, 2)]);
  yield* stage.until(() => stage.isSucceeded(leaderTerm), 8);
}

function lead(member: SimulatedMember, after: number): boolean {
  const raft = member.replica?.raft;
  return raft?.role === 'leader' && raft.term > after;
}

function lastIndex(member: SimulatedMember): number {
  return member.replica?.raft.lastIndex ?? 0;
}
